"""The `after` gate, which holds a promotion until another rollout can no longer return to its old revision by itself.

It is not enough that the other rollout has been promoted: while its old revision runs, a failure rolls it back. Once
that revision is gone, only an operator can bring it back, so a late observation does no harm.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from typing import ClassVar, Final

from attrs import frozen

from bluegreen.core.gate_names import AFTER_GATE_PREFIX
from bluegreen.core.gates import Answer, CannotSay, OnDeadline, Release, Stage, Yes
from bluegreen.core.record import Degraded, Healthy, Paused, Promoting, Record, UnmetNeed, is_frozen
from bluegreen.core.snapshot import DependencyState, RevisionState, Snapshot, Unobserved, WorkloadsState
from bluegreen.core.spec import Dependency, RevisionId, Rollout
from bluegreen.core.spec.dependencies import VERSION_LABEL, is_at_least

RELEASE_S: Final = 86400.0
"""The time that a dependency's release is given. It has deadlines of its own, so this only has to be long."""


def gate_name(name: str, namespace: str, own_namespace: str) -> str:
    """Return the name of the gate that waits for a rollout: `after/NAME`, or `after/NAMESPACE/NAME`."""
    return AFTER_GATE_PREFIX + (name if namespace in ("", own_namespace) else f"{namespace}/{name}")


def dependency_state(name: str, namespace: str, record: Record | None, workloads: WorkloadsState) -> DependencyState:
    """Return the state of a rollout that another one waits for. Load its record before you observe its workloads."""
    if record is None or record.stable is None:
        return DependencyState(name, namespace, "has not completed a release yet", waits_at=_paused_gate(record))
    live = [state for state in workloads.revisions if state.id in live_revisions(record)]
    oldest = min(live, key=lambda state: state.ordinal, default=None)
    if oldest is None:
        return DependencyState(name, namespace, f"has lost its stable revision {record.stable}")
    newer = frozenset(state.id for state in workloads.revisions if state.ordinal > oldest.ordinal)
    obstacle = _obstacle(record, workloads, oldest)
    version = version_of(oldest.template)
    return DependencyState(name, namespace, obstacle, oldest.id, version, newer, _paused_gate(record))


def live_revisions(record: Record) -> list[RevisionId]:
    """Return the stable revision, and the current one if it may have live traffic too."""
    phase = record.phase
    keeps_traffic = is_frozen(record) or (isinstance(phase, Degraded) and record.stable is None)
    is_live = isinstance(phase, Promoting) or keeps_traffic
    return list(dict.fromkeys(filter(None, (record.stable, record.current if is_live else None))))


def _paused_gate(record: Record | None) -> str:
    return record.phase.gate if record and isinstance(record.phase, Paused) else ""


def _obstacle(record: Record, workloads: WorkloadsState, stable: RevisionState) -> str:
    if isinstance(record.phase, Degraded):
        return f"is Degraded ({record.phase.reason})"
    if not isinstance(record.phase, Healthy) or workloads.template != record.stable:
        return "has a release in progress"
    if old := workloads.running_besides(stable.id) | set(filter(None, [record.previous])):
        return f"still has its old revision {', '.join(sorted(old))}"
    if stable.replicas and not stable.available:
        return "has no available replicas"
    return "is down" if record.findings.outage else ""  # for example, it lacks its Service's port


def clears_in_s(record: Record, workloads: WorkloadsState) -> float | None:
    """Return `DependencyState.clears_in_s` for a rollout that a process or the controller runs."""
    phase = record.phase
    if workloads.template != record.current or record.request:  # the next attempt is about to start
        return 0.0
    if isinstance(phase, Degraded) or (isinstance(phase, Paused | Promoting) and phase.reason and not phase.until):
        return None
    if not isinstance(phase, Healthy):
        return RELEASE_S
    delays_s = [old.delay_s for old in record.retained]
    return None if None in delays_s else max(filter(None, delays_s), default=0.0)


def version_of(template: Mapping[str, object] | None) -> str:
    """Return the version label of a pod template, or an empty string."""
    value: object = template
    for key in ("metadata", "labels", VERSION_LABEL):
        value = value.get(key) if isinstance(value, Mapping) else None
    return value if isinstance(value, str) else ""


@frozen
class Clearing(CannotSay):
    """The answer while an obstacle is being removed without an operator. That should take at most `in_s` seconds."""

    in_s: float = 0.0


