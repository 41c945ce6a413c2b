"""What broken manifests are answered with at the command line, and that nothing is started by them."""

import importlib
import json
import re
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from bluegreen.cli.program import program
from bluegreen.core.exit_code import Exit
from tests.cli.support import ROOT, Cli, Manifest
from tests.manifests.plugged import plug
from tests.manifests.problems import mentions
from tests.manifests.test_manifests_errors import expected_problems

BAD = ROOT / "tests" / "manifests" / "bad"
NAMES = sorted(path.stem for path in BAD.glob("*.yaml"))
IN_OTHER_FILES = ("analysis-templates-not-there", "service-in-another-namespace", "service-not-declared")
"""What these lack `lint` takes to be in other files; `run` does not."""


@pytest.fixture(autouse=True)
def a_machine_with_privileged_ports(monkeypatch: pytest.MonkeyPatch) -> None:
    """Whoever runs the tests may be root, or in a container without privileged ports."""
    checking = importlib.import_module("bluegreen.backends.local.preflight")  # the package has a function of that name
    monkeypatch.setattr(checking, "first_free_port", lambda: 1024)


def assert_prints_the_problems_of(name: str, output: str) -> None:
    """Assert that the output has exactly the problems of a manifest in `BAD`, each at its place and with its facts."""
    before, *printed = re.split(rf"(?m)^error: {name}\.yaml", output)
    assert not before
    for text, expected in zip(printed, expected_problems(name), strict=True):
        place, *facts = expected.split(" | ")
        assert text.startswith(": " if place == "0:0" else f":{place.replace(' ', ': ', 1)}: ")
        assert mentions(text, *facts)


def typed(*words: str) -> Result:
    """The program in this very process."""
    return CliRunner().invoke(program, words)


@pytest.mark.parametrize("name", NAMES)
def test_a_broken_manifest_is_refused_with_its_problems_and_starts_nothing(
    name: str, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.chdir(BAD)
    plug(monkeypatch)
    if name not in IN_OTHER_FILES:
        linted = typed("lint", "--backend", "local", "-f", f"{name}.yaml")
        assert linted.exit_code == Exit.BAD_INPUT
        assert_prints_the_problems_of(name, linted.stdout)
    state_dir = tmp_path / "state"
    run = typed("run", "-f", f"{name}.yaml", "--state-dir", str(state_dir))
    assert (run.stdout, run.exit_code) == ("", Exit.BAD_INPUT)
    assert_prints_the_problems_of(name, run.stderr)
    assert not state_dir.exists()


def test_there_are_manifests_that_only_one_machine_refuses() -> None:
    assert len([name for name in NAMES if name.startswith("local-")]) >= 4


@pytest.mark.real
def test_the_real_program_says_the_same(cli: Cli) -> None:
    expected = cli("lint", "-f", "misspelt-field.yaml", cwd=BAD, code=Exit.BAD_INPUT).stdout
    assert_prints_the_problems_of("misspelt-field", expected)
    refused = cli("run", "-f", "misspelt-field.yaml", cwd=BAD, code=Exit.BAD_INPUT)
    assert (refused.stdout, refused.stderr) == ("", expected)
    assert not cli.state_dir.exists()


def test_a_good_manifest_passes_and_its_oddities_are_said_aside(manifest: Manifest) -> None:
    done = typed("lint", "--backend", "local", "-f", manifest.write(container={"resources": {"limits": {"cpu": 1}}}))
    assert (done.stdout, done.exit_code) == (f"{manifest.path}: shop: no errors, 1 warning\n", 0)
    assert "warning: " in done.stderr
    assert "resources: this field applies only in a cluster, and the local backend ignores it" in done.stderr


def test_problems_can_be_had_as_data() -> None:
    done = typed("lint", "-f", str(BAD / "misspelt-field.yaml"), "-o", "json")
    assert '"line": 20' in done.stdout
    assert '"remedy": "did you mean autoPromotionEnabled?"' in done.stdout


def test_the_manifest_of_the_demo_is_a_good_one(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(ROOT)
    assert typed("lint", "-f", "examples/demo/demo.yaml").exit_code == 0


def test_it_says_where_a_value_comes_from_when_the_default_is_among_the_files() -> None:
    files = [f"-f{ROOT / 'examples' / name}.yaml" for name in ("minimal", "defaults")]
    text, data = typed("lint", *files).stdout, json.loads(typed("lint", *files, "-o", "json").stdout)
    assert "shop: namespace default: settleSeconds 5, drain.minSeconds 30, drain.maxSeconds 600" in text
    assert data["policies"]["shop"]["onFailure"] == {"value": "freeze", "source": "namespace"}
    alone = typed("lint", files[0])
    assert "settleSeconds" not in alone.stdout
