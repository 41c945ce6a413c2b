"""The faults and user commands that a simulation can include. Each occurs `at_s` seconds after the release starts.

A fault refers to an engine by name. Engine `A` runs from the start, and any other engine is an unwanted duplicate. A
fault refers to a router by name, or by its place in the promotion order: `first` or `last`.
"""

from __future__ import annotations

from attrs import frozen

from bluegreen.core.snapshot import Slot


@frozen
class Crash:
    """A simulated fault that kills an engine. A replacement starts `back_after_s` seconds later.

    By default the engine dies immediately. Three fields can make it wait for a trigger instead:

    - `before`: it dies just before a call to an adapter whose name contains this text. For example, `records save`
      matches the call that saves the record.
    - `after`: it dies after such a call has taken effect, but before it gets the reply.
    - `on`: it dies after an engine event of this type, such as `Saved` or `Acting`.

    `times` says which occurrence of the trigger counts: 1 is the next one, 2 the one after that. Call names are those
    of `backends.memory`. The replacement's wall clock is offset by `clock_s` seconds.
    """

    at_s: float
    who: str = "A"
    before: str = ""
    after: str = ""
    on: str = ""
    times: int = 1
    back_after_s: float = 1.0
    clock_s: float = 0.0


@frozen
class Twin:
    """A fault that runs a second engine on the same rollout for `for_s` seconds."""

    at_s: float
    who: str = "B"
    for_s: float = 600.0
    clock_s: float = 0.0


@frozen
class Stall:
    """A fault that delays one backend call of the engine `who` by `for_s` seconds.

    `before` selects the call: it is the next one whose name contains that string, such as `records save`.
    """

    at_s: float
    before: str
    for_s: float = 300.0
    who: str = "A"


@frozen
class Partition:
    """A simulated fault that makes a part of the backend unreachable for `for_s` seconds.

    `what` names the part: `workloads`, `records`, `metrics`, `hooks`, `layer` for all routers, or `layer NAME` for the
    router NAME. If `who` names an engine, only that engine is affected.
    """

    at_s: float
    what: str
    for_s: float = 60.0
    who: str = ""


@frozen
class Refuse:
    """A fault that makes the next `times` matching backend calls fail without taking effect.

    A call matches if its name contains the string `call`, such as `records save`.
    """

    at_s: float
    call: str
    times: int = 1


@frozen
class Lose:
    """A simulated fault in which backend calls take effect, but the engine sees them fail because the reply is lost.

    It affects the next `times` calls whose name contains the string `call`, such as `records save`.
    """

    at_s: float
    call: str
    times: int = 1
    who: str = "A"


@frozen
class StaleLooks:
    """A simulated fault that gives an engine stale snapshots, as a lagging cache would.

    `who` is the name of that engine, and `looks` is the number of consecutive snapshots that are stale. Each of them
    shows the state from `age` snapshots earlier, and is flagged as cached.
    """

    at_s: float
    looks: int = 3
    age: int = 1
    who: str = "A"


@frozen
class RepeatedOutcomes:
    """A simulated fault that delivers old measurement and hook results to an engine a second time.

    `who` is the name of that engine. `looks` is the number of consecutive snapshots that contain the duplicates.
    """

    at_s: float
    looks: int = 3
    who: str = "A"


@frozen
class PodsFail:
    """A fault that makes `count` pods of the application version named `build` unready for `for_s` seconds."""

    at_s: float
    build: str
    count: int = 1
    for_s: float = 60.0


@frozen
class Slow:
    """A fault after which a router's data plane takes `converge_after_s` seconds to apply each change."""

    at_s: float
    layer: str
    converge_after_s: float = 30.0


@frozen
class PointElsewhere:
    """A simulated fault in which another process changes where a router sends traffic.

    `layer` is the router's name. `slot` says whether its active or its preview route changes. `at` is the new
    destination: the name of a simulated application version such as `stable`, or else `nothing` (no pods), `everything`
    (the pods of all revisions) or `foreign` (a backend outside this rollout).
    """

    at_s: float
    layer: str
    at: str
    slot: Slot = Slot.ACTIVE


