"""What `get` and `run` show of a rollout: its record and one snapshot, joined.

Of a pod template only the images are shown: environment and arguments may hold secrets.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime, timedelta

import attrs
from attrs import field, frozen

from bluegreen.core import stored_text
from bluegreen.core.record import (
    Healthy,
    Paused,
    Progressing,
    Promoting,
    Record,
)
from bluegreen.core.snapshot import (
    LayerSeen,
    Nothing,
    Observed,
    RevisionState,
    Shown,
    Snapshot,
    Unobserved,
    WorkloadsState,
)
from bluegreen.core.spec import JSON, PolicyValue, RevisionId, Rollout, policy_values
from bluegreen.views.analysis import GateView, gates_in, plain


@frozen
class LayerView:
    """One traffic layer. `active` and `preview` are a revision's ID or words; `error`: it could not be observed.

    `in_flight` are the revisions that requests are in flight to beside the active one; None: it cannot tell.
    """

    name: str
    active: str = ""
    preview: str | None = None
    converged: bool = False
    probed: bool = False
    drained: bool = True
    note: str = ""
    error: str = ""
    in_flight: tuple[str, ...] | None = None

    def busy(self, revision: str) -> bool:
        """Somebody may be connected to this revision, which has no live traffic here any more."""
        return not self.drained and (self.in_flight is None or revision in self.in_flight)


@frozen
class RevisionView:
    """One revision. `roles` are of `stable`, `current`, `previous`; `live_on` names the layers that send it traffic.

    `retires_at` is when a retained revision is scaled down at the earliest; None if not retained, or as long as its
    delay has not begun. `delay_s` is that delay; None: it is retained for good, or not at all.
    """

    id: str
    ordinal: int
    images: tuple[str, ...]
    replicas: int
    available: int
    ready: int
    roles: tuple[str, ...]
    live_on: tuple[str, ...]
    preview_on: tuple[str, ...]
    retained: bool
    retires_at: datetime | None
    addresses: tuple[str, ...]
    reasons: tuple[str, ...]
    delay_s: int | None = None


@frozen
class RolloutView:
    """One rollout at one moment. `until` is when the phase ends by itself at the latest, if that is known.

    `gate` is the one that the release waits for; `gates` are all of this attempt's so far. `declared` differs from
    `current` until its release has begun. `waived` is why this attempt asks no gate and runs no hook. `driver`: a
    process of this machine by its number, any other by its name. `policy` has its values by their names.
    """

    name: str
    namespace: str
    at: datetime
    driver: int | str | None
    phase: str
    reason: str
    gate: str
    message: str
    since: datetime | None
    until: datetime | None
    attempt: int
    declared: str | None
    current: str | None
    stable: str | None
    previous: str | None
    paused: bool
    wanted: int
    layers: tuple[LayerView, ...]
    revisions: tuple[RevisionView, ...]
    workloads_error: str
    troubles: tuple[str, ...]
    gates: tuple[GateView, ...] = ()
    waived: str = ""
    policy: Mapping[str, PolicyValue] = field(factory=dict[str, PolicyValue])

    def describe(self, revision: str) -> str:
        """A revision's ID as `revision 2 (3f2a91c0de)`; what is no revision, as it is."""
        found = next((one for one in self.revisions if one.id == revision), None)
        return f"revision {found.ordinal} ({found.id})" if found else revision

    def data(self) -> dict[str, JSON]:
        """The view as JSON values; times are ISO 8601."""
        own = attrs.filters.exclude(attrs.fields(RolloutView).gates)
        data: dict[str, JSON] = attrs.asdict(self, filter=own, value_serializer=plain)
        return {**data, "gates": [one.data() for one in self.gates]}

    @property
    def waits_for_a_person(self) -> bool:
        """Whether only a person can continue it: at a pause without a time, or at a gate after all traffic has moved.

        Such a gate may also be waiting for work of its own, which a view does not show.
        """
        waits = self.phase == Paused.__name__ or (self.phase == Promoting.__name__ and bool(self.reason))
        return waits and self.until is None


def view_of(
    rollout: Rollout, record: Record | None, snapshot: Snapshot, now: datetime, driver: int | str | None
) -> RolloutView:
    """The view of a rollout. `record` None: nothing is recorded yet."""
    phase = record.phase if record else None
    workloads = snapshot.workloads
    state = workloads.value if isinstance(workloads, Observed) else None
    name, message = _phase_as_seen(rollout, record, snapshot)
    layers = tuple(_layer(one) for one in snapshot.layers)
    return RolloutView(
        name=rollout.name,
        namespace=rollout.namespace,
        at=now,
        driver=driver,
        phase=name,
        reason=str(getattr(phase, "reason", None) or ""),
        gate=phase.gate if isinstance(phase, Paused | Promoting) else "",
        message=message,
        since=phase.since if phase else None,
        until=_until(rollout, record),
        attempt=record.attempt if record else 0,
        declared=state.template if state else None,
        current=record.current if record else None,
        stable=record.stable if record else None,
        previous=record.previous if record else None,
        paused=rollout.paused,
        wanted=rollout.replicas,
        layers=layers,
        revisions=_revisions(state, record, layers),
        workloads_error=workloads.error if isinstance(workloads, Unobserved) else "",
        troubles=tuple(f"{one.what}: {one.error}" for one in snapshot.troubles),
        gates=gates_in(record),
        waived=waiver.why if record and (waiver := record.waived()) else "",
        policy=policy_values(rollout),
    )


