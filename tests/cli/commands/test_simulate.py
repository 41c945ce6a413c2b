"""`simulate`: a release is played before it is one, the same for the same seed, for people and for programs."""

import json
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from bluegreen.cli.program import program
from bluegreen.core.exit_code import Exit
from bluegreen.testing import invariants
from bluegreen.testing.simulator import Noise, Recorded
from bluegreen.testing.simulator.value_syntax import parse_values
from tests.cli.support import ROOT

MINIMAL = str(ROOT / "examples" / "minimal.yaml")


def typed(*words: str) -> Result:
    """The program in this very process."""
    return CliRunner().invoke(program, ["simulate", *words])


def test_it_prints_a_time_line_and_what_came_of_it() -> None:
    done = typed("-f", str(ROOT / "examples" / "article" / "as-written"), "--scenario", "bad-after-1m", "--seed", "7")
    assert done.exit_code == Exit.OK
    first, *_, end, live, bad = done.stdout.splitlines()
    assert first.split() == ["time", "phase", "live", "traffic", "available", "why"]
    reason = "metric success-rate expected `result[0] >= 0.99`, got 0.985"
    assert end.startswith(f"Result: Degraded: gate postPromotionAnalysis failed: {reason}")
    assert live == "The new revision (next) had live traffic for 1:32; the rollback took 0:00"
    assert bad == "A faulty revision had live traffic for 0:32"


def test_the_same_seed_prints_the_same_bytes() -> None:
    said = {typed("-f", MINIMAL, "--scenario", "random", "--seed", seed).stdout for seed in ("3", "3", "4")}
    assert len(said) == 2


def test_a_program_gets_it_as_data() -> None:
    done = typed("-f", MINIMAL, "--scenario", "never-ready+abort-after-2m", "-o", "json")
    found = json.loads(done.stdout)
    assert (found["rollout"], found["scenario"], found["seed"]) == ("shop", "never-ready+abort-after-2m", 0)
    assert (found["phase"], found["promoted"], found["live_s"], found["violations"]) == ("Degraded", [], 0, [])
    assert {"at", "who", "phase", "live", "replicas", "why"} == found["rows"][0].keys()
    assert any(row["who"] == "a person" and row["at"] == 120 for row in found["rows"])


def test_every_scenario_is_listed_with_what_it_is() -> None:
    done = typed("-f", MINIMAL, "--scenario", "list")
    assert "bad-after-TIME           metrics turn bad after TIME of live traffic" in done.stdout


def test_a_mistyped_scenario_is_a_bad_input() -> None:
    done = typed("-f", MINIMAL, "--scenario", "never-redy")
    assert done.exit_code == Exit.BAD_INPUT
    assert done.stderr == (
        "error: unknown scenario 'never-redy'; did you mean never-ready? (TIME is a duration such as 90s, 2m or 1h)\n"
    )


def test_it_begins_when_it_is_told_to() -> None:
    done = typed("-f", MINIMAL, "--begins", "2026-12-25T00:30+01:00")
    assert done.stdout.splitlines()[1].startswith("Thu 23:30:")
    wrong = typed("-f", MINIMAL, "--begins", "christmas")
    assert wrong.exit_code == Exit.BAD_INPUT
    assert wrong.stderr == (
        "error: --begins: christmas is not a date and time that can be simulated; use a value like 2026-12-24T23:30\n"
    )


def test_of_several_rollouts_one_has_to_be_named(tmp_path: Path) -> None:
    text = Path(MINIMAL).read_text()
    both = tmp_path / "both.yaml"
    both.write_text(text + "---\n" + text.replace("shop", "cart"))
    assert "with --name; choose from: shop, cart" in typed("-f", str(both)).stderr
    assert typed("-f", str(both), "--name", "cart").exit_code == Exit.OK


def test_a_broken_promise_ends_it_with_a_fault_of_the_program(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(invariants, "violations", lambda _: iter(["Invariant 1 is broken"]))
    done = typed("-f", MINIMAL)
    assert (done.exit_code, done.stdout.splitlines()[-1]) == (Exit.INTERNAL, "Invariant 1 is broken")


ARTICLE = str(ROOT / "examples" / "article" / "as-written")


def test_real_values_are_measured_and_shown() -> None:
    done = typed("-f", ARTICLE, "--value", "success-rate=0.995", "--live-value", "success-rate=StepChange(1, 0.9, 20)")
    assert "Measured values of success-rate for next:" in done.stdout
    assert "Result: Degraded" in done.stdout
    assert "got 0.9 " in done.stdout
    assert "A faulty revision" not in done.stdout


def test_the_seed_decides_random_values_and_a_program_gets_them() -> None:
    value = "success-rate=Errors(0.5, 100, unit='success ratio', window_s=60)"
    first, other = (json.loads(typed("-f", ARTICLE, "--value", value, "--seed", n, "-o", "json").stdout) for n in "12")
    assert first["bad_live_s"] is None
    assert first["measured"][0].keys() == {"at", "revision", "metric", "value"}
    values = [
        [entry["value"] for entry in run["measured"] if entry["metric"] == "success-rate"] for run in (first, other)
    ]
    assert values[0] != values[1]
    assert values[0][0] == pytest.approx([0.5], abs=0.05)


def test_values_are_read_from_a_csv_file(tmp_path: Path) -> None:
    path = tmp_path / "success rate.csv"
    path.write_text("timestamp,value\n1767225600,0.42\n1767225660,0.42\n")
    assert "got 0.42 " in typed("-f", ARTICLE, "--value", f"success-rate={path}").stdout


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ("0.05", "METRIC=VALUE"),
        ("errors=0.05", "unknown metric 'errors'; the rollout has: "),
        ("success-rate=5%", "use a number such as 0.05"),
        ("success-rate=print(1)", "cannot read"),
        ("success-rate=Noise(1)", "deviation"),
        ("success-rate=Errors(0.05, 3)", "success ratio"),
        ("success-rate=missing.csv", "missing.csv"),
    ],
)
def test_an_invalid_value_is_a_bad_input(value: str, message: str) -> None:
    done = typed("-f", ARTICLE, "--value", value)
    assert done.exit_code == Exit.BAD_INPUT
    assert message in done.stderr


def test_values_are_written_as_in_python() -> None:
    text = "load={p99: Noise(-2, 1, at_least=-9), 'a b': [true, 'ok'], data.n: Recorded([(0, 1)])}"
    fields = {"p99": Noise(-2, 1, -9), "a b": [True, "ok"], "data.n": Recorded([(0, 1)])}
    assert parse_values([text]) == {"load": fields}
    with pytest.raises(ValueError, match="given twice"):
        parse_values(["a=1", "a=2"])
