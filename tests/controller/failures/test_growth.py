"""The work for one rollout does not depend on the number of others, and a deleted rollout leaves nothing in memory."""

from __future__ import annotations

import asyncio
import gc
from collections import Counter
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, INSTANCE, ROLLOUT, ROLLOUT_LABEL, SERVICE
from bluegreen.backends.kubernetes.routers.revision_services import RevisionServices
from bluegreen.backends.kubernetes.workloads import pod_template
from bluegreen.controller.controller import Controller
from bluegreen.controller.declaration import spec_reader
from bluegreen.controller.manager import ManagerOptions, run_manager
from bluegreen.controller.observability.object_metrics import ObjectCounters
from bluegreen.controller.observability.rollout_events import RolloutTracker
from bluegreen.controller.reconcilers.context import ObjectKey
from bluegreen.controller.runtime.cached_client import CachedClient
from bluegreen.core.spec import RevisionId, Rollout
from tests.controller.shop import template
from tests.controller.world import World, beside
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(600)]
MANY = 2050
SELECTING = {"selector": {"app": "shop"}, "ports": [{"port": 80}]}
BLUE, GREEN = RevisionId("blue"), RevisionId("green")


def count_calls(monkeypatch: pytest.MonkeyPatch, module: object, name: str, calls: Counter[str]) -> None:
    """Count the calls of a module's function under its name."""
    function = getattr(module, name)

    def counted(*args: Any) -> Any:
        calls[name] += 1
        return function(*args)

    monkeypatch.setattr(module, name, counted)


@asynccontextmanager
async def dry_run(access: Path, namespace: str) -> AsyncGenerator[set[ObjectKey]]:
    """Run a controller that starts no pods, and yield the set to which it adds each reconciled Rollout."""
    done = set[ObjectKey]()
    async with kubernetes.connection(kubeconfig=str(access)) as opened:
        controller = Controller(
            opened, namespace=namespace, instance=namespace, dry_run=True, on_reconciled=lambda key, *_: done.add(key)
        )
        async with controller.watching():
            leading = asyncio.create_task(controller.lead())
            try:
                yield done
            finally:
                leading.cancel()
                await asyncio.wait([leading])


@pytest.mark.nightly
@pytest.mark.alone  # it keeps a core busy for a minute, and its own requests wait behind its reconciles
async def test_thousands_of_unchanged_rollouts_are_not_parsed_or_hashed_again(
    api: Api, namespace: str, access: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    world = World(api, namespace, namespace)
    await world.make(SERVICE, "shop", spec=SELECTING)
    spec = {"selector": {"matchLabels": {"app": "shop"}}, "strategy": {"blueGreen": {"activeService": "shop"}}}
    for first in range(0, MANY, 50):
        specs = {f"shop-{number}": {**spec, "template": template(f"v{number}")} for number in range(first, first + 50)}
        labels = {INSTANCE: namespace}
        await asyncio.gather(*(world.make(ROLLOUT, name, labels=labels, spec=body) for name, body in specs.items()))
    calls = Counter[str]()
    count_calls(monkeypatch, spec_reader, "_load", calls)
    count_calls(monkeypatch, pod_template, "_normalized", calls)
    async with dry_run(access, namespace) as done:
        await until(lambda: len(done) == MANY, within_s=400)
        assert min(calls["_load"], calls["_normalized"]) >= MANY
        calls.clear()
        done.clear()
        await api.patch(SERVICE, namespace, "shop", {"metadata": {"labels": {"changed": "yes"}}})
        await until(lambda: len(done) == MANY, within_s=400)
    assert not calls


async def test_a_deleted_rollout_leaves_no_spec_tracker_or_counters(api: Api, namespace: str, access: Path) -> None:
    def kept() -> Counter[type]:
        gc.collect()
        # `gc.get_objects` would also hold a tuple that the controller's thread is building, which makes that fail.
        kinds = (Rollout, RolloutTracker, ObjectCounters)
        return Counter(type(obj) for obj in gc.get_referrers(*kinds) if type(obj) in kinds)

    async def freed() -> bool:
        await asyncio.sleep(0.5)
        return not kept() - before

    before = kept()
    options = ManagerOptions(str(access), namespace=namespace, instance=namespace, metrics_port=0, leader_elect=False)
    with beside(run_manager(options)):
        await World(api, namespace, namespace).deploy(replicas=1)
        assert len(kept() - before) == 3
        await api.delete(ROLLOUT, namespace, "shop", propagation="Background")
        await until(freed)


async def test_a_router_with_a_service_for_each_revision_depends_only_on_its_own_services(
    api: Api, namespace: str
) -> None:
    world = World(api, namespace, "")
    changes = dict[str, set[str]]()
    for name in ("shop", "cart"):
        await world.make(SERVICE, name, spec=SELECTING)
        await RevisionServices(api, namespace, name, name).ensure_only([BLUE])
    await world.make(SERVICE, "unrelated", spec=SELECTING)
    async with Informers(api, namespace, lambda _, cached, marks: changes.update({cached.name: set(marks)})) as caches:
        await caches.of(SERVICE).known.wait()
        cache = CachedClient(caches)
        assert await RevisionServices(cache, namespace, "shop", "shop").revisions() == {BLUE}
    assert {name for name, marks in changes.items() if marks & cache.marks} == {"shop-blue"}


@pytest.mark.parametrize("labels", [{}, {ROLLOUT_LABEL: "old-name"}], ids=["unlabelled", "renamed"])
async def test_a_revision_service_without_the_rollouts_label_is_adopted_and_not_deleted_unseen(
    api: Api, namespace: str, labels: dict[str, str]
) -> None:
    world = World(api, namespace, "")
    await world.make(SERVICE, "shop", spec=SELECTING)
    spec = {**SELECTING, "selector": {"app": "shop", HASH_LABEL: BLUE}}
    await world.make(SERVICE, "shop-blue", labels={**labels, HASH_LABEL: BLUE}, spec=spec)
    services = RevisionServices(api, namespace, "shop", "shop")
    await services.ensure_only([GREEN])
    assert await services.revisions() == {BLUE, GREEN}
    await services.ensure_only([GREEN])
    assert await services.revisions() == {GREEN}
