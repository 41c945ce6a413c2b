"""What is said, before anything starts, of a program that could not start."""

from pathlib import Path
from typing import Any

import pytest
from attrs import evolve

from bluegreen.backends.local import check
from bluegreen.core.spec import Hook, HookPoint, LocalSpec, NotifyRule, RolloutPolicy
from bluegreen.manifests import read
from tests.backends.local.test_check import rollout

ROOT = Path(__file__).parents[4]
BOX = "spec.template.spec.containers.0"


@pytest.fixture
def home(tmp_path: Path) -> Path:
    """The folder of a manifest, with scripts of all kinds in it."""
    scripts = {
        "good": "#!/bin/sh\n",
        "by-env": "#!/usr/bin/env -S LANG=C sh -e\n",
        "windows": "#!/bin/sh\r\necho\r\n",
        "windows-env": "#!/usr/bin/env sh\r\n",
        "lost": "#!/opt/no/python3 -u\n",
        "lost-env": "#!/usr/bin/env no-such-python\n",
        "marked": "\ufeff#!/bin/sh\n",
        "bare": "echo\n",
    }
    for name, text in scripts.items():
        (tmp_path / name).write_text(text, newline="")
        (tmp_path / name).chmod(0o755)
    (tmp_path / "closed").write_text("#!/bin/sh\n")
    (tmp_path / "app.py").write_text("")
    (tmp_path / "inner").mkdir()
    return tmp_path


def warnings(home: Path, *command: str, **box: Any) -> list[str]:
    """What is warned of, as people read it."""
    policy = RolloutPolicy(local=LocalSpec(folder=str(home)))
    one = rollout(box={"command": list(command), **box}, policy=policy)
    problems, found = check(one, lowest_port=1024)
    assert problems == []
    assert {each.rule for each in found} <= {"cannot-start"}
    return [str(evolve(each, rule="")).replace(str(home), "HOME").removeprefix(f"{BOX}.") for each in found]


@pytest.mark.parametrize(
    "command",
    [
        ("sh", "-c", "exec app --port $PORT"),
        ("bash", "-ec", "exec app --port ${PORT}"),
        ("env", "A=1", "sh", "-c", "echo $HOME"),
        ("./good", "--port", "$(PORT)", "costs $5, $word"),
        ("./by-env",),
        ("/bin/sh",),
        ("python3", "app.py"),
        ("python3", "-m", "no.such.module"),
        ("node.js-of-mine/../good",),
    ],
)
def test_what_can_start_is_not_warned_of(home: Path, command: tuple[str, ...]) -> None:
    (home / "node.js-of-mine").mkdir()
    assert warnings(home, *command) == []


@pytest.mark.parametrize(
    ("command", "said"),
    [
        (
            ("no-such",),
            "command.0: program no-such not found in the PATH of a replica (install the program, or use its full path)",
        ),
        (("good",), "command.0: program good not found in the PATH of a replica (write ./good)"),
        (("./gone",), "command.0: program HOME/gone not found (create the file, or use a path relative to HOME)"),
        (("./closed",), "command.0: HOME/closed is not executable (run chmod +x HOME/closed)"),
        (("./inner",), "command.0: program HOME/inner not found (create the file, or use a path relative to HOME)"),
        (
            ("./good", "-p", "$PORT"),
            "command.2: $PORT is not expanded, because no shell runs this command (write $(PORT))",
        ),
        (
            ("./good", "--bind=:${PORT}"),
            "command.1: ${PORT} is not expanded, because no shell runs this command (write $(PORT))",
        ),
        (("$HOME/app",), "command.0: $HOME is not expanded, because no shell runs this command (write $(HOME))"),
        (
            ("sh", "./good", "$PORT"),
            "command.2: $PORT is not expanded, because no shell runs this command (write $(PORT))",
        ),
        (
            ("python3", "api.py"),
            "command.1: file HOME/api.py not found (create the file, or use a path relative to HOME)",
        ),
        (
            ("./windows",),
            "command.0: HOME/windows has Windows line endings, so the carriage return becomes part of its #! line"
            " (save the file with Unix line endings (LF))",
        ),
        (
            ("./windows-env",),
            "command.0: HOME/windows-env has Windows line endings, so the carriage return becomes part of its #! line"
            " (save the file with Unix line endings (LF))",
        ),
        (
            ("./lost",),
            "command.0: HOME/lost needs the interpreter /opt/no/python3, which does not exist (fix the #! line)",
        ),
        (
            ("./lost-env",),
            "command.0: HOME/lost-env needs the interpreter no-such-python, which is not in the PATH of a replica"
            " (install the interpreter, or use its full path in the #! line)",
        ),
        (
            ("./marked",),
            "command.0: HOME/marked has no #! line"
            " (start the file with a line such as #!/bin/sh, with nothing before it)",
        ),
        (
            ("./bare",),
            "command.0: HOME/bare has no #! line"
            " (start the file with a line such as #!/bin/sh, with nothing before it)",
        ),
    ],
)
def test_what_cannot_start_is_told_with_what_to_write(home: Path, command: tuple[str, ...], said: str) -> None:
    assert warnings(home, *command) == [said]


