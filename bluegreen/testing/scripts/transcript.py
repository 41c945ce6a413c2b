"""Produces the output of a rollout test script: one line for each change of phase, traffic, replicas or gates.

Users store this output in their script files as the expected result. Rewording the fixed text in this module therefore
breaks their tests.
"""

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
from bluegreen.testing.simulator.engine_process import KILLED_NOTE, START
from bluegreen.testing.trace import Trace
from bluegreen.testing.trace.events import TraceEvent
from bluegreen.testing.trace.timeline import format_clock, with_names

_PRINTED_NOTES = ("stalls before", "does ", "comes too late")
"""Trace notes that start with one of these prefixes, such as "stalls before", appear in the script's output.

`CallScheduler` and `FaultProxy` write these notes.
"""


class Transcript(Trace):
    """An event log that also produces a test script's output, one timestamped line per change to the rollout.

    Output starts when `begin_at` is called.

    - `builds`: the display name of each revision, such as `v2`.
    - `stepped`: the engines that the script runs one backend call at a time. Their decisions are printed too, so that
      the script's author can see which actions are waiting.
    - `actions`: the last action that each engine started.
    - `decided`: the engines that have made a new decision. An engine is removed from this set when the script tells it
      to save, or restarts it.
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
        self._last_values: dict[str, Any] = {}
        self._failures: dict[str, str] = {}

    def begin_at(self, seconds: float) -> None:
        """Start producing output. Timestamps are shown relative to the simulated time `seconds`, which becomes 0:00."""
        self._base_s = seconds
        self._last_values = {}
        self._changes()
        self._lines.clear()

    def take(self) -> list[str]:
        """Return the lines printed since the last call, and clear them."""
        self.update()
        lines = self._lines
        self._lines = []
        return lines

    def write(self, text: str) -> None:
        """Add `text` to the test script's output as one line, prefixed with the simulated time."""
        if self._base_s is not None:
            now = format_clock(self.world.time() - self._base_s, 3)
            self._lines.append(f"{now:>4}  {self.translate(text)}")

    def update(self) -> None:
        """Print a line for each change of phase, traffic, replicas, gates or measurements since the last call."""
        if self._base_s is not None:
            for line in self._changes():
                self.write(line)

    def translate(self, text: str) -> str:
        """Make `text` readable in script output: show revisions by names such as `v2`, and times as elapsed time."""
        text = with_names(text, self.builds).replace("revision v", "v")
        return re.sub(r"\d\d:\d\d:\d\d UTC", lambda match: self._script_time(match[0]), text)

    def _script_time(self, utc_time: str) -> str:
        hours, minutes, seconds = (int(part) for part in utc_time.removesuffix(" UTC").split(":"))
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
            case str() if event == KILLED_NOTE:
                self.write(f"{who} dies")
            case str() if event.startswith("starts"):
                self.write(f"{who} {event.removesuffix(', its clock +0 s off')}")
            case Failed(operation, error, _, action):
                self._print_failure(who, action_text(action) if action else operation, str(error))
            case Acted(action):
                self._failures.pop(f"{who} {self.translate(action_text(action))}", None)
            case Dropped(action, _, reason) if "too old" in reason:
                self.write(f"{who} drops {action_text(action)}: {reason}")
            case SaveLost() if who in self.stepped:
                self.write(f"{who} loses: somebody else saved first")
            case Decided(decision) if who in self.stepped:
                self.write(f"{who} decides {', '.join(map(action_text, decision.actions)) or 'nothing more'}")
            case _:
                pass

    def _print_failure(self, who: str, operation: str, error: str) -> None:
        """Print a failed call, unless the same call last failed with the same error."""
        operation = self.translate(operation)
        if self._failures.get(f"{who} {operation}") != error:
            self.write(f"{who} fails to {operation}: {error or 'no answer in time'}")
        self._failures[f"{who} {operation}"] = error

    # Changes in the world.

    def _changes(self) -> list[str]:
        record = self.world.record
        world = self.world
        lines = list[str]()
        self._add_measurement_lines(record, lines)
        self._add_gate_lines(record, lines)
        if self._changed("phase", phase := _phase_text(record.phase if record else None)):
            lines.append(phase)
        for name, layer in world.layers.items():
            for slot, target in ((f"live traffic of {name}", layer.active), (f"preview of {name}", layer.preview)):
                before = self._last_values.get(slot)
                if self._changed(slot, _slot_text(target)):
                    lines.append(f"{slot}: {before} -> {_slot_text(target)}")
        self._add_replica_lines(lines)
        self._add_retention_lines(record, lines)
        return lines

    def _changed(self, key: str, value: Any) -> bool:
        before = self._last_values.get(key)
        self._last_values[key] = value
        return bool(before != value)

    def _add_replica_lines(self, lines: list[str]) -> None:
        world = self.world
        for revision, state in world.revisions.items():
            available = len(world.available(revision))
            if self._changed(f"pods {revision}", (state.wanted, available)):
                counts = f"{available} of {state.wanted} replicas available" if state.wanted else "no replicas any more"
                lines.append(f"{revision}: {counts}")
        for key in [name for name in self._last_values if name.startswith("pods ")]:
            if key.removeprefix("pods ") not in world.revisions:
                del self._last_values[key]
                lines.append(f"{key.removeprefix('pods ')} does not exist any more")

    def _add_retention_lines(self, record: Record | None, lines: list[str]) -> None:
        kept = {f"kept {retained.revision}": retained for retained in record.retained} if record else {}
        for key, retained in kept.items():
            known = key in self._last_values
            if self._changed(key, retained.since is not None) and retained.delay_s is not None:
                if retained.since is not None:
                    lines.append(f"{retained.revision} is kept for {retained.delay_s} s from now on")
                elif known:
                    lines.append(f"{retained.revision} is kept, and its time does not count for now")
        for key in [name for name in self._last_values if name.startswith("kept ") and name not in kept]:
            del self._last_values[key]

    def _add_gate_lines(self, record: Record | None, lines: list[str]) -> None:
        if record is None:
            return
        if self._changed("attempt", record.attempt) and record.attempt:
            lines.append(f"attempt {record.attempt} begins, of {record.current}")
        for memory in record.gates:
            if memory.answer and self._changed(f"gate {memory.gate} {memory.attempt}", (memory.answer, memory.why)):
                lines.append(f"gate {memory.gate}: {memory.answer}, {memory.why}")
        waiver = record.waived()
        if waiver and self._changed("waiver", (waiver.attempt, waiver.why)):
            by = f" (asked by {waiver.by})" if waiver.by else ""
            lines.append(f"no gate is asked in this attempt: {waiver.why}{by}")

    def _add_measurement_lines(self, record: Record | None, lines: list[str]) -> None:
        runs = [memory.run for memory in record.gates if memory.run] if record else []
        for run in runs:
            for metric in run.metrics:
                for measurement in metric.measurements:
                    key = f"measured {run.attempt} {run.id} {metric.name} {measurement.number}"
                    if self._changed(key, measurement.phase):
                        lines.append(_measurement_text(metric.name, measurement))


# Formatting single values.


def action_text(action: Action) -> str:
    """Return the text that test scripts use for an engine action.

    For example, `point edge at v2` means switching live traffic on the router `edge` to the revision `v2`.
    """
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


def _measurement_text(metric: str, measurement: Measurement) -> str:
    result = (
        f"{brief(measurement.value)} is {measurement.phase}"
        if measurement.came is ResultKind.VALUE
        else measurement.phase
    )
    return f"measured {metric}: {result}, {measurement.why}"


def _phase_text(phase: Phase | None) -> str:
    if phase is None:
        return "nothing is recorded"
    reason = f" ({phase.reason})" if isinstance(phase, Degraded | Paused | Promoting) and phase.reason else ""
    message = f": {phase.message}" if phase.message else ""
    return f"{type(phase).__name__} {phase.revision or 'nothing yet'}{reason}{message}"


def _slot_text(target: Shown) -> str:
    match target:
        case Nothing():
            return "nothing"
        case Everything():
            return "everything"
        case Foreign(description):
            return description
        case _:
            return str(target)
