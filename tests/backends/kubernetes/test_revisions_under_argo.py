"""Which revisions count as rollbacks under Argo's controller, after bluegreen's controller has renumbered them."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL
from bluegreen.backends.kubernetes.known_revisions import Revisions
from bluegreen.backends.kubernetes.workloads.revisions import ARGO_REVISION, ORDINAL


def pods(image):
    return {"metadata": {"labels": {"app": "shop"}}, "spec": {"containers": [{"name": "shop", "image": image}]}}


def replica_set(image, ordinal, number):
    template = pods(image)
    template["metadata"]["labels"][HASH_LABEL] = image
    metadata = {
        "name": image,
        "creationTimestamp": "2026-01-01T00:00:00Z",
        "annotations": {ORDINAL: str(ordinal), ARGO_REVISION: str(number)},
        "ownerReferences": [{"controller": True, "uid": "shop"}],
    }
    return {"metadata": metadata, "spec": {"template": template}}


@pytest.mark.parametrize(("stable", "exempt"), [("v1", ["v1"]), ("v2", ["v1", "v2"])])
async def test_the_order_of_creation_decides(stable, exempt):
    api = SimpleNamespace(list=AsyncMock(return_value=([replica_set("v1", 1, 3), replica_set("v2", 2, 2)], "1")))
    body = {
        "metadata": {"uid": "shop", "generation": 1, "resourceVersion": "1"},
        "spec": {"template": pods(stable)},
        "status": {"stableRS": stable, "currentPodHash": stable},
    }
    revisions = Revisions(api, None, SimpleNamespace(namespace="default"), body)
    assert [image for image in ("v1", "v2", "v3") if await revisions.is_exempt(pods(image))] == exempt
