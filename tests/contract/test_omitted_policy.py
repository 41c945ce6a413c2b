"""A router or a gate is dropped only by a policy that leaves it out, never because the policy itself was left out."""

import asyncio
from collections.abc import Generator
from contextlib import contextmanager
from unittest.mock import patch

import pytest

from bluegreen.backends import router_plugins
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT_POLICY
from bluegreen.core.exit_code import Exit
from bluegreen.core.snapshot import Nothing, RouterState
from bluegreen.errors import SpecError
from tests.contract.edited import Objects, container, edited
from tests.contract.manifest import NAME
from tests.contract.modes import scenario
from tests.contract.shop import COLD, Shop
from tests.contract.users import ControllerUser, EnginesUser


class Gateway:
    """Stands in for nginx, which cannot run in virtual time."""

    name = "nginx"

    def __init__(self) -> None:
        self.state = RouterState(Nothing(), "0")

    async def observe(self) -> RouterState:
        return self.state

    async def prepare(self, _targets: object) -> None:
        pass

    async def point(self, _slot: object, revision: str, *, if_version: str) -> None:
        self.state = RouterState(revision, f"{if_version}+")

    async def changed(self) -> None:
        await asyncio.Future()


@contextmanager
def gateway() -> Generator[Gateway]:
    router = Gateway()
    with patch.object(router_plugins, "find", lambda *_: lambda _context: router):
        yield router


def with_port(objects: Objects) -> None:
    container(objects)["ports"] = [{"containerPort": 8080}]


def with_gateway(objects: Objects) -> None:
    with_port(objects)
    objects["RolloutPolicy"]["spec"]["routers"] = [{"service": {}}, {"nginx": {}}]


def without_policy(objects: Objects) -> None:
    with_port(objects)
    del objects["RolloutPolicy"]


async def release_v1(shop: Shop) -> None:
    await shop.user.sync(edited(shop, "v1", with_gateway, **COLD))
    await shop.serves("v1")
    await shop.becomes("Healthy")


@scenario()
async def test_a_rollout_without_its_policy_releases_nothing(shop: Shop) -> None:
    with gateway() as nginx:
        await release_v1(shop)
        manifest = edited(shop, "v2", without_policy)
        if isinstance(shop.user, ControllerUser):
            await shop.user._api.delete(ROLLOUT_POLICY, shop.namespace, NAME)  # as a GitOps tool prunes it
            await shop.user.sync(manifest)
            await shop.becomes("Degraded")
        elif isinstance(shop.user, EnginesUser):
            with pytest.raises(SpecError, match="nginx"):
                await shop.user.sync(manifest)
        else:
            assert await shop.user.run(manifest) == Exit.BAD_INPUT
        await shop.settle()
        assert (shop.served, shop.world.ready("v1"), shop.world.replicas("v2")) == (["v1"], 2, 0)
        assert nginx.state.active == await shop.revision("v1")

        await shop.user.sync(edited(shop, "v2", with_gateway))
        await shop.serves("v2")
        await shop.becomes("Healthy")
        assert nginx.state.active == await shop.revision("v2")


@scenario(needs="no supervisor")
async def test_a_job_that_would_supervise_is_refused_too(shop: Shop) -> None:
    with gateway():
        await release_v1(shop)
        await shop.user.stop()
        assert await shop.user.run(edited(shop, "v2", without_policy)) == Exit.BAD_INPUT
        assert (shop.served, shop.world.answering, shop.world.replicas("v2")) == (["v1"], "v1", 0)


@scenario()
async def test_a_policy_without_the_router_removes_it_and_can_then_be_left_out(shop: Shop) -> None:
    with gateway() as nginx:
        await release_v1(shop)
        before = nginx.state.active
        await shop.user.sync(edited(shop, "v2", with_port))
        await shop.serves("v2")
        await shop.becomes("Healthy")
        if isinstance(shop.user, ControllerUser):
            await shop.user._api.delete(ROLLOUT_POLICY, shop.namespace, NAME)
        await shop.user.sync(edited(shop, "v3", without_policy))
        await shop.serves("v3")
        assert nginx.state.active == before


def frozen(objects: Objects) -> None:
    with_port(objects)
    objects["RolloutPolicy"]["spec"]["windows"] = [{"kind": "deny"}]


@scenario(needs="a stored policy")
async def test_a_rollout_without_its_policy_passes_no_window_but_can_go_back(shop: Shop) -> None:
    await shop.user.sync(edited(shop, "v1", with_port))
    await shop.serves("v1")
    await shop.becomes("Healthy")
    await shop.user.sync(edited(shop, "v2", frozen))
    await shop.becomes("Paused")
    manifest = edited(shop, "v2", without_policy)
    if isinstance(shop.user, EnginesUser):
        with pytest.raises(SpecError, match="windows"):
            await shop.user.sync(manifest)
    else:
        assert await shop.user.run(manifest) == Exit.BAD_INPUT
    await shop.settle()
    assert (shop.served, await shop.phase()) == (["v1"], "Paused")
    await shop.user.sync(edited(shop, "v1", without_policy))
    await shop.becomes("Healthy")
