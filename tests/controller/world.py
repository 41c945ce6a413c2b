"""One controller for all tests of a module that ask for a `world`, each of which has a namespace of its own in it.

A pytest plugin. The controller is the program that users run, with the rights that it says it needs. It runs beside the
tests, since their process has imported all of it, and minds the rollouts that have its label: others may share the
cluster.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Coroutine, Generator, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from json import dumps
from pathlib import Path
from typing import Any, Final
from unittest.mock import patch
from uuid import uuid4

import pytest
import yaml
from attrs import frozen

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import (
    INSTANCE,
    OWN_ROLLOUT,
    ROLLOUT,
    ROLLOUT_POLICY,
    SERVICE,
    Kind,
    Object,
)
from bluegreen.controller.controller import Controller
from bluegreen.controller.install import bluegreen_crds
from bluegreen.controller.install.rbac import controller_rules
from bluegreen.controller.manager import ManagerOptions, run_manager
from tests.cluster.cluster import Cluster
from tests.controller.shop import ACTIVE, PREVIEW, Shop, template
from tests.controller.watching import There, watch_until
from tests.support.waiting import WITHIN_S, until

RBAC: Final = "rbac.authorization.k8s.io"
QUOTA: Final = Kind("v1", "ResourceQuota", "resourcequotas")
AT_ONCE: Final = {"settleSeconds": 0, "drain": {"minSeconds": 0}}
"""No waiting for anybody but pods: nothing sends requests here."""


class Faults(logging.Handler):
    """What goes wrong in a controller itself, with the traceback."""

    def __init__(self) -> None:
        super().__init__()
        self.found: list[str] = []

    def emit(self, record: logging.LogRecord) -> None:
        """Takes down a fault; all else is for whoever reads why a test failed."""
        if record.exc_info:
            self.found.append(self.format(record))


@frozen
class Minding:
    """A controller that runs."""

    instance: str
    faults: Faults
    cache: Informers


@pytest.fixture(scope="session")
def access(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The kubeconfig of an account with the rights that the controller says it needs; our kinds are there, too."""
    cluster.define(bluegreen_crds())
    path = tmp_path_factory.mktemp("access") / "kubeconfig"
    path.write_text(account(cluster, f"test-{uuid4().hex[:8]}"))
    return path


@pytest.fixture(scope="module")
def minding(cluster: Cluster, access: Path) -> Iterator[Minding]:
    """The controller of a module's tests."""

    def create_controller(*arguments: Any, **keywords: Any) -> Controller:
        created.set_result(Controller(*arguments, **keywords))
        return created.result()

    created: Future[Controller] = Future()
    faults = Faults()
    log = logging.getLogger("bluegreen")
    instance = f"test-{uuid4().hex[:8]}"
    options = ManagerOptions(str(access), instance=instance, qps=1000, metrics_port=0, leader_elect=False)
    log.addHandler(faults)
    log.setLevel(logging.INFO)
    with cluster.network.entered(), ExitStack() as stack:
        with patch("bluegreen.controller.manager.Controller", create_controller):
            stack.enter_context(beside(run_manager(options)))
            controller = created.result(WITHIN_S)
        yield Minding(instance, faults, controller.informers)
    log.setLevel(logging.NOTSET)
    log.removeHandler(faults)


@contextmanager
def beside(work: Coroutine[Any, Any, None]) -> Generator[None]:
    """Has something run for as long as the block lasts, in a thread of its own: each test has another event loop."""

    async def run() -> None:
        running.set_result((asyncio.get_running_loop(), asyncio.current_task()))
        with suppress(asyncio.CancelledError):
            await work

    running: Future[Any] = Future()
    with ThreadPoolExecutor(1, "controller") as threads:
        done = threads.submit(asyncio.run, run())
        loop, task = running.result()
        try:
            yield
        finally:
            loop.call_soon_threadsafe(task.cancel)
            done.result()


