"""A release to a cluster, whose files have a closed ReleaseCalendar that the cluster lacks."""

import pytest
import yaml

from bluegreen import deploy_async
from bluegreen.backends.kubernetes.client.kinds import NAMESPACE, ROLLOUT, SERVICE
from bluegreen.deployment.stores.calendars import freeze_object
from bluegreen.errors import CommandError
from tests.cli.support import Manifest

pytestmark = [pytest.mark.real, pytest.mark.cluster]


@pytest.mark.parametrize("labels", [{}, {"tier": "live"}])
async def test_it_is_refused_before_the_first_write(cluster, api, namespace, tmp_path, monkeypatch, labels):
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    await api.patch(NAMESPACE, "", namespace, {"metadata": {"labels": labels}})
    calendar = freeze_object(namespace, "sale", None)
    calendar["spec"]["namespaceSelector"]["matchLabels"] |= labels
    path = Manifest(tmp_path / "shop.yaml", 80, 81).write(more=[calendar])
    with pytest.raises(CommandError, match=r"ReleaseCalendar .* is not installed"):
        await deploy_async(path, backend="kubernetes", namespace=namespace, timeout_s=60)
    assert not (await api.list(SERVICE, namespace))[0]


async def test_a_first_release_is_refused_before_its_workload_exists(cluster, namespace, tmp_path, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    spec = {
        "replicas": 1,
        "workloadRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "shop"},
        "strategy": {"blueGreen": {"activeService": "shop"}},
    }
    rollout = {"apiVersion": ROLLOUT.version, "kind": ROLLOUT.name, "metadata": {"name": "shop"}, "spec": spec}
    path = tmp_path / "shop.yaml"
    path.write_text(yaml.safe_dump_all([rollout, freeze_object(namespace, "sale", None)]))
    with pytest.raises(CommandError, match=r"ReleaseCalendar .* is not installed"):
        await deploy_async(path, backend="kubernetes", namespace=namespace, timeout_s=60)
