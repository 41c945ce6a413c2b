"""The example operator, run by kopf in its own process."""

import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import pytest
import yaml

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, LEASE, REPLICA_SET, SERVICE, Kind
from tests.backends.kubernetes.embedding import names_of
from tests.backends.kubernetes.test_cli import bluegreen
from tests.backends.kubernetes.test_examples import image_behind
from tests.cluster.cluster import Cluster
from tests.cluster.programs import find
from tests.support.waiting import until

ROOT = Path(__file__).parents[3]
OPERATOR = ROOT / "examples" / "kopf_operator.py"
WEB_APP = Kind("example.com/v1", "WebApp", "webapps")


def test_the_operator_is_short_and_the_manual_names_it() -> None:
    page = (ROOT / "docs" / "how-to" / "use-the-library.md").read_text()
    assert len(OPERATOR.read_text().splitlines()) < 59
    assert f"`{OPERATOR.name}`" in page
    assert f"`{OPERATOR.stem}.yaml`" in page


@pytest.fixture
def start(cluster: Cluster, namespace: str) -> Iterator[Callable[[], subprocess.Popen[bytes]]]:
    """Return a function that starts the operator. Every process is killed after the test."""
    cluster.define([yaml.safe_load(OPERATOR.with_suffix(".yaml").read_text())])
    command = [sys.executable, "-m", "kopf", "run", str(OPERATOR), "--standalone", "--namespace", namespace]
    environment = {**os.environ, "KUBECONFIG": str(cluster.kubeconfig), "PYTHONPATH": str(ROOT)}
    processes: list[subprocess.Popen[bytes]] = []

    def started() -> subprocess.Popen[bytes]:
        processes.append(subprocess.Popen(command, env=environment))
        return processes[-1]

    yield started
    for process in processes:
        process.kill()
        process.wait()


@pytest.mark.nightly
@pytest.mark.real
@pytest.mark.cluster
@pytest.mark.timeout(400)
async def test_the_operator_finishes_a_release_after_it_was_killed_and_starts_afresh_for_a_recreated_object(
    cluster: Cluster, api: Api, namespace: str, start: Callable[[], subprocess.Popen[bytes]]
) -> None:
    async def shows(phase: str, image: str) -> bool:
        with suppress(NotFound):
            status = (await api.get(WEB_APP, namespace, "shop")).get("status") or {}
            return (status.get("phase"), await image_behind(api, namespace, "shop")()) == (phase, image)
        return False

    async def create(image: str) -> bool:
        with suppress(NotFound):  # a new kind is not served at once
            return bool(await api.create(WEB_APP, namespace, {"metadata": {"name": "shop"}, "spec": {"image": image}}))
        return False

    async def gone(*kinds: Kind) -> bool:
        return not any([await names_of(api, kind, namespace) for kind in kinds])

    await until(lambda: create("shop:v1"))
    operator = start()
    await until(lambda: shows("Healthy", "shop:v1"))
    await api.patch(WEB_APP, namespace, "shop", {"spec": {"image": "shop:v2", "autoPromote": False}})
    await until(lambda: shows("Paused", "shop:v1"))
    status = (await api.get(WEB_APP, namespace, "shop"))["status"]
    assert status["observedGeneration"] == 2
    assert status["conditions"] == [{"type": "Ready", "status": "False", "observedGeneration": 2}]
    replica_sets = await names_of(api, REPLICA_SET, namespace)

    operator.kill()
    operator.wait()
    operator = start()

    async def took_over() -> bool:
        holder = (await api.get(LEASE, namespace, "bluegreen-shop"))["spec"].get("holderIdentity", "")
        return f"(process {operator.pid})" in holder

    await until(took_over)
    assert await shows("Paused", "shop:v1")
    assert f"(process {operator.pid})" in bluegreen(cluster.kubeconfig, namespace, "promote")
    await until(lambda: shows("Healthy", "shop:v2"))
    assert await names_of(api, REPLICA_SET, namespace) == replica_sets

    await api.patch(WEB_APP, namespace, "shop", {"spec": None})
    await until(lambda: shows("Error", "shop:v2"))
    kubectl = [find("kubectl"), f"--kubeconfig={cluster.kubeconfig}", f"--namespace={namespace}"]
    for image in ("shop:v4", "shop:v5"):
        await api.patch(WEB_APP, namespace, "shop", {"spec": {"image": image}})
        subprocess.run([*kubectl, "wait", "--for=condition=Ready", "webapp/shop", "--timeout=100s"], check=True)
        assert await image_behind(api, namespace, "shop")() == image

    operator.terminate()
    assert (operator.wait(60), await shows("Healthy", "shop:v5")) == (0, True)
    operator = start()
    await api.delete(WEB_APP, namespace, "shop")
    await until(lambda: gone(WEB_APP))
    await create("shop:v3")
    await until(lambda: shows("Healthy", "shop:v3"))
    await api.delete(WEB_APP, namespace, "shop")
    await until(lambda: gone(WEB_APP, CONFIG_MAP, LEASE, REPLICA_SET, SERVICE), within_s=120)
    operator.terminate()
    assert operator.wait(60) == 0
