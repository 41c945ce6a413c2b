"""A Rollout is deleted and created again before the garbage collector has deleted its ReplicaSets."""

import asyncio
import copy

import pytest

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, OWN_ROLLOUT, REPLICA_SET, ROLLOUT, ROLLOUT_LABEL
from bluegreen.backends.kubernetes.owners import owner_reference
from bluegreen.backends.kubernetes.workloads.deleted_owners import split_by_owner
from tests.controller.reconcilers.test_service_cleanup import NAME, play
from tests.controller.simulated.api import SimulatedApi
from tests.controller.simulated.server import Server


def delete_without_garbage_collection(cluster):
    """Delete the Rollout, and return the name of its ReplicaSet, which still refers to it."""
    (replica_set,) = cluster.server.select(REPLICA_SET, NAME)
    metadata = copy.deepcopy(replica_set["metadata"])
    cluster.delete("orphan")
    owners = {"ownerReferences": metadata["ownerReferences"]}
    cluster.server.patch(REPLICA_SET, NAME, metadata["name"], {"metadata": owners})
    return metadata["name"]


@pytest.mark.parametrize("absent_s", [0, 5], ids=["at once", "after the Service cleanup"])
@pytest.mark.parametrize("collected_after_s", [0.01, 0.5, 20])
@pytest.mark.parametrize("image", ["shop:v0", "shop:v7"])
def test_the_new_rollout_becomes_healthy_on_replicasets_of_its_own(image, collected_after_s, absent_s):
    async def scene(cluster):
        spec = copy.deepcopy(cluster.team.rollout(NAME)["spec"])
        spec["template"]["spec"]["containers"][0]["image"] = image
        spec["strategy"]["blueGreen"]["autoPromotionEnabled"] = True
        old_revision = cluster.service()["spec"]["selector"][HASH_LABEL]
        doomed = delete_without_garbage_collection(cluster)
        if absent_s:
            await asyncio.sleep(absent_s)
        cluster.server.create(ROLLOUT, NAME, {"metadata": {"name": NAME}, "spec": spec})
        await asyncio.sleep(collected_after_s)
        status = cluster.team.rollout(NAME).get("status", {})
        assert status.get("stableRS") != old_revision
        assert status.get("replicas", 0) <= (0 if image == "shop:v0" else 2), "only the new pods count"
        if absent_s:
            assert cluster.service()["spec"]["selector"].get(HASH_LABEL) != old_revision
        cluster.server.delete(REPLICA_SET, NAME, doomed)
        await asyncio.sleep(60)
        assert cluster.team.rollout(NAME)["status"]["phase"] == "Healthy"
        assert list(cluster.reached(NAME)) == [image, image]
        cluster.team.dark.clear()  # deleting a Rollout deletes its pods

    play(scene)


def test_the_replicaset_of_a_deleted_rollout_of_argos_controller_is_not_adopted():
    async def scene(cluster):
        spec = copy.deepcopy(cluster.team.rollout(NAME)["spec"])
        doomed = delete_without_garbage_collection(cluster)
        cluster.server.patch(REPLICA_SET, NAME, doomed, {"metadata": {"labels": {ROLLOUT_LABEL: None}}})
        cluster.server.create(ROLLOUT, NAME, {"metadata": {"name": NAME}, "spec": spec})
        await asyncio.sleep(20)
        assert ROLLOUT_LABEL not in cluster.server.get(REPLICA_SET, NAME, doomed)["metadata"]["labels"]

    play(scene)


@pytest.mark.parametrize("kind", [ROLLOUT, OWN_ROLLOUT], ids=lambda kind: kind.group)
async def test_only_a_replicaset_whose_owners_are_all_deleted_rollouts_is_garbage(kind):
    server = Server()
    rollout = server.create(kind, NAME, {"metadata": {"name": NAME}, "spec": {}})
    live = owner_reference({"apiVersion": kind.version, "kind": kind.name, "metadata": rollout["metadata"]})
    replaced = {**live, "uid": "earlier"}
    deleted = {**live, "name": "other", "uid": "other"}
    deployment = {"apiVersion": "apps/v1", "kind": "Deployment", "name": NAME, "uid": "deployment"}

    def owned_by(*references):
        return {"metadata": {"namespace": NAME, "ownerReferences": references}}

    staying = [owned_by(), owned_by(live), owned_by(deployment), owned_by(deleted, deployment)]
    garbage = [owned_by(replaced), owned_by(deleted)]
    assert await split_by_owner(SimulatedApi(server), [*garbage, *staying], None) == (staying, garbage)