def test_it_is_looked_up_as_the_replica_would(home: Path) -> None:
    """In the folder that it starts in, on the PATH that it is given, with its variables filled in."""
    assert warnings(home, "../good", workingDir="inner") == []
    assert warnings(home, "./good", workingDir="inner") == [
        "command.0: program HOME/inner/good not found (create the file, or use a path relative to HOME/inner)"
    ]
    assert warnings(home, "good", env=[{"name": "PATH", "value": str(home)}]) == []
    assert warnings(home, "$(WHERE)/good", env=[{"name": "WHERE", "value": str(home)}]) == []
    assert warnings(home, "./good", args=["$WHERE"], env=[{"name": "WHERE", "value": "x"}]) == [
        "args.0: $WHERE is not expanded, because no shell runs this command (write $(WHERE))"
    ]


def test_a_folder_that_is_not_there_is_told_alone(home: Path) -> None:
    assert warnings(home, "./good", workingDir="no/such") == [
        "workingDir: working directory HOME/no/such does not exist, so no replica can start"
        " (create the directory, or use a path relative to HOME)"
    ]


def test_the_policys_command_is_shown_where_it_is_written(home: Path) -> None:
    one = rollout(
        box={"command": [], "args": ["$PORT"]}, policy=RolloutPolicy(local=LocalSpec(("./gone",), folder=str(home)))
    )
    assert [each.path for each in check(one, lowest_port=1024)[1]] == [
        ("spec", "template", "spec", "containers", 0, "args", 0),
        ("spec", "policy", "local", "command", 0),
    ]


def test_our_own_example_can_start_wherever_it_is_run_from(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    assert read(ROOT / "examples/demo/demo.yaml", check=check).warnings == ()


def test_the_programs_of_probes_and_hooks_are_looked_for_too(home: Path) -> None:
    manifest = home / "shop.yaml"
    container = """command: [./good]
        readinessProbe: {exec: {command: [./ready, $PORT]}}
        lifecycle: {preStop: {exec: {command: [./good]}}}"""
    policy = """
  hooks:
    beforePreview:
    - {name: told, webhook: {url: "http://127.0.0.1:9/"}}
    - {name: migrate, command: [migrate, "$LEVEL"], env: [{name: LEVEL, value: head}]}
    afterPromotion:
    - {name: fine, command: [./good]}
"""
    text = (ROOT / "examples/minimal.yaml").read_text().replace("image: shop:v1", container)
    manifest.write_text(text.rstrip() + policy)
    found = {one.path: f"{one.message} ({one.remedy})" for one in read(manifest, check=check).warnings}
    probe = ("spec", "template", "spec", "containers", 0, "readinessProbe", "exec", "command")
    hook = ("spec", "hooks", "beforePreview", 1, "command")
    assert found == {
        (*probe, 0): f"program {home}/ready not found (create the file, or use a path relative to {home})",
        (*probe, 1): "$PORT is not expanded, because no shell runs this command (write $(PORT))",
        (*hook, 0): "program migrate not found in the PATH of hook migrate (install the program, or use its full path)",
        (*hook, 1): "$LEVEL is not expanded, because no shell runs this command "
        "(run the command in a shell: [sh, -c, 'PROGRAM ARGUMENT'])",
    }


def test_a_manifest_is_linted_in_its_own_folder(home: Path) -> None:
    manifest = home / "shop.yaml"
    manifest.write_text((ROOT / "examples/minimal.yaml").read_text().replace("image: shop:v1", "command: [./gone]"))
    found = [one for one in read(manifest, check=check).warnings if "command" in one.path]
    assert [one.message for one in found] == [f"program {home}/gone not found"]
    assert "command: [./gone]" in found[0].text


def test_a_missing_interpreter_of_a_hook_names_the_hook(home):
    hook = Hook(name="migrate", point=HookPoint.BEFORE_PREVIEW, kind="command", options={"argv": ["./lost-env"]})
    policy = RolloutPolicy(local=LocalSpec(folder=str(home)), hooks=(hook,))
    _, found = check(rollout(box={"command": ["./good"]}, policy=policy), lowest_port=1024)
    assert [warning.message for warning in found] == [
        f"{home}/lost-env needs the interpreter no-such-python, which is not in the PATH of hook migrate"
    ]


def test_a_missing_program_of_notify_is_a_warning(home: Path) -> None:
    commands = (["sh", "$(BLUEGREEN_EVENT).sh"], ["no-such", "$(BLUEGREEN_EVENT)"])
    rules = (NotifyRule(url="https://chat.example"), *(NotifyRule(command=command) for command in commands))
    policy = RolloutPolicy(local=LocalSpec(folder=str(home)), notify=rules)
    problems, [warning] = check(rollout(box={"command": ["./good"]}, policy=policy), lowest_port=1024)
    assert (problems, warning.rule, warning.path) == ([], "cannot-start", ("spec", "policy", "notify", 2, "command", 0))


def test_a_path_entry_that_cannot_be_searched_is_skipped_as_a_shell_does(home: Path) -> None:
    unusable = "/" + "x" * 300  # unlike a permission error, this also applies to root
    assert warnings(home, "good", env=[{"name": "PATH", "value": f"{unusable}:{home}"}]) == []
