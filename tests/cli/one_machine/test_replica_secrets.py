"""Replicas get their environment from Secrets and ConfigMaps, and the values stay out of everything else."""

import base64
import shlex
import shutil
import stat
import sys
from pathlib import Path

import pytest

from tests.cli.one_machine.test_revision_settings import COMMAND, crash, get, serve
from tests.cli.support import Cli
from tests.support.waiting import until_blocking

pytestmark = [pytest.mark.real, pytest.mark.search]
PASSWORD = "first-4f9c1e-$(PORT)-$$"
CHANGED = "second-77ab03"


def reference(key="PASSWORD", name="shop", source="secretKeyRef", **more):
    return {"valueFrom": {source: {"name": name, "key": key, **more}}}


FROM_SECRET = {"env": [{"name": "PASSWORD", **reference()}]}


def save(folder, password=PASSWORD, more=""):
    folder.mkdir(exist_ok=True)
    (folder / "shop.env").write_text(f"PASSWORD={password}\n{more}")
    (folder / "shop.env").chmod(0o600)
    return str(folder)


def kubernetes_object(kind, name, **sections):
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **sections}


def files_with(cli, text):
    files = [path for path in cli.state_dir.rglob("*") if path.is_file() and text.encode() in path.read_bytes()]
    assert all(stat.S_IMODE(path.stat().st_mode) == 0o600 for path in files)
    return sorted(str(path.relative_to(cli.state_dir / "default.shop")) for path in files)


def command_lines():
    lines = b""
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            lines += path.read_bytes()
        except OSError:
            continue
    return lines.decode(errors="replace")


def test_variables_combine_as_on_a_cluster(cli, manifest, tmp_path):
    save(tmp_path / "secrets", more="A=secret\nB=secret\n")
    (tmp_path / "secrets" / "files").mkdir()
    (tmp_path / "secrets" / "files" / "TOKEN").write_text("from a file\n")
    objects = [
        kubernetes_object("ConfigMap", "shop", data={"A": "map", "B": "map", "C": "map"}),
        kubernetes_object("Secret", "inline", data={"X": base64.b64encode("grün".encode()).decode()}),
    ]
    container = {
        "envFrom": [
            {"configMapRef": {"name": "shop"}},
            {"secretRef": {"name": "shop"}},
            {"secretRef": {"name": "files"}, "prefix": "API_"},
            {"secretRef": {"name": "absent", "optional": True}},
        ],
        "env": [
            {"name": "B", "value": "literal"},
            {"name": "URL", "value": "db://app:$(PASSWORD)@db"},
            {"name": "INLINE", **reference("X", "inline")},
            {"name": "MAPPED", **reference("C", source="configMapKeyRef")},
            {"name": "C", **reference("absent", optional=True)},
            {"name": "NAMESPACE", "valueFrom": {"fieldRef": {"fieldPath": "metadata.namespace"}}},
            {"name": "APP", "valueFrom": {"fieldRef": {"fieldPath": "metadata.labels['app']"}}},
        ],
    }
    output = cli("run", "-f", manifest.write(command=COMMAND, container=container, more=objects)).stdout
    expected = {"A": "secret", "B": "literal", "C": "map", "PASSWORD": PASSWORD, "URL": f"db://app:{PASSWORD}@db"}
    expected |= {"API_TOKEN": "from a file", "INLINE": "grün", "MAPPED": "map", "NAMESPACE": "default", "APP": "shop"}
    assert expected.items() <= get(manifest, "/env").items()
    assert "skipped" not in output


@pytest.mark.nightly
def test_a_changed_secret_is_a_new_release_and_each_revision_keeps_its_own_value(cli, manifest, tmp_path):
    secrets = save(tmp_path / "vault")
    file = manifest.write(command=COMMAND, container=FROM_SECRET, strategy={"autoPromotionEnabled": False})
    results = [cli("run", "-f", file, "--secrets", secrets)]
    first = get(manifest, "/env")["BLUEGREEN_REVISION"]
    assert "Up to date" in cli("run", "-f", file).stdout

    save(tmp_path / "vault", CHANGED)
    results.append(cli("run", "-f", file, code=4))
    serve(cli)
    crash(manifest)
    assert get(manifest, "/env")["PASSWORD"] == PASSWORD
    results.append(cli("promote"))
    assert get(manifest, "/env")["PASSWORD"] == CHANGED

    results.append(undo := cli("undo", code=None))
    assert f"Secret shop/PASSWORD has changed, and revision {first} uses its earlier value" in undo.stderr
    cli("promote", code=None)
    assert get(manifest, "/env")["PASSWORD"] == PASSWORD

    results += [cli(name, "-o", "json") for name in ("get", "list", "history")]
    assert PASSWORD not in "".join(result.stdout + result.stderr for result in results) + command_lines()
    assert files_with(cli, PASSWORD) == [f"secrets/{first}.json"]


