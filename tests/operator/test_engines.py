"""`Engines` on in-memory backends, in virtual time."""

import asyncio
from collections import Counter
from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest
from attrs import evolve

from bluegreen import Engine, Engines, Healthy
from bluegreen.backends import memory
from bluegreen.core.spec import Analysis, Metric
from bluegreen.errors import BackendError, CommandError, PermanentBackendError, SpecError
from tests.support.engines import virtual
from tests.support.waiting import until
from tests.support.worlds import V1, V2, rollout

OWNER = {"metadata": {"name": "shop", "uid": "first"}}
SUCCESSOR = {"metadata": {"name": "shop", "uid": "second"}}


def analysis(provider="errors", condition="result == 0"):
    return Analysis((Metric("errors", provider, {}, condition, count=5, interval_seconds=60),))


INVALID = rollout("v3", pre_promotion_analysis=analysis(condition="result =="))


class Platform:
    """A user's own backend, whose state outlives its engines. `adapt` may change each backend that is opened."""

    def __init__(self, adapt=lambda backend: backend):
        self.worlds = {}
        self.calls = Counter()
        self.opened = 0
        self.leases = 0
        self.errors = 0
        self.is_down = False
        self._adapt = adapt

    @property
    def shop(self):
        return self.worlds["default", "shop"]

    @asynccontextmanager
    async def __call__(self, spec):
        world = self.worlds.setdefault((spec.namespace, spec.name), memory.World(rollout()))
        world.before = self._before
        backend = memory.backend_for(world, metrics={"errors": self._measure})
        self.opened += 1
        try:
            yield self._adapt(evolve(backend, lease=self._lease))
        finally:
            self.opened -= 1

    async def _measure(self, query):
        return self.errors

    async def _before(self, call):
        self.calls[call] += 1
        await asyncio.sleep(0.01)
        if self.is_down:
            raise BackendError("connection refused")

    @asynccontextmanager
    async def _lease(self):
        self.leases += 1
        yield
        await asyncio.sleep(1)
        self.leases -= 1


async def released(engines, spec, **options):
    engine = await engines.apply(spec, **options)
    await engine.wait_for(Healthy, timeout_s=100)
    return engine


@virtual
async def test_one_name_in_two_namespaces_is_two_rollouts_and_an_error_stays_with_its_own():
    async with Engines(memory.connect) as engines:
        with pytest.raises(SpecError):
            await engines.apply(INVALID)
        await released(engines, rollout("v1", namespace="a"))
        await released(engines, rollout("v2", namespace="b"))
        assert engines.get("shop") is None
        assert [(await engines.get("shop", namespace).status()).stable for namespace in "ab"] == [V1, V2]
    with pytest.raises(CommandError):
        await engines.apply(rollout())


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("invalid", [INVALID, lambda _: rollout(replicas=-1), lambda owner: owner["spec"]])
def test_a_bad_release_is_rolled_back_while_the_spec_is_invalid(invalid, restarts):
    async def scenario():
        platform = Platform()
        async with Engines(platform) as first, Engines(platform) as second:
            await released(first, rollout(), owner=OWNER)
            await first.apply(rollout("v2", post_promotion_analysis=analysis()), owner=OWNER)
            await until(lambda: platform.shop.live() == {"edge": V2})
            if restarts:
                await first.forget("shop")
            with pytest.raises(SpecError):
                await (second if restarts else first).apply(invalid, owner=OWNER)
            platform.errors = 1
            await until(lambda: platform.shop.live() == {"edge": V1})

    virtual(scenario)()


@virtual
async def test_forget_releases_the_lease_ends_the_watch_and_deletes_nothing():
    platform = Platform()
    async with Engines(platform) as engines:
        engine = await released(engines, rollout())
        async for _ in engine.watch():
            await engines.forget("shop")
        await engines.forget("unknown")
        assert (engines.get("shop"), platform.leases, platform.opened) == (None, 0, 0)
        assert (platform.shop.live(), len(platform.shop.available(V1))) == ({"edge": V1}, 2)


@virtual
async def test_a_late_deletion_of_the_predecessor_does_not_stop_the_engine():
    async with Engines(Platform()) as engines:
        await released(engines, rollout(), owner=OWNER)
        engine = await engines.apply(rollout(), owner=SUCCESSOR)
        await engines.forget("shop", owner=OWNER)
        assert engines.get("shop") is engine
        await engines.forget("shop", owner=SUCCESSOR)
        assert engines.get("shop") is None


@virtual
async def test_the_last_of_concurrent_calls_wins_wherever_they_interrupt_each_other():
    for delay_ms in range(0, 120, 5):
        platform = Platform()
        async with Engines(platform) as engines:
            first = asyncio.create_task(engines.apply(rollout("v3")))
            await asyncio.sleep(delay_ms / 1000)
            await asyncio.gather(engines.forget("shop"), engines.apply(rollout()), released(engines, rollout("v2")))
            assert first.exception() is None or isinstance(first.exception(), CommandError)
            assert (platform.shop.live(), platform.leases, platform.opened) == ({"edge": V2}, 1, 1)
        assert (platform.leases, platform.opened, len(asyncio.all_tasks())) == (0, 0, 1)


