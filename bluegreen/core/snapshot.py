"""The snapshot: what was observed of the world in one look.

"Could not look" (`Unobserved`) is never "nothing there". Whatever is not here cannot be reasoned about; whatever can be
seen here is not stored in the record.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from enum import StrEnum
from typing import TYPE_CHECKING, Final, Generic, TypeAlias, TypeVar

from attrs import field, frozen

from bluegreen import deprecated_names
from bluegreen.core.spec import JSON, RevisionId

T = TypeVar("T")


class Slot(StrEnum):
    """A layer's two pointers: `active` carries live traffic, `preview` carries tests."""

    ACTIVE = "active"
    PREVIEW = "preview"


@frozen
class Nothing:
    """A slot that points nowhere."""


@frozen
class Everything:
    """A slot that selects all revisions at once (a selector that has no hash)."""


@frozen
class Foreign:
    """A slot that points at something that is no revision of this rollout; `what` names it."""

    what: str


NOTHING = Nothing()
EVERYTHING = Everything()

Shown: TypeAlias = RevisionId | Nothing | Everything | Foreign
"""What a slot shows. A revision is its plain identifier."""


@frozen
class Target:
    """A revision as a layer reaches it. `addresses` are `host:port`, of the replicas that are available now, sorted."""

    revision: RevisionId
    addresses: tuple[str, ...] = ()


@frozen
class RouterState:
    """One look at a traffic layer.

    `version` is the token that a write of the active slot must carry; it never repeats, and every accepted write of the
    object changes it. A preview slot that lives in an object of its own has its token in `preview_version`.
    `preview` is None where the layer has no such slot. `converged`: the layer itself says that the active slot's
    value is in force; with `probed`, fresh connections were seen to be answered by it too. `prepared` is None where a
    layer needs no preparing. `drained`: no request is known to be in flight to another revision than the active one;
    `in_flight` names those to which there are some, where the layer can tell them apart. `note` is for people: why it
    has not converged, for instance.

    `preview_followed`: whether what the preview slot shows is known to be in force there; None when only time tells.
    `settle_s`: so long after it says that it has converged the layer may go on as before; None: the policy's
    `settleSeconds`.
    """

    active: Shown
    version: str
    preview: Shown | None = None
    preview_version: str | None = None
    converged: bool = True
    probed: bool = False
    prepared: frozenset[Target] | None = None
    drained: bool = True
    note: str = ""
    in_flight: frozenset[RevisionId] | None = None
    preview_followed: bool | None = None
    settle_s: float | None = None

    def token(self, slot: Slot) -> str:
        """The version that a write of this slot must carry."""
        return self.preview_version if slot is Slot.PREVIEW and self.preview_version is not None else self.version

    def busy(self, revision: RevisionId) -> bool:
        """Requests may be in flight to this revision, which is not the active one."""
        return not self.drained and (self.in_flight is None or revision in self.in_flight)


@frozen
class RevisionState:
    """One look at a revision's replicas.

    `ordinal` orders revisions by birth and never changes. `replicas` is what the world has been asked for,
    `available` how many count as available (ready for minReadySeconds), `version` the token that a scale-down must
    carry. `template` is the pod template that made it, `reasons` say in words why replicas are not ready.
    `cannot_start` is not empty once its replicas have ended so often, and never been ready, that more tries are
    pointless: why, with the last that they printed.
    """

    id: RevisionId
    ordinal: int
    replicas: int
    available: int
    version: str
    ready: int = 0
    addresses: tuple[str, ...] = ()
    template: Mapping[str, JSON] | None = None
    reasons: tuple[str, ...] = ()
    cannot_start: str = ""


@frozen
class WorkloadsState:
    """One look at all revisions. `template` is the revision that the declared template makes, existing or not."""

    template: RevisionId
    revisions: tuple[RevisionState, ...] = ()


@frozen
class Observed(Generic[T]):
    """A part of the world that was seen. `live` is False when it came from a cache and may be out of date.

    `started_at` is when the read began: what it shows was true at some moment since then.
    """

    value: T
    started_at: datetime
    live: bool = True


@frozen
class Unobserved:
    """A part of the world that could not be looked at since `since`; `error` says why, in words for a person.

    `unexpected`: no adapter should raise that, so it is most likely a mistake in the adapter's code.
    """

    since: datetime
    error: str
    permanent: bool = False
    unexpected: bool = False


@frozen
class LayerSeen:
    """A layer's name, and what was seen of it."""

    name: str
    seen: Observed[RouterState] | Unobserved


@frozen
class Key:
    """The name of one piece of work that a gate asked for. Asking again for the same key asks for the same work.

    `run` is the gate's name, with `.1`, `.2` and so on where the gate begins anew.
    """

    revision: RevisionId
    attempt: int
    run: str
    metric: str = ""
    number: int = 0


@frozen
class Outcome:
    """What became of a measurement or a hook.

    Exactly one of these holds: `value` is its result; `no_data` is True, and `value` is what nothing looks like there;
    `error` is not empty. `retry` says whether an error may go away by itself. `value` and `labels` (what its series
    are called, where they have names) are as `json_values.encoded` made them. Kept in the snapshot until a saved record
    acknowledges it.
    """

    key: Key
    started_at: datetime
    finished_at: datetime
    value: JSON = None
    no_data: bool = False
    error: str = ""
    retry: bool = True
    labels: JSON = None


@frozen
class ActionFailure:
    """An action that the world refused. `permanent`: it will be refused until a person acts, as `error` says.
    `unexpected` is as in `Unobserved`."""

    what: str
    error: str
    since: datetime
    permanent: bool = False
    unexpected: bool = False


@frozen
class Snapshot:
    """One look at everything. `layers` are in the order in which they are promoted.

    `running_since` is when this engine's own clock began: what a process has not lived through it does not count.
    `running` names the measurements and hooks that are under way, `outcomes` those that ended and are not yet
    acknowledged by the record, `troubles` the actions that failed last.
    """

    workloads: Observed[WorkloadsState] | Unobserved
    layers: tuple[LayerSeen, ...]
    running_since: datetime
    outcomes: tuple[Outcome, ...] = ()
    running: frozenset[Key] = field(default=frozenset())
    troubles: tuple[ActionFailure, ...] = ()


_TYPES: Final[Mapping[type, Mapping[str, tuple[type, ...]]]] = {
    RouterState: {
        "active": (str, Nothing, Everything, Foreign),
        "version": (str,),
        "preview": (str, Nothing, Everything, Foreign, type(None)),
        "preview_version": (str, type(None)),
        "prepared": (frozenset, type(None)),
    },
    RevisionState: {"id": (str,), "ordinal": (int,), "replicas": (int,), "available": (int,), "version": (str,)},
    WorkloadsState: {"template": (str,), "revisions": (tuple,)},
}
"""What the rules rely on. An adapter's slip (a version that is a number) would be saved, and never be read again."""


def check_types(state: object, due: type) -> None:
    """Raises `TypeError`, with the field and its type, unless a look gave what its port promises."""
    if not isinstance(state, due):
        raise TypeError(f"a {due.__name__} is due, and a {type(state).__name__} came")
    for name, kinds in _TYPES[due].items():
        if not isinstance(value := getattr(state, name), kinds):
            what = " or ".join(kind.__name__ for kind in kinds if kind is not type(None))
            raise TypeError(f"{due.__name__}.{name} has to be a {what}, and is {value!r:.100}")
    for revision in state.revisions if isinstance(state, WorkloadsState) else ():
        check_types(revision, RevisionState)


if not TYPE_CHECKING:
    __getattr__ = deprecated_names.attributes(__name__)
