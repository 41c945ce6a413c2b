"""The GitHub Action, whose steps are run as a runner does it, and the example pipelines."""

import json
import re
import shlex
import shutil
import signal
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

import pytest
import yaml
from attrs import evolve, frozen
from junitparser import JUnitXml

from bluegreen.cli.program import program
from bluegreen.core.exit_code import Exit
from tests.cli.support import PATIENCE_S, ROOT, Cli, Manifest, environment
from tests.cluster import conda
from tests.support.waiting import until_blocking

ACTION = yaml.safe_load((ROOT / "action.yml").read_text())
STEPS = {step["id"]: step for step in ACTION["runs"]["steps"]}
EXPRESSION = re.compile(r"\$\{\{ (\S+) \}\}")
UV_SETTINGS = """
[tool.uv]
required-version = "==0.1.0"
override-dependencies = ["attrs==21.1.0"]
workspace = { members = ["vendor/*"] }
sources = { attrs = { path = "missing" } }
"""


@frozen
class StepResult:
    """What the runner sees of a finished step."""

    code: int
    log: str
    outputs: Mapping[str, str]
    summary: str


@frozen
class Runner:
    """Runs steps of the Action in a workspace. `bin` is the output of the step that installs bluegreen."""

    workspace: Path
    cli: Cli
    bin: Path = Path(sys.executable).parent
    checkout: Path = ROOT

    def start(self, step: str, **given: str) -> subprocess.Popen[str]:
        """Start a step with these inputs, for the local backend."""
        inputs = {name: declared.get("default", "") for name, declared in ACTION["inputs"].items()}
        given = {"backend": "local", "state_dir": str(self.cli.state_dir), **given}
        inputs |= {name.replace("_", "-"): value for name, value in given.items()}
        context = {f"inputs.{name}": inputs[name] for name in ACTION["inputs"]}
        context["steps.install.outputs.bin"] = str(self.bin)
        env = {name: EXPRESSION.sub(lambda match: context[match[1]], text) for name, text in STEPS[step]["env"].items()}
        for name in ("GITHUB_OUTPUT", "GITHUB_STEP_SUMMARY"):
            (self.workspace / name).write_text("")
            env[name] = str(self.workspace / name)
        env |= dict.fromkeys(("GITHUB_WORKSPACE", "RUNNER_TEMP"), str(self.workspace))
        # Bash would replace itself with the last command of a `-c` script, but the runner passes a file.
        (self.workspace / "step.sh").write_text(STEPS[step]["run"])
        process = subprocess.Popen(
            ["bash", "--noprofile", "--norc", "-eo", "pipefail", "step.sh"],
            cwd=self.workspace,
            env={**environment(), **env, "GITHUB_ACTIONS": "true", "GITHUB_ACTION_PATH": str(self.checkout)},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        self.cli.started.append(process)
        return process

    def finish(self, process: subprocess.Popen[str]) -> StepResult:
        """Wait for the end of a step."""
        log, _ = process.communicate(timeout=2.5 * PATIENCE_S)
        self.cli.started.remove(process)
        outputs = dict(line.split("=", 1) for line in (self.workspace / "GITHUB_OUTPUT").read_text().splitlines())
        return StepResult(process.returncode, log, outputs, (self.workspace / "GITHUB_STEP_SUMMARY").read_text())

    def run(self, step: str = "run", **inputs: str) -> StepResult:
        """Run a step to its end."""
        return self.finish(self.start(step, **inputs))


@pytest.fixture
def runner(tmp_path: Path, cli: Cli) -> Runner:
    """A runner whose rollouts are stopped after the test."""
    return Runner(tmp_path, cli)


def active_commands(log: str) -> list[str]:
    """Return the workflow commands in a log that the runner would act on."""
    log = re.sub(r"(?ms)^::stop-commands::(\w+)$.*?^::\1::$", "", log)
    return [line for line in log.splitlines() if line.lstrip().startswith("::") or "##[" in line]


@pytest.mark.real
def test_a_good_release_succeeds_and_a_bad_or_cancelled_one_is_rolled_back(runner: Runner, manifest: Manifest) -> None:
    check = runner.workspace / "check.sh"
    hooks = {"afterPromotion": [{"name": "smoke", "command": ["sh", str(check)]}]}
    files = manifest.write(policy={"hooks": hooks, "settleSeconds": 0})

    check.write_text("")
    good = runner.run(files=files, name="shop", image="shop:good", until="healthy")
    assert (good.code, manifest.live(), active_commands(good.log)) == (0, "shop:good", []), good.log
    stable = good.outputs["stable-revision"]
    assert good.outputs == {"exit-code": "0", "phase": "Healthy", "revision": stable, "stable-revision": stable}
    assert stable
    assert stable in good.summary

    check.write_text('echo "##[warning]text"; exit 1')
    bad = runner.run(files=files, image="shop:bad", reports="release.xml\n\nthe report.html\n", until="healthy")
    assert (bad.code, manifest.live()) == (Exit.DEGRADED, "shop:good"), bad.log
    assert bad.outputs.pop("revision") == json.loads(runner.cli("get", "-o", "json").stdout)["current"] != stable
    assert bad.outputs == {"exit-code": "3", "phase": "Degraded", "stable-revision": stable}
    assert "[warning]text" in bad.log
    assert [line.partition(" ")[0] for line in active_commands(bad.log)] == ["::error"]
    assert "smoke" in bad.summary
    assert JUnitXml.fromfile(str(runner.workspace / "release.xml")).failures
    assert (runner.workspace / "the report.html").exists()

    check.write_text("exec sleep 600")
    process = runner.start("run", files=files, image="shop:slow", rollback_timeout="100")
    until_blocking(lambda: manifest.live() == "shop:slow")
    process.send_signal(signal.SIGINT)  # the runner signals only this process
    cancelled = runner.finish(process)
    assert (cancelled.code, manifest.live()) == (Exit.INTERRUPTED, "shop:good"), cancelled.log
    assert cancelled.outputs.pop("revision") in cancelled.summary
    assert cancelled.outputs == {"exit-code": "130", "phase": "Degraded", "stable-revision": stable}
    assert cancelled.summary


@pytest.mark.real
@pytest.mark.search
def test_later_jobs_promote_and_undo(runner: Runner, manifest: Manifest) -> None:
    files = manifest.write(strategy={"autoPromotionEnabled": False, "scaleDownDelaySeconds": 3600})
    first = runner.run(files=files).outputs["revision"]
    paused = runner.run(files=files, image="shop:v2", until="paused")
    second = paused.outputs["revision"]
    assert (paused.code, paused.outputs["phase"]) == (0, "Paused")

    for revision in ("", first):
        assert runner.run(command="promote", name="shop", revision=revision).outputs == {"exit-code": "2"}
    assert manifest.live() == "shop:v1"

    promoted = runner.run(command="promote", name="shop", revision=second, timeout="2m", reports="promoted.xml")
    assert promoted.outputs == {"exit-code": "0", "phase": "Healthy", "revision": second, "stable-revision": second}
    assert (manifest.live(), second in promoted.summary) == ("shop:v2", True)
    assert JUnitXml.fromfile(str(runner.workspace / "promoted.xml")).failures == 0

    assert runner.run(command="undo", name="shop", to_revision="9").code == Exit.BAD_INPUT
    undone = runner.run(command="undo", name="shop")
    assert (undone.code, undone.outputs["revision"], manifest.live()) == (0, first, "shop:v1")


@pytest.mark.nightly
@pytest.mark.real
@pytest.mark.search
def test_the_output_of_a_hook_stays_text_in_a_promotion(runner: Runner, manifest: Manifest) -> None:
    runner.run(files=manifest.write())
    hooks = {"afterPromotion": [{"name": "smoke", "command": ["sh", "-c", "echo '##[warning]text'; exit 1"]}]}
    files = manifest.write("shop:v2", strategy={"autoPromotionEnabled": False}, policy={"hooks": hooks})
    revision = runner.run(files=files, until="paused").outputs["revision"]
    result = runner.run(command="promote", name="shop", revision=revision)
    assert "[warning]text" in result.log
    assert [line.partition(" ")[0] for line in active_commands(result.log)] == ["::error"]


@pytest.mark.nightly
@pytest.mark.real
@pytest.mark.search
def test_an_undo_passes_a_manual_pause(runner: Runner, manifest: Manifest) -> None:
    files = manifest.write(strategy={"autoPromotionEnabled": False, "scaleDownDelaySeconds": 0})
    runner.run(files=files)
    revision = runner.run(files=files, image="shop:v2", until="paused").outputs["revision"]
    runner.run(command="promote", name="shop", revision=revision, until="retired")

    undone = runner.run(command="undo", name="shop")
    assert (undone.code, manifest.live()) == (0, "shop:v1"), undone.log


@pytest.mark.real
def test_lint_annotates_the_manifest_and_the_shell_never_reads_an_input(runner: Runner, manifest: Manifest) -> None:
    name = "-a $(touch marker) 'b.yaml"
    Path(manifest.write(replica=2)).rename(runner.workspace / name)
    result = runner.run(command="lint", files=name)
    (command,) = active_commands(result.log)
    assert command.startswith(f"::error file={name},line=")
    assert (result.code, result.outputs) == (Exit.BAD_INPUT, {"exit-code": "2"})
    assert not (runner.workspace / "marker").exists()


@pytest.mark.real
@pytest.mark.parametrize(
    ("name", "value"), [("files", " "), ("backend", ""), ("command", "x"), ("abort-on-stop", "1"), ("to-revision", "1")]
)
def test_an_invalid_input_starts_nothing(runner: Runner, manifest: Manifest, name: str, value: str) -> None:
    result = runner.run(**{"files": manifest.write(), name: value})
    assert (result.code, result.outputs) == (Exit.BAD_INPUT, {"exit-code": "2"})
    assert result.log.startswith(f"::error title=bluegreen::the input {name} ")
    assert not runner.cli.state_dir.exists()


def test_every_input_reaches_a_script_as_a_variable_and_is_documented() -> None:
    passed = {name: value for step in STEPS.values() for name, value in step["env"].items() if name != "ACTION_BIN"}
    assert passed == {
        f"INPUT_{name.upper().replace('-', '_')}": f"${{{{ inputs.{name} }}}}" for name in ACTION["inputs"]
    }
    assert [step["id"] for step in STEPS.values() if "${{" in step["run"]] == []
    page = (ROOT / "docs/how-to/release-from-ci.md").read_text()
    assert [name for name in (*ACTION["inputs"], *ACTION["outputs"]) if f"`{name}`" not in page] == []


@pytest.mark.real
@pytest.mark.servers
def test_the_action_installs_its_own_checkout_without_the_uv_settings_of_the_repository(
    runner: Runner, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("PYTHONPATH", raising=False)
    runner = evolve(runner, checkout=runner.workspace / "vendor/bluegreen")
    for folder in ("bluegreen", "deploy"):
        shutil.copytree(ROOT / folder, runner.checkout / folder, ignore=shutil.ignore_patterns("__pycache__"))
    for file in ("pyproject.toml", "requirements.lock", "README.md", "LICENSE"):
        shutil.copy(ROOT / file, runner.checkout)
    (runner.workspace / "pyproject.toml").write_text(UV_SETTINGS)
    assert "needs Python 3.14" in runner.run("install", python="false").log
    result = runner.run("install", python=sys.executable, plugins="editables")
    assert result.code == 0, result.log
    installed = Runner(runner.workspace, runner.cli, Path(result.outputs["bin"]))
    assert installed.bin.is_relative_to(runner.workspace)
    subprocess.run([installed.bin / "python", "-c", "import editables, orjson"], check=True, timeout=PATIENCE_S)
    linted = installed.run(command="lint", backend="kubernetes", files=str(ROOT / "examples/minimal.yaml"))
    assert (linted.code, "shop: no errors" in linted.log) == (0, True), linted.log


@pytest.mark.real
@pytest.mark.servers
def test_actionlint_accepts_the_workflows_and_knows_the_inputs_and_outputs(tmp_path: Path) -> None:
    def actionlint() -> subprocess.CompletedProcess[str]:
        command = [conda.required("actionlint"), "-no-color"]
        return subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False, timeout=PATIENCE_S)

    shutil.copytree(ROOT / ".github", tmp_path / ".github")
    for folder in (".git", "vendor/bluegreen"):
        (tmp_path / folder).mkdir(parents=True)
    shutil.copy(ROOT / "action.yml", tmp_path / "vendor/bluegreen")
    workflow = Path(shutil.copy(ROOT / "examples/github/release.yml", tmp_path / ".github/workflows"))
    result = actionlint()
    assert (result.returncode, result.stdout + result.stderr) == (0, "")
    workflow.write_text(workflow.read_text().replace(" image:", " imag:").replace(".stable-revision", ".stable"))
    assert re.findall(r'"(imag|stable)" is not defined', actionlint().stdout) == ["imag", "stable"]


def test_the_commands_of_the_gitlab_example_are_valid() -> None:
    pipeline = yaml.safe_load((ROOT / "examples/gitlab/gitlab-ci.yml").read_text())
    for job in ("lint", "release"):
        (line,) = pipeline[job]["script"]
        _, name, *words = shlex.split(line)
        program.commands[name].make_context(name, words)  # raises for an unknown option or an invalid value
    artifacts = pipeline["release"]["artifacts"]
    assert set(re.findall(r"--report (\S+)", line)) == {*artifacts["paths"], artifacts["reports"]["junit"]}