@frozen
class ScaleElsewhere:
    """A fault in which another process scales the application version named `build` to `replicas` pods."""

    at_s: float
    build: str
    replicas: int


@frozen
class DeleteElsewhere:
    """A simulated fault in which another process deletes a revision with all its pods.

    `build` is the name of the application version that the revision runs, such as `stable`. If `restorable` is true,
    the backend remembers the revision's template, and can create the revision again.
    """

    at_s: float
    build: str
    restorable: bool = False


@frozen
class Quota:
    """A fault that limits all revisions together to `replicas` pods, until another `Quota` replaces the limit.

    Running pods are kept. Further pods are rejected, and start when capacity becomes free.
    """

    at_s: float
    replicas: int


@frozen
class SlowWrites:
    """A fault that makes every backend write take `write_s` seconds, for `for_s` seconds.

    A write that the engine cancels earlier has no effect, as with an admission webhook that does not answer.
    """

    at_s: float
    write_s: float = 10.0
    for_s: float = 600.0


@frozen
class LoseRecord:
    """A fault that deletes the record, as restoring a backup without status does. By default, nothing else changes.

    Other objects can vanish too, and come back in any order. A restored revision starts new pods.

    - `stable_after_s`, `others_after_s`: seconds until the stable revision, and the other revisions, are back.
    - `routers_after_s`: seconds until the routers are back.
    - `rollout_after_s`: seconds until engines can read the rollout again.
    - `routes`: `everything` or `nothing` if the routers lose their destinations.
    - `marked`: False if the backup does not mark the stable revision.
    """

    at_s: float
    stable_after_s: float | None = None
    others_after_s: float | None = None
    routers_after_s: float | None = None
    rollout_after_s: float | None = None
    routes: str = ""
    marked: bool = True

    @property
    def for_s(self) -> float:
        """The seconds until the last object is back."""
        delays = (self.stable_after_s, self.others_after_s, self.routers_after_s, self.rollout_after_s)
        return max(delay or 0.0 for delay in delays)


@frozen
class Ask:
    """A command that a human operator runs `at_s` seconds into the simulated release.

    `what` is `promote`, `promote-full`, `abort`, `undo`, `retry`, `approve GATE`, `pause`, `resume`, `scale N` or
    `apply BUILD`. BUILD is the name of any application version in the simulation, including `stable`. A command that
    is refused is noted in the trace, and changes nothing.
    """

    at_s: float
    what: str


Happening = (
    Crash
    | Twin
    | Stall
    | Partition
    | Refuse
    | Lose
    | StaleLooks
    | RepeatedOutcomes
    | PodsFail
    | Slow
    | PointElsewhere
    | ScaleElsewhere
    | DeleteElsewhere
    | Quota
    | SlowWrites
    | LoseRecord
    | Ask
)
"""Any simulated fault or operator command."""


def waits_for_call(fault: Happening) -> bool:
    """Return True if the fault does not strike at its scheduled time, but waits for a backend call or engine event.

    An example is a crash that is set to happen just before the engine next saves the record.
    """
    return isinstance(fault, Stall | Refuse | Lose) or (
        isinstance(fault, Crash) and bool(fault.before or fault.after or fault.on)
    )


@frozen
class Faults:
    """The faults and user commands of one simulation. Their order does not matter, as each has its own time."""

    happenings: tuple[Happening, ...] = ()

    @property
    def last_s(self) -> float:
        """The start time of the last fault, in seconds, or 0 if there are no faults."""
        return max((fault.at_s for fault in self.happenings), default=0.0)

    def in_order(self) -> list[Happening]:
        """Return the faults sorted by time. Faults with the same time keep their listed order."""
        return sorted(self.happenings, key=lambda fault: fault.at_s)


NO_FAULTS = Faults()
"""An empty set of faults."""