@pytest.mark.nightly
def test_a_restart_and_a_new_image_need_neither_the_option_nor_the_original_files(cli, manifest, tmp_path):
    container = {"envFrom": [{"secretRef": {"name": "shop"}}, {"configMapRef": {"name": "shop"}}]}
    more = [kubernetes_object("ConfigMap", "shop", data={"COLOR": "green"})]
    file = manifest.write(command=COMMAND, container=container, more=more, revisionHistoryLimit=0)
    cli("run", "-f", file, "--secrets", save(tmp_path / "checkout"))
    shutil.rmtree(tmp_path / "checkout")
    serve(cli)
    crash(manifest)
    assert "Up to date" in cli("run", "-f", file).stdout
    cli("set", "image", "shop:v2", "--until", "retired")
    cli("set", "image", "shop:v3", "--until", "retired")
    environment = get(manifest, "/env")
    assert [environment[name] for name in ("BLUEGREEN_IMAGE", "PASSWORD", "COLOR")] == ["shop:v3", PASSWORD, "green"]
    assert len(files_with(cli, PASSWORD)) < 3, "the copy of a deleted revision remains"


@pytest.mark.nightly
def test_the_printed_promote_command_works_when_a_hook_needs_a_secret(cli, manifest, tmp_path):
    command = ["sh", "-c", f'printf %s "$PASSWORD" > {tmp_path}/seen']
    policy = {"hooks": {"beforePromotion": [{"name": "notify", "command": command, **FROM_SECRET}]}}
    file = manifest.write(policy=policy, strategy={"autoPromotionEnabled": False})
    secrets = save(tmp_path / "checkout")
    cli("run", "-f", file, "--secrets", secrets)
    cli("run", "-f", file, "--secrets", secrets, "--image", "shop:v2", code=4)
    shutil.rmtree(secrets)
    status = cli("status", code=4)
    printed = next(line for line in (status.stdout + status.stderr).splitlines() if "bluegreen promote" in line)
    cli(*shlex.split(printed.partition("bluegreen ")[2]))
    assert (tmp_path / "seen").read_text() == PASSWORD


@pytest.mark.nightly
def test_a_supervisor_with_its_own_secrets_needs_no_copy(cli, manifest, tmp_path):
    cli("run", "-f", manifest.write(command=COMMAND))
    serve(cli, "--secrets", save(tmp_path / "credentials"))
    cli("run", "-f", manifest.write(command=COMMAND, container=FROM_SECRET))
    cli("set", "image", "shop:v2")
    assert get(manifest, "/env")["PASSWORD"] == PASSWORD
    assert files_with(cli, PASSWORD) == []


@pytest.mark.nightly
def test_a_release_does_not_depend_on_the_secrets_of_another_run_that_is_about_to_exit(cli, manifest, tmp_path):
    file = manifest.write(command=COMMAND, container=FROM_SECRET, strategy={"scaleDownDelaySeconds": 600})
    secrets = save(tmp_path / "vault")
    cli("run", "-f", file, "--secrets", secrets)
    cli.start("run", "-f", file, "--secrets", secrets, "--image", "shop:v2")
    until_blocking(lambda: get(manifest, "/env").get("BLUEGREEN_IMAGE") == "shop:v2")
    cli("run", "-f", file, "--image", "shop:v3", "--until", "healthy")
    assert f"secrets/{get(manifest, '/env')['BLUEGREEN_REVISION']}.json" in files_with(cli, PASSWORD)


def test_a_missing_secret_is_an_error_before_anything_changes(cli, manifest, tmp_path):
    (tmp_path / "secrets").mkdir()
    file = manifest.write(command=COMMAND, container=FROM_SECRET)
    assert "secret shop/PASSWORD not found" in cli("run", "-f", file, code=6).stderr
    assert not cli.state_dir.exists()

    save(tmp_path / "secrets")
    cli("run", "-f", file)
    before = cli("history", "-o", "json").stdout
    (tmp_path / "secrets" / "shop.env").write_text("OTHER=1")
    assert "add PASSWORD to" in cli("run", "-f", file, "--image", "shop:v2", code=6).stderr
    assert cli("history", "-o", "json").stdout == before


