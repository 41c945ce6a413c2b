"""Which simulated replicas count as exited, and how often."""

from bluegreen.backends.memory import World
from bluegreen.backends.memory.objects import MemoryRevision
from tests.support.worlds import V1, rollout


class Dying:
    """Two replicas that are ready 2 s after each start, and die `stays_s` seconds later."""

    def __init__(self, *, restarts: bool, stays_s: float = 5) -> None:
        self.now = 0.0
        self.world = World(rollout(), clock=lambda: self.now)
        self.revision = self.world.revisions[V1] = MemoryRevision(V1, 1, {}, "v", 2, stays_s)
        self.world.restarting = {V1} if restarts else set()
        self.world.scale(self.revision, 2)

    def at(self, now: float) -> tuple[int, int]:
        self.now = now
        state = self.world.state(self.revision)
        return state.exited, state.exits


def test_a_replica_that_dies_for_good_has_exited_once() -> None:
    dying = Dying(restarts=False)
    assert [dying.at(now) for now in (1, 6, 7, 1000)] == [(0, 0), (0, 0), (2, 2), (2, 2)]


def test_a_restarted_replica_has_exited_until_it_is_ready_again() -> None:
    dying = Dying(restarts=True)
    assert [dying.at(now) for now in (7, 8, 9, 14, 25, 26)] == [(2, 2), (2, 2), (0, 0), (2, 4), (2, 4), (0, 0)]


def test_the_exits_grow_even_if_the_back_off_is_reset() -> None:
    dying = Dying(restarts=True, stays_s=998)
    assert [dying.at(now) for now in (1000, 2000)] == [(2, 2), (2, 4)]


def test_a_failed_probe_is_no_exit_even_after_a_restart() -> None:
    dying = Dying(restarts=True)
    assert dying.at(8) == (2, 2)
    dying.now = 10
    dying.world.fail(V1)
    assert dying.at(11) == (0, 0)


def test_replicas_that_never_become_ready_again_keep_exiting() -> None:
    dying = Dying(restarts=True)
    dying.now = 8
    dying.world.fail(V1)
    assert [dying.at(now) for now in (10, 14, 30, 31)] == [(2, 2), (2, 4), (2, 4), (2, 6)]
    dying.world.recover(V1)
    assert dying.at(31) == (0, 0)
