"""Many Rollouts are deleted at once."""

from __future__ import annotations

import pytest

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, INSTANCE, ROLLOUT, SERVICE, annotations_of
from bluegreen.backends.kubernetes.routers.marks import ARGO_MARK
from bluegreen.backends.kubernetes.workloads.restore_evidence import SERVICE_UID
from tests.cluster.cluster import Cluster
from tests.controller.measured import USER, allow, minded
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300), pytest.mark.usefixtures("access")]
DELETED = 20


@pytest.mark.alone  # the controller of any other test would clean up these Services
async def test_services_of_deleted_rollouts_share_lists_and_another_instances_service_is_kept(
    cluster: Cluster, api: Api, namespace: str
) -> None:
    world = World(api, namespace, "")
    await allow(world)
    spec = {"strategy": {"blueGreen": {"activeService": "foreign"}}}
    await world.make(ROLLOUT, "foreign", labels={INSTANCE: "another-instance"}, spec=spec)
    for name in ("foreign", *(f"deleted-{number}" for number in range(DELETED))):
        selector = {"app": name, HASH_LABEL: "abc"}
        service = await world.make(SERVICE, name, spec={"selector": selector, "clusterIP": "None"})
        annotations = {SERVICE_UID: service["metadata"]["uid"], ARGO_MARK: name}
        await api.patch(SERVICE, namespace, name, {"metadata": {"annotations": annotations}})

    def managed(services) -> list[str]:
        return [name for name, service in services.items() if ARGO_MARK in annotations_of(service)]

    async with minded(cluster, world):
        services = await world.until(SERVICE, lambda found: len(managed(found)) <= 1, "the Services are released")
    assert [name for name, service in services.items() if HASH_LABEL in service["spec"]["selector"]] == ["foreign"]
    lists = cluster.asked(USER, namespace)["list", "rollouts"] - 2  # the cache lists both kinds once
    assert 0 < lists < 2 * DELETED, "fewer than both kinds for each Service"