def test_a_secret_that_a_crashing_program_prints_is_masked_in_the_error(cli, manifest, tmp_path):
    save(tmp_path / "secrets", f"db://app:{CHANGED}@db", more="WORKERS=1")
    code = "import os; exit('x' * 180 + ' login ' + os.environ['PASSWORD'][9:-3] + ' failed')"
    container = {"envFrom": [{"secretRef": {"name": "shop"}}]}
    result = cli("run", "-f", manifest.write(command=[sys.executable, "-c", code], container=container), code=3)
    assert "login *** failed" in result.stdout
    assert "exited with code 1" in result.stdout
    assert CHANGED[:10] not in result.stdout + result.stderr + cli("get", "-o", "json").stdout
    assert {name.partition("/")[0] for name in files_with(cli, CHANGED[:10])} == {"logs", "secrets"}

    save(tmp_path / "secrets", "corrected")
    assert "use bluegreen run to release the current value" in cli("retry", code=3).stderr


def test_a_secret_in_the_arguments_gets_a_warning(cli, manifest, tmp_path):
    save(tmp_path / "secrets", "harmless")
    container = {"env": [*FROM_SECRET["env"], {"name": "URL", "value": "db://$(PASSWORD)"}], "args": ["$(URL)"]}
    result = cli("run", "-f", manifest.write(command=COMMAND, container=container))
    assert "$(URL) puts a secret in a command line" in result.stderr


def test_a_hook_gets_the_containers_variables_only_if_it_asks_for_them(cli, manifest, tmp_path):
    save(tmp_path / "secrets", CHANGED)
    container = {
        "env": [*FROM_SECRET["env"], {"name": "URL", "value": "db://$(PASSWORD)"}, {"name": "MODE", "value": "live"}]
    }

    def hook(name, **fields):
        return {"name": name, "command": ["sh", "-c", f'echo "$MODE $URL $PORT." | tee {name}'], **fields}

    hooks = {"beforePreview": [hook("plain"), hook("inherits", inheritEnv=True)]}
    hooks["beforePreview"].append({"name": "finds", "command": ["cat", "secrets/shop.env"]})
    cli("run", "-f", manifest.write(command=COMMAND, container=container, policy={"hooks": hooks}))
    assert [(tmp_path / name).read_text() for name in ("plain", "inherits")] == ["  .\n", f"live db://{CHANGED} .\n"]
    assert "live *** ." in cli("logs", "--hook", "inherits").stdout
    assert {name.partition("/")[0] for name in files_with(cli, CHANGED)} == {"hooks", "secrets"}


@pytest.mark.nightly
def test_a_damaged_copy_is_repaired_and_a_backup_is_left_unchanged(cli, manifest, tmp_path):
    save(tmp_path / "secrets")
    cli("run", "-f", manifest.write(command=COMMAND, container=FROM_SECRET))
    [copy] = files_with(cli, PASSWORD)
    cli("set", "image", "shop:v2", "--until", "retired")
    (cli.state_dir / "default.shop" / copy).write_text("garbage")
    cli("set", "image", "shop:v1")
    assert get(manifest, "/env")["PASSWORD"] == PASSWORD

    backup = Cli(shutil.copytree(cli.state_dir, tmp_path / "backup", ignore=shutil.ignore_patterns("*.sock")))
    (backup.state_dir / "default.shop" / "inputs.key").unlink()
    before = sorted(backup.state_dir.rglob("*"))
    assert "is a copy" in backup("set", "image", "shop:v3", code=6).stderr
    assert sorted(backup.state_dir.rglob("*")) == before


@pytest.mark.nightly
def test_an_unusable_env_file_gets_a_warning_and_stops_nothing(cli, manifest, tmp_path):
    container = {"envFrom": [{"secretRef": {"name": name}} for name in ("shop", "inline")]}
    more = [kubernetes_object("Secret", "inline", stringData={"X": "text"})]
    file = Path(save(tmp_path / "vault"), "shop.env")
    cli("run", "-f", manifest.write(command=COMMAND, container=container, more=more), "--secrets", str(file.parent))

    def warnings(*words):
        output = cli(*words).stderr
        assert CHANGED not in output
        assert get(manifest, "/env")["PASSWORD"] == PASSWORD
        return [line for line in output.splitlines() if line.startswith("warning: ")]

    save(file.parent, f'"{CHANGED}')
    (invalid,) = warnings("restart")
    assert f"{file}:1" in invalid
    file.chmod(0o666)
    (writable,) = warnings("set", "image", "shop:v2")
    assert "chmod" in writable
    file.unlink()
    (missing,) = warnings("restart")
    assert str(file) in missing
    file.parent.rmdir()  # as when a CI job's checkout is removed
    assert warnings("restart") == []
