"""Env files and the manifest's Secrets are read as people write them, and errors never quote a value."""

import codecs
import traceback

import pytest
from attrs import evolve

from bluegreen import Engine, Healthy, load
from bluegreen.backends import local
from bluegreen.backends.local.declare.declarer import check_first_declaration
from bluegreen.backends.local.declare.sources import SecretSources
from bluegreen.backends.local.state.declarations import SecretCopies
from bluegreen.errors import PermanentBackendError, SpecError
from tests.backends.local.support import active_url
from tests.support.encodings import LINE_ENDS, saved

TEXT = """# The shop's settings
PLAIN=pa$$word
export EXPORTED=1

URL=https://example.com/a#b?c=d
QUOTED="two words"  # a comment
LINES='first
second'
JSON={"name": "grün"}
EMPTY=
"""
VALUES = {
    "PLAIN": "pa$$word",
    "EXPORTED": "1",
    "URL": "https://example.com/a#b?c=d",
    "QUOTED": "two words",
    "LINES": "first\nsecond",
    "JSON": '{"name": "grün"}',
    "EMPTY": "",
}
VALUE = "hunter2-value"


@pytest.mark.parametrize("line_end", LINE_ENDS)
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8 with a mark", "utf-16-le", "utf-16-be"])
async def test_an_env_file_is_read_however_it_was_saved(tmp_path, encoding, line_end):
    (tmp_path / "shop.env").write_bytes(saved(TEXT, encoding, line_end))
    secrets = local.DirectorySecrets(tmp_path)
    assert {key: await secrets.read("shop", key) for key in VALUES} == VALUES


@pytest.mark.parametrize("codec", ["cp1252", "utf-16-le", "utf-32"])
async def test_the_encoding_of_an_env_file_is_never_guessed(tmp_path, codec):
    (tmp_path / "shop.env").write_bytes(f"KEY={VALUE}-grün-€\n".encode(codec))
    with pytest.raises(PermanentBackendError, match=r"shop\.env") as raised:
        await local.DirectorySecrets(tmp_path).read("shop", "KEY")
    assert "UTF-8" in raised.value.remedy
    assert VALUE not in "".join(traceback.format_exception(raised.value))


async def test_a_byte_order_mark_is_not_part_of_a_value(tmp_path):
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop" / "KEY").write_bytes(codecs.BOM_UTF8 + b"value\r\n")
    assert await local.DirectorySecrets(tmp_path).read("shop", "KEY") == "value"


def secret(**sections):
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "shop"}, **sections}


@pytest.mark.parametrize(
    ("files", "objects", "message"),
    [
        ({"shop.env": f"A=1\n\n\n{VALUE}\n"}, [], r"shop.env:4: cannot read this line"),
        ({"shop.env": f"A=1\nB='{VALUE}\n"}, [], r"shop.env:2: cannot read this line"),
        ({"shop.env": f"A={VALUE}\xe9"}, [], "shop.env is not UTF-8 text"),
        ({"shop.env": f"A={VALUE * 10_000}"}, [], "'A' of Secret shop cannot be an environment variable"),
        ({"shop/A": f"{VALUE}\0"}, [], "'A' of Secret shop cannot be an environment variable"),
        ({"shop.env": "A=1", "shop/A": "1"}, [], "secret shop is both"),
        ({"shop.env": "A=1"}, [secret(stringData={"A": VALUE})], "both in the manifest and in the secrets directory"),
        ({}, [secret(data={"A": VALUE})], "A in data of Secret shop is not base64"),
        ({}, [secret(stringData={"A": [VALUE]})], "A in stringData of Secret shop is not a string"),
        ({}, [secret(), secret()], "2 objects of kind Secret named shop"),
        ({}, [secret(metadata={"name": "shop", "namespace": "other"})], "secret shop not found"),
    ],
)
async def test_a_bad_secret_is_named_without_its_value(tmp_path, make_rollout, files, objects, message):
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_bytes(text.encode("latin-1"))
    with pytest.raises(PermanentBackendError, match=message) as raised:
        await check_first_declaration(evolve(sources_in(tmp_path, make_rollout), objects=objects))
    assert VALUE not in "".join(traceback.format_exception(raised.value))


