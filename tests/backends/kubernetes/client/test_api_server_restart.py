"""An API server that crashes and comes back: nobody takes what it says meanwhile for something that will not pass."""

import asyncio
import json

import pytest

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import connect
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, DESTINATION_RULE
from bluegreen.errors import BackendError
from tests.cluster.control_plane import ControlPlane

pytestmark = [pytest.mark.real, pytest.mark.cluster]
ROLE = "/apis/rbac.authorization.k8s.io/v1/namespaces/default"


@pytest.mark.nightly
async def test_a_restart_is_no_reason_to_give_up(own_cluster: ControlPlane) -> None:
    rule = {"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}
    own_cluster.ask("POST", f"{ROLE}/roles", json.dumps({"metadata": {"name": "engine"}, "rules": [rule]}))
    group = "rbac.authorization.k8s.io"
    role = {"apiGroup": group, "kind": "Role", "name": "engine"}
    binding = {"metadata": {"name": "engine"}, "roleRef": role, "subjects": [{**role, "kind": "User"}]}
    own_cluster.ask("POST", f"{ROLE}/rolebindings", json.dumps(binding))
    failures: list[BackendError] = []
    async with connect(kubeconfig=str(own_cluster.kubeconfig_of("engine"))) as api, Informers(api) as caches:
        maps = caches.of(CONFIG_MAP, "default")

        async def ask() -> None:
            while True:
                for kind in (CONFIG_MAP, DESTINATION_RULE):
                    try:
                        await api.list(kind, "default")
                    except BackendError as error:
                        failures.append(error)
                await asyncio.sleep(0.02)

        await api.create(CONFIG_MAP, "default", {"metadata": {"name": "one"}})
        await maps.newer("0", "default")
        _, seen = await api.list(CONFIG_MAP, "default")
        waiting = asyncio.create_task(maps.newer(seen, "default"))
        asking = asyncio.create_task(ask())
        own_cluster.kill_api_server()
        await own_cluster.start_api_server()
        await api.delete(CONFIG_MAP, "default", "one")
        async with asyncio.timeout(60):
            await waiting
        asking.cancel()
    assert failures
    assert not [str(one) for one in failures if one.permanent]
