"""Faults and operator commands, as data. Each occurs `at_s` seconds after the release starts.

Engines are identified by name. Engine `A` runs from the start, and any other engine is an unwanted duplicate.
Routers are identified by name, or as `first` and `last`.
"""

from __future__ import annotations

from typing import TypeAlias

from attrs import frozen

from bluegreen.core.snapshot import Slot


@frozen
class Crash:
    """A fault that kills an engine. A replacement starts `back_after_s` seconds later.

    By default the engine dies immediately. With `before` or `after`, it dies at the next call whose name contains that
    text. With `after`, the call takes effect but the engine never gets the reply. Calls are named as in
    `backends.memory`: `layer edge point`, `workloads observe`, `records save`. With `on`, the engine dies after an
    engine event instead, such as `Saved` or `Acting`.

    The replacement's wall clock is offset by `clock_s` seconds.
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
    """A fault that delays the engine's next call whose name contains `before` by `for_s` seconds."""

    at_s: float
    before: str
    for_s: float = 300.0
    who: str = "A"


@frozen
class Partition:
    """A fault that makes a component unreachable for `for_s` seconds, for all engines or only for the engine `who`.

    `what` is `workloads`, `records`, `metrics`, `hooks`, one router (`layer edge`), or `layer` for all routers.
    """

    at_s: float
    what: str
    for_s: float = 60.0
    who: str = ""


@frozen
class Refuse:
    """A fault that refuses the next `times` calls whose name contains `call`."""

    at_s: float
    call: str
    times: int = 1


@frozen
class Lose:
    """A fault that loses the replies to the next `times` calls whose name contains `call`.

    The calls take effect, but the engine sees them fail.
    """

    at_s: float
    call: str
    times: int = 1
    who: str = "A"


@frozen
class StaleLooks:
    """A fault that makes an engine's next `looks` observations stale: `age` observations old, and marked as cached."""

    at_s: float
    looks: int = 3
    age: int = 1
    who: str = "A"


@frozen
class RepeatedOutcomes:
    """A fault that delivers earlier outcomes again in an engine's next `looks` observations."""

    at_s: float
    looks: int = 3
    who: str = "A"


@frozen
class PodsFail:
    """A fault that makes `count` replicas of a build unready for `for_s` seconds."""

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
    """An external change that points a router's slot at a build, or at `nothing`, `everything` or `foreign`."""

    at_s: float
    layer: str
    at: str
    slot: Slot = Slot.ACTIVE


@frozen
class ScaleElsewhere:
    """An external change that scales a build to `replicas`."""

    at_s: float
    build: str
    replicas: int


@frozen
class DeleteElsewhere:
    """An external change that deletes a build's revision and all its replicas."""

    at_s: float
    build: str


@frozen
class Ask:
    """An operator command.

    `what` is `promote`, `promote-full`, `abort`, `retry`, `approve GATE`, `pause`, `resume`, `scale N` or
    `apply BUILD`. BUILD is any build of the simulated world, including `stable`.
    """

    at_s: float
    what: str


Happening: TypeAlias = (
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
    | Ask
)


def waits_for_call(fault: Happening) -> bool:
    """Return True if the fault is triggered by the next matching call or event, rather than at `at_s` itself."""
    return isinstance(fault, Stall | Refuse | Lose) or (
        isinstance(fault, Crash) and bool(fault.before or fault.after or fault.on)
    )


@frozen
class Faults:
    """A fault plan: the faults and operator commands of a simulation, in any order. Each has its own time."""

    happenings: tuple[Happening, ...] = ()

    @property
    def last_s(self) -> float:
        """The start time of the last fault, in seconds, or 0 if there are no faults."""
        return max((fault.at_s for fault in self.happenings), default=0.0)

    def in_order(self) -> list[Happening]:
        """Return the faults sorted by time. Faults with the same time keep their listed order."""
        return sorted(self.happenings, key=lambda fault: fault.at_s)


NO_FAULTS = Faults()
