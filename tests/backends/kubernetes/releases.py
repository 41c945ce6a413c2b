"""Drives a router through a release from revision `OLD` to revision `NEW`, without an engine or pods."""

from __future__ import annotations

from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, REPLICA_SET, ROLLOUT_LABEL
from bluegreen.backends.kubernetes.workloads.revisions import ORDINAL, STABLE
from bluegreen.core.snapshot import RouterState, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import PermanentBackendError
from bluegreen.ports import Router
from tests.backends.kubernetes import shop

OLD, NEW, NEXT = (RevisionId(letter * 10) for letter in "abc")


async def create_replica_sets(api: Api, namespace: str, stable: RevisionId = OLD, **containers: Any) -> None:
    """Create an empty ReplicaSet for each revision. `containers` has more container fields by revision."""
    for ordinal, revision in enumerate((OLD, NEW, NEXT), start=1):
        labels = {**shop.LABELS, HASH_LABEL: revision}
        container = {"name": "shop", "image": "shop", **containers.get(revision, {})}
        template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
        metadata = {
            "name": f"shop-{revision}",
            "labels": {ROLLOUT_LABEL: "shop", HASH_LABEL: revision},
            "annotations": {ORDINAL: str(ordinal), **({STABLE: "true"} if revision == stable else {})},
        }
        spec = {"replicas": 0, "selector": {"matchLabels": labels}, "template": template}
        await api.create(REPLICA_SET, namespace, {"metadata": metadata, "spec": spec})


async def point(router: Router, revision: RevisionId, slot: Slot = Slot.ACTIVE) -> RouterState:
    """Switch a route, and return the router's new state."""
    await router.point(slot, revision, if_version=(await router.observe()).token(slot))
    return await router.observe()


async def promote(router: Router) -> None:
    """Take over with `OLD`, and then switch the preview, if there is one, and live traffic to `NEW`."""
    await router.prepare([Target(OLD), Target(NEW)])
    if (await point(router, OLD)).preview is not None:
        await point(router, NEW, Slot.PREVIEW)
    assert (await point(router, NEW)).active == NEW


async def assert_only_rollback_works(router: Router, problem: str) -> None:
    """Check that `problem` holds up the promotion to `NEW` and refuses `NEXT`, but that a rollback converges."""
    state = await router.observe()
    assert not state.converged
    assert problem in state.note
    assert problem in state._warning
    with pytest.raises(PermanentBackendError) as refusal:
        await router.prepare([Target(OLD, ("10.244.0.9:80",)), Target(NEW), Target(NEXT)])
    assert problem in str(refusal.value)
    assert (await router.observe()).prepared == {Target(OLD, ("10.244.0.9:80",)), Target(NEW)}
    state = await point(router, OLD)
    assert (state.active, state.converged) == (OLD, True)
