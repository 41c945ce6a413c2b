"""The transcript of a script: each change of the world as a line. It is a trace too, which `check` judges."""

from __future__ import annotations

import re
from datetime import timedelta
from typing import Any, assert_never

from bluegreen.backends.memory import World
from bluegreen.core.actions import Action, Cancel, Ensure, Forget, Measure, Point, Prepare, Retire, RunHook
from bluegreen.core.json_values import brief
from bluegreen.core.record import Degraded, Paused, Phase, Promoting, Record
from bluegreen.core.runs import Measurement, ResultKind
from bluegreen.core.snapshot import Everything, Foreign, Nothing, Shown, Slot
from bluegreen.core.spec import RevisionId
from bluegreen.engine.events import Acted, Acting, Decided, Dropped, Failed, SaveLost
from bluegreen.testing.simulator.engine_process import START
from bluegreen.testing.trace import Trace
from bluegreen.testing.trace.events import TraceEvent
from bluegreen.testing.trace.timeline import format_clock, with_names

_PRINTED_NOTES = ("stalls before", "does ", "comes too late")


class Transcript(Trace):
    """A trace that also prints what changes, in lines of `0:30  words`, from `begin_at` on.

    `builds` are the names of revisions. `stepped` are the engines whose decisions are printed too: nothing else shows
    what they may do. `actions` is the last action that each engine began, `decided` are the engines that have decided
    since their name was last taken out of it.
    """

    def __init__(self, world: World) -> None:
        super().__init__(world)
        self.world = world
        self.builds: dict[RevisionId, str] = {}
        self.stepped: set[str] = set()
        self.actions: dict[str, Action] = {}
        self.decided: set[str] = set()
        self._base_s: float | None = None
        self._lines: list[str] = []
        self._known: dict[str, Any] = {}
        self._failures: dict[str, str] = {}

    def begin_at(self, seconds: float) -> None:
        """Prints changes from this moment of the world's clock on, which is 0:00 in the script."""
        self._base_s = seconds
        self._known = {}
        self._changes()
        self._lines.clear()

    def take(self) -> list[str]:
        """The lines since the last time."""
        self.update()
        lines = self._lines
        self._lines = []
        return lines

    def write(self, words: str) -> None:
        """One line, now."""
        if self._base_s is not None:
            now = format_clock(self.world.time() - self._base_s, 3)
            self._lines.append(f"{now:>4}  {self.translate(words)}")

    def update(self) -> None:
        """Prints what has changed in the world since the last time."""
        if self._base_s is not None:
            for line in self._changes():
                self.write(line)

    def translate(self, words: str) -> str:
        """The words with builds' names in place of revisions, and with times since the script began."""
        words = with_names(words, self.builds).replace("revision v", "v")
        return re.sub(r"\d\d:\d\d:\d\d UTC", lambda found: self._since(found[0]), words)

    def _since(self, shown: str) -> str:
        hours, minutes, seconds = (int(one) for one in shown.removesuffix(" UTC").split(":"))
        at_s = timedelta(hours=hours - START.hour, minutes=minutes, seconds=seconds).total_seconds()
        return format_clock(at_s - (self._base_s or 0.0), 3)

    # Events.

    def _add(self, who: str, event: TraceEvent) -> None:
        super()._add(who, event)
        if isinstance(event, Acting):
            self.actions[who] = event.action
        if isinstance(event, Decided):
            self.decided.add(who)
        if self._base_s is None:
            return
        self._print_event(who, event)
        self.update()

    def _print_event(self, who: str, event: TraceEvent) -> None:
        match event:
            case str() if event.startswith(_PRINTED_NOTES):
                self.write(f"{who} {event}")
            case "is killed":
                self.write(f"{who} dies")
            case str() if event.startswith("starts"):
                self.write(f"{who} {event.removesuffix(', its clock +0 s off')}")
            case Failed(what, error, _, action):
                self._print_failure(who, action_text(action) if action else what, str(error))
            case Acted(action):
                self._failures.pop(f"{who} {self.translate(action_text(action))}", None)
            case Dropped(action, _, why) if "too old" in why:
                self.write(f"{who} drops {action_text(action)}: {why}")
            case SaveLost() if who in self.stepped:
                self.write(f"{who} loses: somebody else saved first")
            case Decided(decision) if who in self.stepped:
                self.write(f"{who} decides {', '.join(map(action_text, decision.actions)) or 'nothing more'}")
            case _:
                pass

    def _print_failure(self, who: str, what: str, error: str) -> None:
        """Once for each error of the same call."""
        what = self.translate(what)
        if self._failures.get(f"{who} {what}") != error:
            self.write(f"{who} fails to {what}: {error or 'no answer in time'}")
        self._failures[f"{who} {what}"] = error

    # The world.

    def _changes(self) -> list[str]:
        record = self.world.record
        world = self.world
        lines = list[str]()
        self._measurements(record, lines)
        self._gates(record, lines)
        if self._new("phase", phase := _phase_text(record.phase if record else None)):
            lines.append(phase)
        for name, layer in world.layers.items():
            for slot, shown in ((f"live traffic of {name}", layer.active), (f"preview of {name}", layer.preview)):
                before = self._known.get(slot)
                if self._new(slot, _slot_text(shown)):
                    lines.append(f"{slot}: {before} -> {_slot_text(shown)}")
        self._replicas(lines)
        self._retained(record, lines)
        return lines

    def _new(self, what: str, value: Any) -> bool:
        before = self._known.get(what)
        self._known[what] = value
        return bool(before != value)

    def _replicas(self, lines: list[str]) -> None:
        world = self.world
        for revision, one in world.revisions.items():
            available = len(world.available(revision))
            if self._new(f"pods {revision}", (one.wanted, available)):
                of = f"{available} of {one.wanted} replicas available" if one.wanted else "no replicas any more"
                lines.append(f"{revision}: {of}")
        for what in [one for one in self._known if one.startswith("pods ")]:
            if what.removeprefix("pods ") not in world.revisions:
                del self._known[what]
                lines.append(f"{what.removeprefix('pods ')} does not exist any more")

    def _retained(self, record: Record | None, lines: list[str]) -> None:
        kept = {f"kept {one.revision}": one for one in record.retained} if record else {}
        for what, one in kept.items():
            known = what in self._known
            if self._new(what, one.since is not None) and one.delay_s is not None:
                if one.since is not None:
                    lines.append(f"{one.revision} is kept for {one.delay_s} s from now on")
                elif known:
                    lines.append(f"{one.revision} is kept, and its time does not count for now")
        for what in [one for one in self._known if one.startswith("kept ") and one not in kept]:
            del self._known[what]

    def _gates(self, record: Record | None, lines: list[str]) -> None:
        if record is None:
            return
        if self._new("attempt", record.attempt) and record.attempt:
            lines.append(f"attempt {record.attempt} begins, of {record.current}")
        for one in record.gates:
            if one.answer and self._new(f"gate {one.gate} {one.attempt}", (one.answer, one.why)):
                lines.append(f"gate {one.gate}: {one.answer}, {one.why}")
        waiver = record.waived()
        if waiver and self._new("waiver", (waiver.attempt, waiver.why)):
            by = f" (asked by {waiver.by})" if waiver.by else ""
            lines.append(f"no gate is asked in this attempt: {waiver.why}{by}")

    def _measurements(self, record: Record | None, lines: list[str]) -> None:
        runs = [one.run for one in record.gates if one.run] if record else []
        for run in runs:
            for metric in run.metrics:
                for one in metric.measurements:
                    key = f"measured {run.attempt} {run.id} {metric.name} {one.number}"
                    if self._new(key, one.phase):
                        lines.append(_measurement_text(metric.name, one))


