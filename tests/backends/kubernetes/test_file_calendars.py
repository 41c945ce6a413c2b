"""A release to a cluster, whose files have a closed ReleaseCalendar that the cluster lacks."""

import pytest

from bluegreen import deploy_async
from bluegreen.backends.kubernetes.client.kinds import NAMESPACE, SERVICE
from bluegreen.client.stores.calendars import freeze_object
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
