"""Live traffic through HAProxy while revisions come, take over, and go."""

import asyncio
import re
import time
from collections.abc import AsyncGenerator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

import pytest

from bluegreen.backends.gateways.haproxy import HAProxy
from bluegreen.core.snapshot import NOTHING, Slot, Target
from bluegreen.core.spec import RevisionId
from tests.backends.gateways.haproxy.gateway import Gateway, gateway, replicas, target
from tests.support.load import load
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.servers, pytest.mark.timeout(120)]
SWITCHES = 20


async def settled(router: HAProxy) -> None:
    """Waits until the layer has converged, and what was in flight to other revisions has been answered."""
    await until(router.observe, holds=lambda state: state.converged and state.drained)


async def let_go(haproxy: Gateway) -> None:
    """Waits until the servers that were taken out have answered what they had in flight."""
    busy = re.compile(r"^(?:[^,]*,){4}[1-9]\d*,.*,MAINT", re.MULTILINE)  # the fifth field counts its sessions
    await until(lambda: haproxy.say("show stat"), holds=lambda statistics: not busy.search(statistics))


@asynccontextmanager
async def newcomers(haproxy: Gateway) -> AsyncGenerator[list[tuple[float, RevisionId | None]]]:
    """Asks fifty times a second by a new connection: when each was begun, and who answered."""
    answers: list[tuple[float, RevisionId | None]] = []

    async def ask() -> None:
        while True:
            answers.append((time.monotonic(), await haproxy.answers(Slot.ACTIVE)))
            await asyncio.sleep(0.02)

    asking = asyncio.create_task(ask())
    try:
        yield answers
    finally:
        asking.cancel()
        await asyncio.wait([asking])


async def test_twenty_releases_under_load_lose_no_request(haproxy: Gateway) -> None:
    """POSTs on kept connections, and new ones. Each revision's servers end once it has drained."""
    router, moved = haproxy.router(), list[float]()
    url = f"http://127.0.0.1:{haproxy.ports[Slot.ACTIVE]}/"
    async with AsyncExitStack() as last:
        live = AsyncExitStack()
        old = await live.enter_async_context(replicas("v0", 2))
        await router.prepare([old])
        await router.point(Slot.ACTIVE, old.revision, if_version=(await router.observe()).version)
        async with load(url, per_s=150) as sent, newcomers(haproxy) as answers:
            for number in range(1, SWITCHES + 1):
                after = AsyncExitStack()
                new = await after.enter_async_context(replicas(f"v{number}", 2))
                await router.prepare([old, new])
                await router.point(Slot.ACTIVE, new.revision, if_version=(await router.observe()).version)
                moved.append(time.monotonic())
                await settled(router)
                await router.prepare([new])
                await live.aclose()
                live, old = after, new
                await sent.after(times=16)
        last.push_async_exit(live)

    assert sent.failed == []
    assert len(sent.answers) > 15 * SWITCHES
    assert None not in [who for _, who in answers]
    everyone = [(one.at, one.body) for one in sent.answers] + [(at, str(who)) for at, who in answers]
    late = [(at, who) for at, who in everyone if int(who.removeprefix("v")) < sum(since <= at for since in moved)]
    assert late == []


async def test_replicas_that_are_replaced_take_no_request_with_them(haproxy: Gateway) -> None:
    router = haproxy.router()
    async with AsyncExitStack() as stack:
        stays = await stack.enter_async_context(replicas("v1"))
        await router.prepare([stays])
        await router.point(Slot.ACTIVE, stays.revision, if_version=(await router.observe()).version)
        sent = await stack.enter_async_context(load(f"http://127.0.0.1:{haproxy.ports[Slot.ACTIVE]}/", per_s=200))
        for _ in range(10):
            async with replicas("v1", 2) as more:
                await router.prepare([target("v1", [*stays.addresses, *more.addresses])])
                await sent.after(times=20)
                await router.prepare([more])
                await sent.after(times=10)
                await router.prepare([stays])
                await let_go(haproxy)
    assert sent.failed == []
    assert len(sent.answers) > 200


async def test_a_reload_as_in_the_manual_loses_neither_traffic_nor_the_way(
    haproxy: Gateway, targets: tuple[Target, Target, Target]
) -> None:
    a, b, _ = targets
    router = haproxy.router()
    await router.prepare(targets)
    await router.point(Slot.ACTIVE, b.revision, if_version=(await router.observe()).version)
    await router.point(Slot.PREVIEW, a.revision, if_version=(await router.observe()).version)
    before = await router.observe()
    async with newcomers(haproxy) as answers:
        await haproxy.save()
        await haproxy.start(instead=True)
        after = await router.observe()
        await asyncio.sleep(0.2)
    assert (after.active, after.preview, after.prepared) == (before.active, before.preview, before.prepared)
    assert after.version != before.version
    assert {who for _, who in answers} == {b.revision}


async def test_after_a_crash_two_writes_bring_everything_back(
    haproxy: Gateway, targets: tuple[Target, Target, Target]
) -> None:
    a = targets[0]
    router = haproxy.router()
    for _ in range(2):
        await router.prepare(targets)
        await router.point(Slot.ACTIVE, a.revision, if_version=(await router.observe()).version)
        assert await haproxy.answers(Slot.ACTIVE) == a.revision
        await haproxy.stop()
        await haproxy.start()
        state = await router.observe()
        assert not isinstance(state.active, str)
        assert state.prepared == frozenset()
        assert await haproxy.answers(Slot.ACTIVE) is None


@pytest.mark.parametrize(("inter", "passed", "said"), [("100ms", True, "DOWN"), ("1h", False, "not checked yet")])
async def test_what_has_not_passed_its_health_check_is_no_target(
    tmp_path: Path, targets: tuple[Target, Target, Target], inter: str, passed: bool, said: str
) -> None:
    a, dead = targets[0], "127.0.0.1:1"
    async with gateway(tmp_path, ("0.0.0.0 disabled", f"0.0.0.0 disabled check inter {inter}")) as made:
        router = made.router()
        await router.prepare([target(a.revision, [*a.addresses, dead])])
        up = a if passed else target(a.revision, [])
        state = await until(router.observe, holds=lambda state: state.prepared == {up} and said in state.note)
        assert f"HAProxy is not routing to {dead} of revision {a.revision}: {said}" in state.note
        assert len(state.note.split("; ")) == (1 if passed else 3)


async def test_a_preview_that_shows_nothing_is_answered_by_nobody(
    targets: tuple[Target, Target, Target], tmp_path: Path
) -> None:
    async with gateway(tmp_path) as made:
        router, (a, b, _) = made.router(), targets
        await router.prepare(targets)
        for slot, shown in ((Slot.ACTIVE, a.revision), (Slot.PREVIEW, b.revision), (Slot.PREVIEW, NOTHING)):
            await router.point(slot, shown, if_version=(await router.observe()).version)
        state = await router.observe()
        assert (state.active, state.preview) == (a.revision, NOTHING)
        assert (await made.answers(Slot.ACTIVE), await made.answers(Slot.PREVIEW)) == (a.revision, None)
