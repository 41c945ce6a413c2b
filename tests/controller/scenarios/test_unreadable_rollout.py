"""A pipeline that may not read a Rollout object does not compete with the controller."""

import pytest

from bluegreen import deploy_async
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, OWN_ROLLOUT
from bluegreen.errors import SpecError
from tests.backends.kubernetes.embedding import allow, declared, names_of

pytestmark = [pytest.mark.real, pytest.mark.cluster]


async def test_a_release_is_refused_before_it_changes_anything(cluster, world, monkeypatch):
    shop = await world.deploy(kind=OWN_ROLLOUT)
    groups = ["", "apps", "argoproj.io", "coordination.k8s.io", "discovery.k8s.io"]
    rules = [{"apiGroups": groups, "resources": ["*"], "verbs": ["*"]}]
    monkeypatch.setenv("KUBECONFIG", await allow(cluster, world.namespace, rules))
    with pytest.raises(SpecError, match=r"rollouts\.bluegreen\.dev"):
        await deploy_async(declared(world.namespace, "shop:v2"), backend="kubernetes")
    assert await shop.traffic() == list((await shop.versions()).values()) == ["v1"]
    assert await names_of(world.api, CONFIG_MAP, world.namespace) == []
