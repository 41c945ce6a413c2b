"""A release to a cluster, whose files have a closed ReleaseCalendar that the cluster lacks."""

import pytest

from bluegreen import deploy_async
from bluegreen.backends.kubernetes.client.kinds import SERVICE
from bluegreen.deployment.stores.calendars import freeze_object
from bluegreen.errors import CommandError
from tests.cli.support import Manifest

pytestmark = [pytest.mark.real, pytest.mark.cluster]


async def test_it_is_refused_before_the_first_write(cluster, api, namespace, tmp_path, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    path = Manifest(tmp_path / "shop.yaml", 80, 81).write(more=[freeze_object(namespace, "sale", None)])
    with pytest.raises(CommandError, match=r"ReleaseCalendar .* is not installed"):
        await deploy_async(path, backend="kubernetes", namespace=namespace, timeout_s=60)
    assert not (await api.list(SERVICE, namespace))[0]
