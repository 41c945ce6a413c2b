"""A Service that a layer has made or borrowed is released with those that the Rollout names itself."""

from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL
from bluegreen.backends.kubernetes.routers.marks import ARGO_MARK
from bluegreen.controller.reconcilers.service_cleanup import uses_service

ROUTERS = {
    "a Service for each revision": {"gatewayApi": {"rootService": "shop-all"}},
    "Services that take turns": {"gatewayApi": {"pools": ["shop-a", "shop-all-6d4f"]}},
}


def a_rollout(router: Any, **metadata: Any) -> Any:
    """A Rollout with this layer."""
    return {"metadata": {"name": "shop", **metadata}, "spec": {"policy": {"routers": [router]}}}


@pytest.mark.parametrize("router", ROUTERS.values(), ids=ROUTERS)
def test_a_layer_s_services_are_needed_until_their_rollout_goes(router: Any) -> None:
    service = {"metadata": {"name": "shop-all-6d4f", "labels": {HASH_LABEL: "6d4f"}}}
    assert uses_service(a_rollout(router), service, ())
    assert not uses_service(a_rollout(router, deletionTimestamp="2026-01-01T12:00:00Z"), service, ())
    managed = {"metadata": {**service["metadata"], "annotations": {ARGO_MARK: "shop"}}}
    assert not uses_service({"metadata": {"name": "shop"}}, managed, ()), "its policy has no such layer any more"
    other = {"metadata": {"name": "shop-all-7c9b", "labels": {HASH_LABEL: "6d4f"}}}
    assert not uses_service(a_rollout(router), other, ())
