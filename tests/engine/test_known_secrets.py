"""Every secret of a rollout is masked in the results of all its hooks and measurements."""

import asyncio
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
from attrs import evolve

from bluegreen import Engine, Healthy
from bluegreen.backends import local, memory
from bluegreen.core.actions import RunHook
from bluegreen.core.outages import with_router_warnings
from bluegreen.core.record import Record
from bluegreen.core.snapshot import Key
from bluegreen.core.spec import Analysis, Hook, HookPoint, Metric
from bluegreen.engine.events import SnapshotTaken
from bluegreen.engine.known_secrets import TEXT_MAX, KnownSecrets
from bluegreen.errors import BackendError, RolloutDegraded
from bluegreen.ports.masking import redacted
from bluegreen.ports.passwords import passwords_in
from bluegreen.testing import virtual_time
from tests.engine.test_engine_secrets import SECRET, TOKEN, Echo
from tests.support.worlds import rollout

REF = {"name": "prometheus", "key": "token"}
ENV = {"env": [{"name": "PASSWORD", "valueFrom": {"secretKeyRef": {**REF, "optional": True}}}]}
ENV_FROM = {"envFrom": [{"secretRef": {"name": "missing"}}, {"secretRef": {"name": "prometheus"}}]}
VOLUME = {"volumes": [{"name": "login", "secret": {"secretName": "prometheus"}}]}
PROJECTED = {"volumes": [{"name": "login", "projected": {"sources": [{"secret": {"name": "prometheus"}}]}}]}
PRINTS = Hook("prints", HookPoint.BEFORE_PROMOTION, "echo")


def template(image: str, volumes: Any = (), **container: Any) -> Any:
    return {"spec": {"containers": [{"name": "shop", "image": image, **container}], "volumes": list(volumes)}}


def record_after(folder: Path, old: Any, new: Any, result: Any = None, **fields: Any) -> Record:
    """Release a container with the fields `old`, and then one with `new`. Each measurement gives `result`."""
    (folder / "prometheus.env").write_text(f"token='{SECRET}'\nstage=production\ndebug=1\nfile='stage: production'\n")
    (folder / "prometheus.env").chmod(0o600)
    first, second = (
        evolve(rollout(**fields), template=template(image, **more)) for image, more in (("v1", old), ("v2", new))
    )

    async def measure(_query: Any) -> Any:
        if isinstance(result, Exception):
            raise result
        return next(result) if isinstance(result, Iterator) else result

    async def main() -> Record:
        world = memory.World(first)
        backend = memory.backend_for(world, metrics={"page": measure}, hooks=Echo())
        async with Engine(first, evolve(backend, secrets=local.DirectorySecrets(folder))) as engine:
            await engine.wait_for(Healthy)
            await engine.apply(second)
            with suppress(RolloutDegraded):
                await engine.wait_for(Healthy, timeout_s=1000)
        return world.record

    return virtual_time.run(main())


@pytest.mark.parametrize(
    ("old", "new", "hooks"),
    [
        pytest.param({}, ENV, (), id="env"),
        pytest.param({}, ENV_FROM, (), id="envFrom"),
        pytest.param({}, VOLUME, (), id="volume"),
        pytest.param({}, PROJECTED, (), id="projected volume"),
        pytest.param(ENV, {}, (), id="the stable revision"),
        pytest.param({}, {}, (Hook("revert", HookPoint.ON_ABORT, "echo", {}, TOKEN),), id="another hook"),
    ],
)
def test_a_hook_prints_a_secret_that_it_was_not_given(tmp_path: Path, old: Any, new: Any, hooks: Any) -> None:
    record = record_after(tmp_path, old, new, hooks=(PRINTS, *hooks))
    assert [outcome.value for outcome in record.outcomes] == [{"output": "used ***"}]


@pytest.mark.parametrize(
    ("result", "condition", "passes"),
    [
        (BackendError(f"HTTP 500: cannot log in with {SECRET}"), "true", False),
        ({"up": 1, "stage": "production", "login": SECRET}, 'result.up == 1 && result.stage == "production"', True),
        ({"up": 0, "login": SECRET}, "result.up == 1", False),
        ({"login": SECRET}, '!result.login.startsWith("hunt")', False),
    ],
)
def test_a_measurement_is_masked_and_keeps_its_verdict(
    tmp_path: Path, result: Any, condition: str, passes: bool
) -> None:
    analysis = Analysis((Metric("page", "page", {}, condition, consecutive_error_limit=0),))
    record = record_after(tmp_path, {}, ENV_FROM, result, pre_promotion_analysis=analysis)
    assert isinstance(record.phase, Healthy) == passes
    assert "sesame" not in repr(record)