@virtual
async def test_an_apply_that_is_cancelled_while_it_replaces_the_engine_is_completed():
    platform = Platform()
    async with Engines(platform) as engines:
        old = await released(engines, rollout())
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(engines.apply(rollout("v2", active_service="other")), 0.5)
        await until(lambda: platform.shop.live() == {"edge": V2})
        assert engines.get("shop") not in (old, None)


@virtual
async def test_a_new_settle_time_reaches_the_backend_whose_probes_keep_it():
    platform = Platform()
    opened_with = []

    def connect(spec):
        opened_with.append(spec.policy.settle_seconds)
        return platform(spec)

    async with Engines(connect) as engines:
        for image, seconds in (("v1", 1), ("v2", 1), ("v3", 30)):
            spec = rollout(image)
            await released(engines, evolve(spec, policy=evolve(spec.policy, settle_seconds=seconds)))
    assert opened_with == [1, 30]


@virtual
async def test_an_invalid_spec_with_other_services_does_not_interrupt_the_engine():
    async with Engines(Platform()) as engines:
        engine = await released(engines, rollout())
        with pytest.raises(SpecError):
            await engines.apply(INVALID.with_strategy(active_service="other"))
        assert engines.get("shop") is engine


@virtual
async def test_all_engines_stop_together_even_if_the_exit_is_cancelled():
    platform = Platform()
    with pytest.raises(TimeoutError):  # noqa: PT012
        async with asyncio.timeout(None) as limit, Engines(platform) as engines:
            await asyncio.gather(*(engines.apply(rollout(name=f"shop-{number}")) for number in range(50)))
            limit.reschedule(asyncio.get_running_loop().time() + 0.5)
    assert asyncio.get_running_loop().time() < limit.when() + 2
    assert (platform.leases, platform.opened) == (0, 0)


@virtual
async def test_an_apply_that_fails_during_an_outage_is_repeated():
    platform = Platform()
    async with Engines(platform) as engines:
        for image, revision in (("v1", V1), ("v2", V2)):
            platform.is_down = True
            with pytest.raises(BackendError):
                await engines.apply(rollout(image))
            await asyncio.sleep(100)
            platform.is_down = False
            await until(platform.shop.live, holds={"edge": revision}.__eq__)


@virtual
async def test_an_engine_whose_loop_dies_is_started_again():
    broken = [{"lease": lambda: 1 / 0}] * 3
    platform = Platform(lambda backend: evolve(backend, **broken.pop()) if broken else backend)
    async with Engines(platform) as engines:
        await engines.apply(rollout())
        await until(lambda: platform.shop.live() == {"edge": V1})


@virtual
async def test_an_idle_rollout_is_read_every_ten_minutes_and_reacts_to_a_change_at_once():
    platform = Platform()
    async with Engines(platform) as engines:
        views = (await released(engines, rollout())).watch()
        await asyncio.sleep(60)
        await anext(views)
        change = asyncio.ensure_future(anext(views))
        platform.calls.clear()
        await engines.apply(rollout())
        await asyncio.sleep(1800)
        assert platform.calls["records load"] == 3
        platform.shop.fail(V1)
        assert (await asyncio.wait_for(change, 1)).phase != "Healthy"
        await views.aclose()


@virtual
async def test_a_rollout_that_waits_for_its_promotion_is_idle():
    platform = Platform()
    async with Engines(platform) as engines:
        await released(engines, rollout())
        engine = await engines.apply(rollout("v2", auto_promotion_enabled=False))
        await asyncio.sleep(60)
        platform.calls.clear()
        await asyncio.sleep(1800)
        assert platform.calls["records load"] == 3
        await Engine(engine.rollout, memory.backend_for(platform.shop)).promote(V2, by="ci")
        await until(lambda: platform.shop.live() == {"edge": V2}, within_s=2)


async def refused():
    raise PermanentBackendError("forbidden", remedy="allow it")


@pytest.mark.parametrize("changed", [None, refused])
def test_an_idle_rollout_is_polled_if_a_router_cannot_be_watched(changed):
    def unwatched(backend):
        members = {name: getattr(backend.routers[0], name) for name in ("name", "observe", "prepare", "point")}
        return evolve(backend, routers=(SimpleNamespace(**members, changed=changed),))

    async def scenario():
        platform = Platform(unwatched)
        async with Engines(platform) as engines:
            await released(engines, rollout())
            await asyncio.sleep(60)
            platform.shop.point_elsewhere("edge", V2)
            await until(lambda: platform.shop.live() == {"edge": V1}, within_s=16)

    virtual(scenario)()


@pytest.mark.parametrize("options", [{"backend": "docker"}, {"backend": "local", "context": "prod"}])
async def test_an_option_that_would_be_ignored_is_refused(options):
    with pytest.raises(CommandError):
        await Engines(**options).__aenter__()