def _phase_as_seen(rollout: Rollout, record: Record | None, snapshot: Snapshot) -> tuple[str, str]:
    """The phase's name and message. What is recorded as Healthy is shown so only if it is seen to be."""
    if record is None:
        return "Unknown", "nothing is recorded yet"
    phase = record.phase
    lacks = lacking(rollout, record, snapshot)
    said = "" if stored_text.NOTHING_AVAILABLE in phase.message else lacks
    message = "; ".join(filter(None, (phase.message, said)))
    if waits_for_replicas(rollout, record):
        return Healthy.__name__, message
    if not isinstance(phase, Healthy):
        return type(phase).__name__, message
    parts = (snapshot.workloads, *(layer.seen for layer in snapshot.layers))
    errors = [one.error for one in parts if isinstance(one, Unobserved)]
    if lacks:
        return Progressing.__name__, message
    return ("Unknown", message or f"cannot be looked at: {errors[0]}") if errors else (Healthy.__name__, message)


def images_of(template: Mapping[str, JSON] | None) -> tuple[str, ...]:
    """The images of a pod template."""
    containers = (template or {}).get("spec", {}).get("containers", ())
    return tuple(str(one.get("image", "")) for one in containers if one.get("image"))


def _until(rollout: Rollout, record: Record | None) -> datetime | None:
    match record.phase if record else None:
        case Paused(until=until) | Promoting(until=until):
            return until
        case Progressing(progressed_at=datetime() as at):
            return at + timedelta(seconds=rollout.progress_deadline_seconds)
        case _:
            return None


def _layer(layer: LayerSeen) -> LayerView:
    if isinstance(layer.seen, Unobserved):
        return LayerView(layer.name, error=layer.seen.error)
    state = layer.seen.value
    return LayerView(
        layer.name,
        _target_text(state.active),
        _target_text(state.preview) if state.preview is not None else None,
        state.converged,
        state.probed,
        state.drained,
        state.note,
        in_flight=tuple(sorted(state.in_flight)) if state.in_flight is not None else None,
    )


def _target_text(shown: Shown) -> str:
    if isinstance(shown, str):
        return shown
    if isinstance(shown, Nothing):
        return "nothing"
    return f"something foreign: {what}" if (what := getattr(shown, "what", "")) else "every revision at once"


def _revisions(
    state: WorkloadsState | None, record: Record | None, layers: tuple[LayerView, ...]
) -> tuple[RevisionView, ...]:
    known = sorted(state.revisions, key=lambda one: one.ordinal, reverse=True) if state else []
    return tuple(_revision(one, record, layers) for one in known)


def _revision(state: RevisionState, record: Record | None, layers: tuple[LayerView, ...]) -> RevisionView:
    named = (("stable", record.stable), ("current", record.current), ("previous", record.previous)) if record else ()
    retained = next((one for one in record.retained if one.revision == state.id), None) if record else None
    retires_at = None
    if retained is not None and retained.since is not None and retained.delay_s is not None:
        retires_at = retained.since + timedelta(seconds=retained.delay_s)
    return RevisionView(
        id=state.id,
        ordinal=state.ordinal,
        images=images_of(state.template),
        replicas=state.replicas,
        available=state.available,
        ready=state.ready,
        roles=tuple(role for role, revision in named if revision == state.id),
        live_on=tuple(one.name for one in layers if one.active == state.id),
        preview_on=tuple(one.name for one in layers if one.preview == state.id),
        retained=retained is not None,
        retires_at=retires_at,
        addresses=state.addresses,
        reasons=state.reasons,
        delay_s=retained.delay_s if retained else None,
    )


def summary(view: RolloutView) -> str:
    """The rollout in one line."""
    live = ", ".join(view.describe(one) for one in sorted({one.active for one in view.layers if not one.error}))
    why = f" ({view.reason})" if view.reason else ""
    message = f": {view.message}" if view.message else ""
    return f"{view.name}: {view.phase}{why}; live traffic on {live or 'nothing seen'}{message}"


def lacking(rollout: Rollout, record: Record | None, snapshot: Snapshot) -> str:
    """What live traffic lacks, as seen: a live revision with fewer replicas available than are wanted. Else empty.

    Of a layer that cannot be looked at, the stable revision counts as the live one.
    """
    if not isinstance(snapshot.workloads, Observed):
        return ""
    state = snapshot.workloads.value
    stable = record.stable if record else None
    seen = {one.seen.value.active for one in snapshot.layers if isinstance(one.seen, Observed)}
    blind = any(not isinstance(one.seen, Observed) for one in snapshot.layers)
    available = {one.id: one.available for one in state.revisions}
    return "; ".join(
        f"{name_of(state, one)} {'has live traffic, and' if one in seen else 'should have live traffic, and has'} "
        f"{available.get(one, 0)} of {rollout.replicas} replicas available"
        for one in sorted({one for one in (seen | {stable} if blind else seen) if isinstance(one, str)})
        if available.get(one, 0) < rollout.replicas
    )


def name_of(state: WorkloadsState, revision: RevisionId) -> str:
    """A revision in words: `revision 2 (3f2a91c0de)`."""
    found = next((one for one in state.revisions if one.id == revision), None)
    return f"revision {found.ordinal} ({found.id})" if found else f"revision {revision}"


def waits_for_replicas(rollout: Rollout, record: Record) -> bool:
    """None are wanted: the release goes on once some are, and there is nothing to wait for until then."""
    return rollout.replicas == 0 and isinstance(record.phase, Progressing) and record.current is not None
