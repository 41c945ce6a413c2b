"""Lets the backend's clock differ from the engine's in a `Play`."""

from attrs import evolve

from bluegreen.core.snapshot import Observed, Snapshot
from tests.support.worlds import Play


def shift_backend_clock(play: Play, seconds: float | None) -> None:
    """Add `seconds` to the backend's clock, or hide that clock."""

    def alter(snapshot: Snapshot) -> Snapshot:
        assert isinstance(snapshot.workloads, Observed)
        state = evolve(snapshot.workloads.value, clock_s=None if seconds is None else play.seconds + seconds)
        return evolve(snapshot, workloads=evolve(snapshot.workloads, value=state))

    play.alter = alter
