"""`bluegreen restart` on the test cluster."""

import asyncio
import os
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT
from bluegreen.client.cluster_restart import restart_pods
from bluegreen.client.controlled import client
from bluegreen.client.output import LoggedProgress
from bluegreen.client.signals import StopSignal
from bluegreen.core.exit_code import Exit
from tests.cli.support import BLUEGREEN, ROOT, Manifest
from tests.cluster.cluster import Cluster
from tests.controller.reconcilers.rollout.test_pod_restarts import minded, spec_of, status, uids

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(240), pytest.mark.nightly]


@pytest.fixture
def cli(cluster: Cluster, namespace: str) -> Callable[..., subprocess.CompletedProcess[str]]:
    """Run a command in the test's namespace, and check its exit code."""

    def run(*words: str, code: Exit = Exit.OK) -> subprocess.CompletedProcess[str]:
        argv = [*BLUEGREEN, *words, "--backend", "kubernetes", "-n", namespace, "--timeout", "120"]
        env = {**os.environ, "KUBECONFIG": str(cluster.kubeconfig)}
        done = subprocess.run(argv, cwd=ROOT, env=env, capture_output=True, text=True, check=False)
        assert done.returncode == code, done.stdout + done.stderr
        return done

    return run


async def test_the_command_waits_until_the_controller_has_replaced_the_pods(
    cli, cluster: Cluster, api: Api, namespace: str
) -> None:
    async with minded(cluster, api, namespace, spec_of("v1", 2)):
        revision = (await status(api, namespace))["stableRS"]
        before = await uids(api, namespace, revision)
        done = await asyncio.to_thread(cli, "restart", "shop")
        after = await uids(api, namespace, revision)
    assert done.stdout.endswith(f"Restarted {namespace}/shop\n")
    assert (len(after), after & before) == (2, set())


async def test_a_rollout_object_without_a_controller_is_reported(
    api: Api, namespace: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(client, "ANSWER_S", 0)
    await api.create(ROLLOUT, namespace, {"metadata": {"name": "shop"}, "spec": spec_of("v1", 1)})
    ending = await restart_pods(api, ROLLOUT, namespace, "shop", LoggedProgress(), StopSignal())
    assert ending.code is Exit.TIMED_OUT
    assert ending.reason.startswith("no controller has observed Rollout shop, so no pod was restarted")


def test_a_rollout_without_a_rollout_object_is_refused(cli, tmp_path: Path) -> None:
    cli("run", "-f", Manifest(tmp_path / "shop.yaml", 80, 81).write(replicas=0))
    assert "only a controller restarts pods" in cli("restart", "shop", code=Exit.BAD_INPUT).stderr
