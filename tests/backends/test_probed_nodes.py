"""Probes through a gateway with several nodes, of which one can keep the old route. Time is simulated."""

import asyncio
import itertools
import random
from collections.abc import Callable
from contextlib import suppress

import pytest

from bluegreen.backends import memory, probed
from bluegreen.backends.probed import Probed
from bluegreen.core.snapshot import RouterState, Slot
from bluegreen.core.spec import BlueGreen, RevisionId, Rollout
from bluegreen.testing import virtual_time

V1, V2 = RevisionId("v1"), RevisionId("v2")


def now() -> float:
    return asyncio.get_running_loop().time()


@pytest.fixture
def gateway(monkeypatch: pytest.MonkeyPatch):
    """Return a function that creates a probed router on v1, whose probes are answered by `answer()`."""

    def make(answer: Callable[[], str], *, reported_s: float | None = None, **options) -> Probed:
        async def probe(_self) -> str:
            return answer()

        monkeypatch.setattr(probed._SlotProbe, "_probe", probe)
        world = memory.World(Rollout(name="shop", strategy=BlueGreen("shop", preview_service="preview")))
        world.layers["service"].settle_s = reported_s
        for slot in Slot:
            world.point_elsewhere("service", V1, slot=slot)
        return Probed(memory.MemoryRouter(world, "service"), "http://127.0.0.1:1/", **options)

    return make


async def seconds_to_confirm(router: Probed, slot: Slot = Slot.ACTIVE, wait_s: float = 15) -> float | None:
    """Switch a route to v2, and return how long its confirmation took, or None after the default router deadline."""
    await router.point(slot, V2, if_version=(await router.observe()).version)
    began = now()
    while now() - began < 120:
        state = await router.observe()
        if state.converged if slot is Slot.ACTIVE else state.preview_followed:
            assert state.probed or slot is Slot.PREVIEW
            return now() - began
        with suppress(TimeoutError):  # the engine has timers of its own
            await asyncio.wait_for(router.changed(), wait_s)
    return None


@pytest.mark.parametrize("nodes", [2, 5])
def test_a_node_that_keeps_the_old_route_prevents_confirmation(gateway, nodes: int) -> None:
    async def run(seed: int) -> float | None:
        chance = random.Random(seed)
        return await seconds_to_confirm(gateway(lambda: V2 if chance.randrange(nodes) else V1, reported_s=12))

    assert [virtual_time.run(run(seed)) for seed in range(5)] == [None] * 5


@pytest.mark.parametrize("wait_s", [0.7, 1.05, 15])
def test_a_probe_that_times_out_between_two_observations_restarts_the_count(gateway, monkeypatch, wait_s) -> None:
    responses = itertools.cycle([V2, V2, TimeoutError()])

    async def probe(_self) -> str | OSError:
        response = next(responses)
        await asyncio.sleep(0 if response == V2 else probed.TIMEOUT_S)
        return response

    async def run() -> float | None:
        router = gateway(lambda: V2)
        monkeypatch.setattr(probed._SlotProbe, "_probe", probe)
        seconds = await seconds_to_confirm(router, wait_s=wait_s)
        assert "TimeoutError" in (await router.observe()).note
        return seconds

    assert virtual_time.run(run()) is None


@pytest.mark.parametrize(
    ("options", "slot", "seconds"),
    [
        ({"reported_s": 20}, Slot.ACTIVE, 20),
        ({"reported_s": 0, "settle_s": 30}, Slot.ACTIVE, 1),
        ({"settle_s": 7}, Slot.ACTIVE, 7),
        ({}, Slot.ACTIVE, 2),
        ({"reported_s": 20, "preview_headers": {"X-Preview": "yes"}}, Slot.PREVIEW, 20),
    ],
)
def test_good_responses_do_not_shorten_the_settle_time(gateway, options, slot: Slot, seconds: float) -> None:
    async def run() -> float | None:
        return await seconds_to_confirm(gateway(lambda: V2, **options), slot)

    assert seconds - 0.01 <= virtual_time.run(run()) <= seconds + 0.5


def test_a_wrong_response_raises_the_count_to_one_hundred(gateway) -> None:
    responses: list[str] = []

    def answer() -> str:
        responses.append(V1 if len(responses) < 4 else V2)
        return responses[-1]

    async def run() -> float | None:
        return await seconds_to_confirm(gateway(answer, reported_s=0))

    assert virtual_time.run(run()) < 5
    assert 100 <= responses.count(V2) < 110


def test_a_new_process_probes_briefly_and_leaves_the_settle_time_to_the_engine(gateway) -> None:
    async def run() -> tuple[RouterState, float]:
        router = gateway(lambda: V1, reported_s=60)
        began = now()
        while not (state := await router.observe()).converged:
            assert state.probed
            await router.changed()
        return state, now() - began

    state, seconds = virtual_time.run(run())
    assert (state.probed, state.settle_s) == (False, 60)
    assert seconds < 2


@pytest.mark.parametrize("overloaded", [TimeoutError(), None])
def test_an_application_that_cannot_answer_a_batch_of_probes_is_still_confirmed(
    gateway, monkeypatch: pytest.MonkeyPatch, overloaded: OSError | None
) -> None:
    """It takes two requests at a time. Others time out, or a rate limit answers them without the header."""
    responses = itertools.chain([V1] * 3, itertools.repeat(V2))
    in_flight: list[None] = []

    async def probe(_self) -> str | OSError | None:
        if len(in_flight) == 2:
            return overloaded
        in_flight.append(None)
        await asyncio.sleep(0.1)
        in_flight.pop()
        return next(responses)

    async def run() -> float | None:
        router = gateway(lambda: V2, reported_s=0)
        monkeypatch.setattr(probed._SlotProbe, "_probe", probe)
        return await seconds_to_confirm(router)

    assert virtual_time.run(run()) is not None
