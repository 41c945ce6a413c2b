"""Who is told that a release waits for a person finds the new revision behind the preview."""

import pytest

from bluegreen import Engine, Healthy, Paused
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes import Connection
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, SERVICE
from tests.backends.kubernetes.witness import SOON_S, expose, version

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]


async def test_paused_means_that_the_preview_service_selects_the_revision(api, caches, namespace):
    await expose(api, namespace)
    releases = [version(namespace, number, auto_promotion_enabled=False) for number in range(1, 7)]
    async with (
        kubernetes.backend_for(releases[0], Connection(api, caches)) as backend,
        Engine(releases[0], backend) as engine,
    ):
        await engine.wait_for(Healthy, timeout_s=SOON_S)
        for release in releases[1:]:
            revision = await engine.apply(release)
            await engine.wait_for(Paused, timeout_s=SOON_S)
            preview = await api.get(SERVICE, namespace, "shop-preview")
            assert preview["spec"]["selector"][HASH_LABEL] == revision
