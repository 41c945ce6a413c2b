"""Gates that are installed as plugins, and named in a manifest."""

from datetime import UTC, datetime
from importlib.metadata import EntryPoint
from pathlib import Path

import pytest
from attrs import evolve, frozen

from bluegreen import codec
from bluegreen.core.gates import CannotSay, OnDeadline, Stage, Yes
from bluegreen.core.python_gates import MissingGate, with_code_of
from bluegreen.manifests import ManifestError, read_text
from bluegreen.plugins import GATES

MINIMAL = (Path(__file__).parent.parent / "examples" / "minimal.yaml").read_text()


@frozen
class OfficeHours:
    """Open from one hour to another."""

    name: str
    first: int
    last: int
    stage: Stage = Stage.PRE_PROMOTION
    deadline_seconds: int | None = None
    on_deadline: OnDeadline = OnDeadline.HOLD

    def answer(self, _release, now):
        return Yes("it is open") if self.first <= now.hour < self.last else CannotSay("it is closed")


def make(name, options):
    """What the entry point names."""
    return OfficeHours(name, int(options["from"]), int(options["to"]))


@pytest.fixture
def installed(monkeypatch):
    """The plugin is installed."""
    known = [EntryPoint("officeHours", "tests.test_gate_plugins:make", GATES)]

    def entry_points(*, group, name=None):
        return [one for one in known if one.group == group and name in (None, one.name)]

    monkeypatch.setattr("bluegreen.plugins.entry_points", entry_points)
    return known


def manifest(gates):
    """The smallest example, which ends with its policy, and a gate."""
    return f"{MINIMAL}  gates:\n  - {gates}\n"


def test_a_gate_of_a_plugin_is_asked_and_outlives_the_process(installed):
    rollout = read_text(manifest("{name: office, officeHours: {from: 9, to: 17}}")).rollouts[0]
    assert rollout.gates == (OfficeHours("office", 9, 17),)
    assert rollout.gates[0].answer(None, datetime(2030, 1, 1, 23, tzinfo=UTC)) == CannotSay("it is closed")
    stored = codec.dump_rollout(rollout)
    assert codec.load_rollout(stored) == rollout
    earlier = evolve(rollout, gates=(OfficeHours("office", 0, 24),))
    assert with_code_of(earlier, codec.load_rollout(stored, earlier.gates)) == rollout  # the stored options count
    installed.clear()
    assert codec.load_rollout(stored).gates == (MissingGate("office"),)


@pytest.mark.parametrize(
    ("gates", "message"),
    [
        ("officeHours: {from: 9}", "'to' is missing"),
        ("officeHours: {from: nine, to: 17}", "invalid literal for int"),
        ("hours: {from: 9}", "no gate plugin named hours"),
        ("{officeHours: {}, others: {}}", "expected exactly one gate plugin, found officeHours, others"),
    ],
)
def test_what_is_wrong_with_a_gate_is_said_at_its_place(installed, gates, message):
    with pytest.raises(ManifestError, match=message) as wrong:
        read_text(manifest(gates))
    assert "spec.gates[0]" in str(wrong.value)