@pytest.mark.parametrize(
    ("file", "password"),
    [
        ('{"host":"localhost","credentials":{"password":"hunter2"},"token_type":"Bearer"}', "hunter2"),
        ('{\n "apiKey": "a\\"b\\u00e9\\/cd",\n "host": "localhost"\n}', 'a"bé/cd'),
        ("HOST=localhost\r\nexport DB_PASS=a,b;c d&e\r\nAUTH=true\r\n", "a,b;c d&e"),
        ("host: localhost\nport: 5432\npassword: hunter2  # rotated\n", "hunter2"),
        ("password: 'it''s me'\n", "it's me"),
        ("[db]\nhost = localhost\npassword = opensesame\n", "opensesame"),
        ("Server=localhost;Pwd=hunter2;Token=hunter3;Port=5432", "hunter3"),
        ("<server><host>localhost</host><password>hunter2</password></server>", "hunter2"),
        ("localhost:5432:shop:ann:hunter2\r\n", "hunter2"),
        ("machine db login ann password hunter2 account shop", "hunter2"),
        ("auth: Bearer\ntoken_uri: localhost\ntoken: hunter2", "hunter2"),
        ("<password>hunter&amp;2</password>", "hunter&2"),
        ("<password><![CDATA[hunter<2]]></password>", "hunter<2"),
        ('<add key="DbPassword" value="hunter2"/>', "hunter2"),
        ("*:*:*:ann:hunter\\:2", "hunter:2"),
        ('machine db login ann password "open sesame"', "open sesame"),
        ("password=hunter2 host=localhost", "hunter2"),
        ('{"url": "postgres://shop:hunter%402@localhost:5432/shop"}', "hunter@2"),
    ],
)
def test_a_password_in_a_file_is_masked_and_its_settings_are_not(file: str, password: str) -> None:
    settings = 'true 5432 "localhost" Bearer'
    assert redacted(f"{password} {settings}", {"file": file}) == f"*** {settings}"


@pytest.mark.parametrize("piece", ["pw=", "pw='", 'pw="\\', "://a:", "token", "a-", "pw=a ", " ", "<token>", "login "])
def test_a_very_long_file_is_searched_without_quadratic_work(piece: str) -> None:
    assert len(passwords_in(piece * 100_000)) < 5  # Quadratic work would exceed the test timeout.


class MountedFiles:
    reads = 0

    async def read(self, _name: str, _key: str) -> str:
        raise NotImplementedError

    async def _read_all(self, _name: str) -> dict[str, str]:
        self.reads += 1
        return {"ca.crt": "ab" * TEXT_MAX, "app.ini": f"token={SECRET}\n" + "#" * TEXT_MAX, "store.jks": "\ufffd" * 100}


async def test_only_the_passwords_of_large_files_are_kept() -> None:
    known = KnownSecrets(MountedFiles())
    await known.refresh(RunHook(Key("a", 1, "job"), VOLUME, timeout_s=1))
    assert set(known.values) == {SECRET}


@pytest.mark.parametrize("fault", ["observe", "point", "note"])
def test_what_a_router_reports_is_masked_without_another_read(fault: str) -> None:
    first, second = (evolve(rollout(hooks=(PRINTS,)), template=template(image, **VOLUME)) for image in ("v1", "v2"))
    source = MountedFiles()
    events: list[Any] = []

    async def main() -> None:
        backend = memory.backend_for(memory.World(first), hooks=Echo())
        router = backend.routers[0]
        observe = router.observe

        async def quote(*_args: Any, **_options: Any) -> Any:
            if fault == "note":
                return evolve(await observe(), note=f"login {SECRET}", _warning=f"login {SECRET}")
            raise BackendError(f"login {SECRET}")

        async with Engine(first, evolve(backend, secrets=source), observers=[events.append]) as engine:
            await engine.wait_for(Healthy)
            await engine.apply(second)
            await engine.wait_for(Healthy)
            source.reads = 0
            setattr(router, "point" if fault == "point" else "observe", quote)
            await engine.apply(first)
            await asyncio.sleep(20)

    virtual_time.run(main())
    assert "login ***" in repr(events)
    snapshot = [event.snapshot for event in events if isinstance(event, SnapshotTaken)][-1]
    assert ("login ***" in with_router_warnings("", snapshot)) == (fault == "note")
    assert "sesame" not in repr(events)
    assert source.reads == 0
