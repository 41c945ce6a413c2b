"""`bluegreen get --watch` ends with the deletion of a Rollout object as it does for any other rollout."""

import asyncio
import subprocess

import pytest

from bluegreen.backends.kubernetes.client.kinds import ROLLOUT
from tests.cli.support import BLUEGREEN, environment, read_until
from tests.controller.failures.test_misspelled_specs import controller
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]


def start(cluster, namespace):
    words = [*BLUEGREEN, "get", "shop", "--watch", "--backend", "kubernetes", "--namespace", namespace]
    env = {**environment(), "KUBECONFIG": str(cluster.kubeconfig)}
    return subprocess.Popen(words, env=env, stdout=subprocess.PIPE, text=True)


async def test_get_reports_the_deletion(api, namespace, cluster, access):
    with controller(access, namespace):
        await World(api, namespace, namespace).deploy()
    with start(cluster, namespace) as command:
        try:
            await asyncio.to_thread(read_until, command, "Healthy")
            await api.delete(ROLLOUT, namespace, "shop")
            await asyncio.to_thread(read_until, command, "shop was deleted")
            assert command.wait(60) == 3
        finally:
            command.kill()
