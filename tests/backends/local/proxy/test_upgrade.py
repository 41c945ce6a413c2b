"""What version 0.1 had running, in the middle of a release, is taken over by the next driver."""

import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from aiohttp import ClientSession

from bluegreen import Engine, Healthy, Paused
from bluegreen.backends import local
from bluegreen.backends.local.proxy.caddy import Caddy
from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.backends.local.runtime import process
from bluegreen.backends.local.state.store import StateStore
from bluegreen.core.snapshot import Slot
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import BackendError
from tests.backends.local.old_proxies import start_old_proxies
from tests.backends.local.support import MakeRollout, active_url, available, point
from tests.support.load import load

pytestmark = [pytest.mark.real, pytest.mark.search]
Shown = tuple[RevisionId, RevisionId]


class Crash(BaseException):
    """The driver is gone at this very moment."""


def paused(version: str, make_rollout: MakeRollout) -> Rollout:
    """A release that waits for a person before its promotion."""
    return make_rollout(version, replicas=2, strategy={"auto_promotion_enabled": False})


async def old_machine(state_dir: Path, make_rollout: MakeRollout) -> Shown:
    """Version 0.1 in mid-release: the first revision is live, the second is the preview, and nobody drives."""
    first, second = (paused(version, make_rollout) for version in ("v1", "v2"))
    async with local.connect(first, state_dir=state_dir) as backend, Engine(first, backend) as engine:
        await engine.wait_for(Healthy, timeout_s=60)
        await engine.apply(second)
        await engine.wait_for(Paused, timeout_s=60)
        shown = ((await backend.workloads.observe(first)).template, (await backend.workloads.observe(second)).template)
    await as_before(state_dir, first, shown)
    return shown


async def as_before(state_dir: Path, rollout: Rollout, shown: Shown) -> None:
    """The proxies of today are replaced by those of version 0.1."""
    place = local.place(state_dir, "shop")
    proxy, store = Proxy(place.folder), StateStore(place)
    await proxy.stop(grace_s=5)
    await proxy.close()
    shutil.rmtree(place.folder / "proxy")
    listen = {
        Slot.ACTIVE: rollout.policy.local.listen["shop"],
        Slot.PREVIEW: rollout.policy.local.listen["shop-preview"],
    }
    slots = dict(zip(Slot, shown, strict=True))
    for one in await start_old_proxies(place.folder, listen, slots, store.pools()):
        await one.close()
    store.close()


def left(state_dir: Path) -> set[str]:
    """What the rollout's folder has of the old ones."""
    folder = local.place(state_dir, "shop").folder
    return {one.name for one in folder.iterdir()} & {"front", "a", "b", "live", "live.new"}


async def test_a_release_goes_on_where_version_0_1_left_it(state_dir: Path, make_rollout: MakeRollout) -> None:
    live, preview = await old_machine(state_dir, make_rollout)
    second = paused("v2", make_rollout)
    async with load(active_url(second), per_s=100, connections=8) as seen:
        await seen.answered("v1")
        async with local.connect(second, state_dir=state_dir) as backend:
            state = await backend.routers[0].observe()
            assert (state.active, state.preview) == (live, preview)
            assert left(state_dir) == set()
            assert await seen.after() == {"v1"}
            async with Engine(second, backend) as engine:
                await engine.wait_for(Paused, timeout_s=60)
                await engine.promote(preview, by="a person")
                await engine.wait_for(Healthy, timeout_s=60)
            assert await seen.after() == {"v2"}
    assert len(seen.failed) <= 8, "a connection is closed once, with at most one request on it"


async def test_before_a_driver_has_come_a_look_shows_what_the_old_proxies_do(
    state_dir: Path, make_rollout: MakeRollout
) -> None:
    live, preview = await old_machine(state_dir, make_rollout)
    rollout = paused("v2", make_rollout)
    async with local.connect(rollout, state_dir=state_dir, drive=False) as backend:
        state = await backend.routers[0].observe()
        assert (state.active, state.preview, state.drained) == (live, preview, True)
        front = Caddy(local.place(state_dir, "shop").folder / "front")
        running = front.running()
        assert running is not None
        await process.stop(running, 5)
        await front.close()
        with pytest.raises(BackendError, match="front is not running"):
            await backend.routers[0].observe()
    assert left(state_dir) == {"front", "a", "b", "live"}, "a look takes nothing over"


async def test_whoever_comes_next_goes_on_with_what_a_crash_left(
    state_dir: Path, make_rollout: MakeRollout, http: ClientSession, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Before and after each step of it."""
    shown = await old_machine(state_dir, make_rollout)
    rollout = paused("v2", make_rollout)
    left_to_do = [0]

    def may_crash(step: Callable[..., Any]) -> Callable[..., Any]:
        def stepped(*given: Any, **more: Any) -> Any:
            left_to_do[0] -= 1
            if left_to_do[0] == 0:
                raise Crash
            return step(*given, **more)

        return stepped

    with monkeypatch.context() as patched:
        for owner, name in ((Proxy, "_write"), (Caddy, "start"), (process, "stop"), (shutil, "rmtree")):
            patched.setattr(owner, name, may_crash(getattr(owner, name)))
        for crash_at in range(1, 20):
            left_to_do[0] = crash_at
            try:
                async with local.connect(rollout, state_dir=state_dir):
                    break
            except Crash:
                async with http.get(active_url(rollout)) as reply:
                    assert (reply.status, await reply.text()) == (200, "v1")
        assert crash_at > 3, "every part of it was cut off"
    async with local.connect(rollout, state_dir=state_dir) as backend:
        state = await backend.routers[0].observe()
        assert (state.active, state.preview) == shown
        assert left(state_dir) == set()
        await available(backend, rollout, 2)
        await point(backend, shown[1])
        async with http.get(active_url(rollout)) as reply:
            assert await reply.text() == "v2"
