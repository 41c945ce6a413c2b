"""`bluegreen verify` as it is typed: what it prints, where, and how it ends."""

import json
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from bluegreen.cli.commands.verify import verify
from bluegreen.core.exit_code import Exit
from bluegreen.testing import verification
from bluegreen.testing.verification import Report
from tests.testing.verification.support import POLICIES, verified

pytestmark = [pytest.mark.property, pytest.mark.timeout(600)]

WRONG, WARNED = str(POLICIES / "nothing-after.yaml"), ("detect=4s", "react=0s")
"""A policy that has a fault only with `tolerate`, and assumptions under which it has none."""


def typed(*words: str) -> Result:
    """The verb in this very process."""
    return CliRunner().invoke(verify, words)


@pytest.mark.search
def test_the_verdict_comes_first_then_the_findings_by_severity_and_a_fault_exits_with_3() -> None:
    done = typed("-f", WRONG, "--processes", "1", "--assume", "tolerate=1m", "--bad", "errors=0.08")
    assert done.exit_code == Exit.DEGRADED
    lines = done.stdout.splitlines()
    assert lines[0].startswith("shop: 1 fault, ")
    headings = [line for line in lines if line.startswith(("FAULT", "WARNING", "ok"))]
    assert headings == ["FAULT    live-too-long", "WARNING  nothing-would-notice", "WARNING  retained-too-briefly"]
    (replay,) = (line.strip() for line in lines if "replay:" in line)
    options = "--assume tolerate=1m --bad errors=0.08"
    assert replay == f"replay: bluegreen verify -f {WRONG} {options} --scenario bad-after-30s"
    assert "  errors: good 0.005 (assumed), bad 0.08 (given)" in lines
    assert len(lines) < 25


@pytest.fixture(scope="module")
def warned() -> Report:
    """The report that both of the next look at."""
    return verified("nothing-after", *WARNED)


@pytest.mark.parametrize(("strict", "code"), [((), Exit.OK), (("--strict",), Exit.DEGRADED)])
def test_warnings_alone_end_with_0_unless_they_are_to_count(
    strict: tuple[str, ...], code: Exit, warned: Report, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(verification, "verify", lambda *_, **__: warned)
    done = typed("-f", WRONG, "--processes", "1", "--assume", ",".join(WARNED), "-o", "json", *strict)
    assert done.exit_code == code, done.output
    data = json.loads(done.stdout)  # the data alone: people's words are on standard error
    assert done.stderr.startswith("shop: 0 faults, ")
    (report,) = data["rollouts"]
    assert report["verdict"] == "warning"
    assert report["assumptions"]["detect"] == "4s"
    assert Report.from_data(report).data() == report


def test_verbose_output_adds_the_passed_checks_and_the_timings_and_asks_each_question_once(
    warned: Report, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(verification, "verify", lambda *_, **__: warned)
    short = typed("-f", WRONG).stdout
    verbose = typed("-f", WRONG, "-v").stdout
    assert verbose.splitlines()[0] == short.splitlines()[0]
    for answer in warned.answers:
        assert verbose.count(answer.says) == 1
        assert verbose.count(answer.title) <= 1
        assert (answer.says in short) == (answer.verdict != "ok")
    assert "detect=4s" in verbose
    assert "detect=4s" not in short


def test_values_and_scenarios_apply_only_to_the_rollouts_that_have_them(tmp_path: Path) -> None:
    other = tmp_path / "cart.yaml"
    other.write_text(Path(WRONG).read_text().replace("shop", "cart").replace("errors", "failures"))
    done = typed("-f", WRONG, "-f", str(other), "--bad", "failures=0.002", "--scenario", "only-failures-is-bad")
    assert done.exit_code == Exit.OK, done.output
    assert done.stdout.startswith("cart, only-failures-is-bad: ")
    assert "Degraded" not in done.stdout


def test_a_scenario_is_played_moment_by_moment_and_always_the_same() -> None:
    done = typed("-f", WRONG, "--scenario", "bad-after-30s")
    assert done.exit_code == Exit.OK
    assert "shop, bad-after-30s: the new revision gets bad metrics 30s after going live" in done.stdout
    assert "switching router service to revision next" in done.stdout
    assert typed("-f", WRONG, "--scenario", "bad-after-30s").stdout == done.stdout


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (("--assume", "redy=60s"), "unknown assumption 'redy'; choose from: ready, detect, promote"),
        (("--bad", "erors=1"), "bad value for an unknown metric 'erors'; choose from: errors"),
        (("--good", "errors"), "--good errors: write METRIC=VALUE"),
        (("--good", "errors=1", "--good", "errors=2"), "errors already has a value"),
        (("--good", "errors=1%"), "shop: good value of metric errors: expected a number"),
        (("--scenario", "sunny"), "unknown scenario 'sunny' for this rollout; choose from: good, never-ready"),
    ],
)
def test_what_cannot_be_meant_ends_with_2_and_says_what_can(words: tuple[str, ...], said: str) -> None:
    done = typed("-f", WRONG, *words)
    assert done.exit_code == Exit.BAD_INPUT
    assert said in done.stderr


def test_a_manifest_that_cannot_be_used_ends_with_2() -> None:
    done = typed("-f", str(POLICIES.parents[2] / "manifests" / "bad" / "misspelt-field.yaml"))
    assert done.exit_code == Exit.BAD_INPUT
    assert "did you mean" in done.stderr