async def test_a_file_that_other_users_can_change_is_refused(tmp_path, make_rollout):
    (tmp_path / "shop.env").write_text("A=1")
    (tmp_path / "shop.env").chmod(0o666)
    with pytest.raises(PermanentBackendError, match="writable by all users"):
        await check_first_declaration(sources_in(tmp_path, make_rollout))


def sources_in(folder, make_rollout):
    rollout = make_rollout(container={"envFrom": [{"secretRef": {"name": "shop"}}]})
    return SecretSources(SecretCopies(local.place(folder / "state", "shop")), rollout, local.DirectorySecrets(folder))


def test_the_fingerprint_of_a_secret_differs_between_state_directories(tmp_path):
    first, second = (SecretCopies(local.place(tmp_path, name)) for name in ("first", "second"))
    assert first.fingerprint("1234") == first.fingerprint("1234")
    assert len({first.fingerprint("1234"), first.fingerprint("1235"), second.fingerprint("1234")}) == 3


@pytest.mark.parametrize(
    ("value_from", "message"),
    [
        ({"fieldRef": {"fieldPath": "status.podIP"}}, "supports only metadata.name"),
        ({"resourceFieldRef": {"resource": "limits.cpu"}}, "not supported by the local backend"),
        ({"secretKeyRef": {"name": "shop"}}, "expected the key of the Secret"),
        ({}, "expected exactly one of"),
    ],
)
def test_a_source_that_cannot_work_on_one_machine_is_an_error(make_rollout, value_from, message):
    [problem] = local.check(make_rollout(container={"env": [{"name": "A", "valueFrom": value_from}]}))[0]
    assert message in problem.message


@pytest.mark.parametrize(
    "line", [f"DSN: {VALUE}: 1", f"DSN: *{VALUE}", f'DSN: "{VALUE}\\q"', f"A: 1\n  {VALUE}\n  B: 2"]
)
def test_a_syntax_error_in_a_secret_does_not_quote_its_value(tmp_path, line):
    (tmp_path / "shop.yaml").write_text(f"apiVersion: v1\nkind: Secret\nstringData:\n  {line}\n")
    with pytest.raises(SpecError) as raised:
        load(tmp_path / "shop.yaml")
    assert "shop.yaml:" in str(raised.value)
    assert "hunter2" not in str(raised.value) + "".join(problem.text for problem in raised.value.problems)


@pytest.mark.parametrize(
    "text",
    [
        f"apiVersion: v1\nkind: List\nitems:\n- kind: Secret\n  stringData:\n    DSN: {VALUE}: 1\n",
        f'{{"apiVersion": "v1", "kind": "Secret",\n "stringData": {{"DSN": "{VALUE}" "B": 1}}}}',
        f"{{apiVersion: v1, kind: Secret, stringData: {{DSN: @{VALUE}}}}}",
    ],
    ids=["list", "json", "flow"],
)
def test_a_secret_is_masked_however_it_is_written(tmp_path, text):
    (tmp_path / "shop.yaml").write_text(text)
    with pytest.raises(SpecError, match=r"shop\.yaml:\d") as raised:
        load(tmp_path / "shop.yaml")
    assert "hunter2" not in str(raised.value)


@pytest.mark.real
@pytest.mark.search
async def test_a_program_can_supply_its_own_source_of_secrets(state_dir, make_rollout, http):
    class Vault:
        async def read(self, name, key):
            return f"{name}:{key}"

    rollout = make_rollout(
        container={"env": [{"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "shop", "key": "PASSWORD"}}}]}
    )
    async with (
        local.connect(rollout, state_dir=state_dir, secrets=Vault()) as backend,
        Engine(rollout, backend) as engine,
    ):
        await engine.apply(rollout)
        await engine.wait_for(Healthy, timeout_s=60)
        async with http.get(active_url(rollout, "/env")) as reply:
            assert (await reply.json(content_type=None))["PASSWORD"] == "shop:PASSWORD"
        with pytest.raises(PermanentBackendError, match="envFrom needs all keys"):
            await engine.apply(make_rollout(container={"envFrom": [{"secretRef": {"name": "shop"}}]}))