def account(cluster: Cluster, name: str) -> str:
    """The kubeconfig of a new account with the controller's rights."""
    account = {"kind": "ServiceAccount", "name": name, "namespace": "default"}
    role = {"apiGroup": RBAC, "kind": "ClusterRole", "name": name}
    accounts, roles = "/api/v1/namespaces/default/serviceaccounts", f"/apis/{RBAC}/v1/clusterrole"
    cluster.ask("POST", accounts, dumps({"metadata": {"name": name}}))
    cluster.ask("POST", f"{roles}s", dumps({"metadata": {"name": name}, "rules": controller_rules(namespaced=False)}))
    binding = {"metadata": {"name": name}, "roleRef": role, "subjects": [account]}
    cluster.ask("POST", f"{roles}bindings", dumps(binding))
    token = cluster.ask("POST", f"{accounts}/{name}/token", dumps({"spec": {}}))["status"]["token"]
    access = yaml.safe_load(cluster.kubeconfig.read_text())
    access["users"][0]["user"] = {"token": token}
    return yaml.safe_dump(access)


@frozen
class World:
    """A namespace whose rollouts are minded."""

    api: Api
    namespace: str
    instance: str
    cache: Informers | None = None
    """The controller's cache, if it runs in this process."""

    async def deploy(self, version: str | None = "v1", **declared: Any) -> Shop:
        """A shop whose first version is healthy; None: its template stands elsewhere. See `declare`."""
        shop = await self.declare(template(version) if version else None, **declared)
        await shop.becomes("Healthy")
        return shop

    async def declare(
        self,
        template: Object | None,
        *,
        strategy: Object | None = None,
        policy: Object | None = None,
        kind: Kind = ROLLOUT,
        **spec: Any,
    ) -> Shop:
        """A Rollout with its Services and its policy; nobody waits for it. `strategy` is what `spec.strategy.blueGreen`
        has beside the Services, `policy` more of the RolloutPolicy, `spec` more of the Rollout's."""
        selecting = {"selector": {"app": "shop"}, "ports": [{"port": 80}]}
        await self.make(SERVICE, PREVIEW, spec=selecting)
        active = await self.make(SERVICE, ACTIVE, spec=selecting)
        policy = {**AT_ONCE, **(policy or {})}
        if kind is OWN_ROLLOUT:
            spec["policy"] = policy
        else:
            await self.make(ROLLOUT_POLICY, "shop", spec={"rolloutRef": {"name": "shop"}, **policy})
        blue_green = {"activeService": ACTIVE, "previewService": PREVIEW, **(strategy or {})}
        body: dict[str, Any] = {"selector": {"matchLabels": {"app": "shop"}}, "strategy": {"blueGreen": blue_green}}
        body |= {"template": template} if template else {}
        await self.make(kind, "shop", labels={INSTANCE: self.instance}, spec={**body, **spec})
        return Shop(self.api, self.namespace, active["metadata"]["resourceVersion"], kind)

    async def until(self, kind: Kind, holds: Callable[[There], Any], what: str) -> There:
        """Watch the objects of a kind, and return them as soon as `holds` is true for them."""
        return await watch_until(self.api, kind, self.namespace, holds, what)

    async def forbid_pods(self) -> None:
        """Lets no pod be made any more."""
        await self.make(QUOTA, "none", spec={"hard": {"pods": "0"}})
        # The API server goes by a quota's status, which its controller writes later.
        await self.until(QUOTA, lambda found: found["none"].get("status", {}).get("used"), "the quota counts")

    async def make(self, kind: Kind, name: str, *, labels: Object | None = None, **body: Any) -> Object:
        """Create an object. For a policy, also wait until the controller has it: no release waits for a policy."""
        metadata = {"name": name, "labels": labels or {}}
        created = await self.api.create(kind, self.namespace, {"metadata": metadata, **body})
        if kind is ROLLOUT_POLICY:
            await self.until_cached(created)
        return created

    async def until_cached(self, policy: Object) -> None:
        """Wait until the controller has this version of a RolloutPolicy. Do nothing if its cache is unknown."""
        metadata = policy["metadata"]

        def is_cached() -> bool:
            policies = self.cache.synced(ROLLOUT_POLICY, self.namespace)
            cached = policies and policies.get(self.namespace, metadata["name"])
            return bool(cached) and cached["metadata"]["resourceVersion"] == metadata["resourceVersion"]

        await until(lambda: not self.cache or is_cached())


@pytest.fixture
def world(api: Api, namespace: str, minding: Minding) -> Generator[World]:
    """A namespace for this test, which fails when the controller has a fault that concerns it."""
    yield World(api, namespace, minding.instance, minding.cache)
    assert not [one for one in minding.faults.found if namespace in one]