# Single things in the words of scripts.


def action_text(action: Action) -> str:
    """An action as scripts name it: `point edge at v2`."""
    match action:
        case Point(layer, slot, revision):
            return f"point {'the preview of ' if slot is Slot.PREVIEW else ''}{layer} at {revision}"
        case Ensure(revision):
            return f"ensure {revision}"
        case Retire(revision):
            return f"scale {revision} down"
        case Forget(revision):
            return f"forget {revision}"
        case Prepare(layer):
            return f"prepare {layer}"
        case Measure(key):
            return f"measure {key.metric}"
        case RunHook(key):
            return f"run hook {key.run}"
        case Cancel(key):
            return f"cancel {key.metric or key.run}"
        case _:
            assert_never(action)


def _measurement_text(metric: str, one: Measurement) -> str:
    came = f"{brief(one.value)} is {one.phase}" if one.came is ResultKind.VALUE else one.phase
    return f"measured {metric}: {came}, {one.why}"


def _phase_text(phase: Phase | None) -> str:
    if phase is None:
        return "nothing is recorded"
    why = f" ({phase.reason})" if isinstance(phase, Degraded | Paused | Promoting) and phase.reason else ""
    message = f": {phase.message}" if phase.message else ""
    return f"{type(phase).__name__} {phase.revision or 'nothing yet'}{why}{message}"


def _slot_text(shown: Shown) -> str:
    match shown:
        case Nothing():
            return "nothing"
        case Everything():
            return "everything"
        case Foreign(what):
            return what
        case _:
            return str(shown)