@frozen
class DependencyGate:
    """A gate that passes while a dependency has only its stable revision, and that has at least the needed version.

    `state` is None if the backend cannot read other rollouts. A non-empty `exemption` is the reason why the attempt
    need not wait. The gate never fails, and an operator's approval passes it.
    """

    name: str
    dependency: Dependency
    state: DependencyState | Unobserved | None = None
    exemption: str = ""

    stage: ClassVar[Stage] = Stage.PRE_PROMOTION
    must_hold: ClassVar[bool] = True
    deadline_seconds: ClassVar[int | None] = None
    on_deadline: ClassVar[OnDeadline] = OnDeadline.HOLD

    @property
    def subject(self) -> str:
        """The dependency's name, with its namespace if that is another one."""
        return self.name.removeprefix(AFTER_GATE_PREFIX)

    def answer(self, release: Release, now: datetime) -> Answer:
        """Pass if the dependency is ready. Otherwise say what it lacks."""
        state = self.state
        if self.exemption:
            return Yes(self.exemption)
        if not isinstance(state, DependencyState):
            cause = state.error if state else "the backend cannot read other rollouts"
            reason = f"waiting for {self.subject}, which cannot be read: {cause}"
            return Clearing(reason) if state and not state.permanent else CannotSay(reason)
        if state.waits_at == gate_name(release.rollout.name, release.rollout.namespace, state.namespace):
            remedy = f"remove one of the two after entries, or use approve --gate {self.name}"
            return CannotSay(f"waiting for {self.subject}, which is waiting for this rollout; {remedy}")
        if obstacle := state.obstacle or self._version_obstacle(state):
            paused = f" and is paused at gate {state.waits_at}" if state.waits_at else ""
            reason = f"waiting for {self.subject}, which {obstacle}{paused}"
            return CannotSay(reason) if state.clears_in_s is None else Clearing(reason, in_s=state.clears_in_s)
        return Yes(f"{self.subject} runs only {_described(state)}")

    def _version_obstacle(self, state: DependencyState) -> str:
        needed = self.dependency.version
        is_enough = is_at_least(state.version, needed) if needed else True
        if is_enough is None:
            found = f"{state.version!r} as its" if state.version else "no"
            return f"has {found} pod label {VERSION_LABEL}, so it cannot be compared with version {needed}"
        return "" if is_enough else f"runs version {state.version}, but {needed} or later is needed"


def dependency_gates(rollout: Rollout, snapshot: Snapshot | None = None, exemption: str = "") -> list[DependencyGate]:
    """Return a gate for each entry of the policy's `after`, with its input from `snapshot`."""
    seen = snapshot.dependencies if snapshot else None
    states = {(state.name, state.namespace): state for state in seen} if isinstance(seen, tuple) else {}
    failure = seen if isinstance(seen, Unobserved) else None
    gates = list[DependencyGate]()
    for dependency in rollout.policy.after:
        key = (dependency.name, dependency.namespace or rollout.namespace)
        state = states.get(key, failure)
        gates.append(DependencyGate(gate_name(*key, rollout.namespace), dependency, state, exemption))
    return gates


def older_dependencies(rollout: Rollout, record: Record, snapshot: Snapshot) -> dict[UnmetNeed, str]:
    """Return each dependency that is missing, or older than a live revision of the rollout needs, with a warning.

    A revision needs the `version` that was declared when it was promoted. Without one, it needs the revision that the
    dependency served at that time.
    """
    warnings = dict[UnmetNeed, str]()
    needs = {(need.revision, need.gate): need for need in record.needs if need.served or need.version}
    for gate in dependency_gates(rollout, snapshot) if needs else ():
        state = gate.state
        for live in live_revisions(record):
            need = needs.get((live, gate.name))
            if need is None or not isinstance(state, DependencyState):
                continue
            if state.is_missing:
                warnings[UnmetNeed(live, gate.name)] = (
                    f"revision {live} depends on {gate.subject}, which does not exist"
                )
            elif is_older(state, need.served, need.version):
                needed = f"version {need.version} or later" if need.version else f"revision {need.served}"
                found = f"{gate.subject} serves {_described(state)}"
                warning = f"revision {live} runs against an older {gate.subject}: it needs {needed}, but {found}"
                warnings[UnmetNeed(live, gate.name, state.revision)] = warning
    return warnings


def is_older(state: DependencyState, revision: str, version: str) -> bool:
    """Return True if a dependency serves less than `version`, or if that cannot be compared, less than `revision`."""
    is_enough = is_at_least(state.version, version)
    return revision in state.newer if is_enough is None else not is_enough


def _described(state: DependencyState) -> str:
    return f"revision {state.revision}" + (f" (version {state.version})" if state.version else "")
