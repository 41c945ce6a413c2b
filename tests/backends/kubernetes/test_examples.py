"""What the examples do on a cluster: a CI job, and a controller of one's own."""

import asyncio
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest
import yaml

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, SERVICE, Kind
from bluegreen.controller.install import argo_crds, bluegreen_crds
from examples import ci_release, custom_controller, embedded_controller
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.replicasets import replica_sets
from tests.cluster.cluster import Cluster
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]
ROOT = Path(__file__).parents[3]


def image_behind(api: Api, namespace: str, service: str) -> Callable[[], Awaitable[str]]:
    """What asks for the image of the revision that a Service selects; empty as long as it selects none."""

    async def ask() -> str:
        selector = (await api.get(SERVICE, namespace, service))["spec"]["selector"]
        known = {one["metadata"]["labels"][HASH_LABEL]: one for one in (await replica_sets(api, namespace)).values()}
        found = known.get(selector.get(HASH_LABEL, ""))
        return found["spec"]["template"]["spec"]["containers"][0]["image"] if found else ""

    return ask


@pytest.fixture
def manifest(tmp_path: Path, namespace: str) -> str:
    """The example's manifest, for a namespace of its own, with nothing to wait for."""
    documents = list(yaml.safe_load_all((ROOT / "examples" / "minimal.yaml").read_text()))
    for one in documents:
        one["metadata"]["namespace"] = namespace
        if one["kind"] == "Rollout":
            one["spec"]["template"] = shop.template()
            one["spec"]["strategy"]["blueGreen"]["scaleDownDelaySeconds"] = 1
        if one["kind"] == "RolloutPolicy":
            one["spec"]["settleSeconds"] = 0
    path = tmp_path / "shop.yaml"
    path.write_text(yaml.safe_dump_all(documents))
    return str(path)


async def test_a_ci_job_releases_and_says_what_became_of_it(
    cluster: Cluster, api: Api, namespace: str, manifest: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    await shop.expose(api, namespace, "shop")
    await shop.expose(api, namespace, "shop-preview")
    image = image_behind(api, namespace, "shop")
    for wanted in ("shop:v1", "shop:v2"):
        job = await asyncio.create_subprocess_exec(
            sys.executable, "-m", ci_release.__name__, manifest, wanted, cwd=ROOT
        )
        assert await job.wait() == 0
        assert await image() == wanted


async def test_a_controller_of_ones_own_minds_objects_of_its_own_kind(
    cluster: Cluster, api: Api, namespace: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    definition = yaml.safe_load((ROOT / "examples" / "custom_controller.yaml").read_text())
    cluster.define([definition])
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    await shop.expose(api, namespace, "books", selector={"app": "books"})
    await until(lambda: served(api, namespace))
    await api.create(custom_controller.SHOP, namespace, {"metadata": {"name": "books"}, "spec": {"image": "books:v1"}})
    await api.create(custom_controller.SHOP, namespace, {"metadata": {"name": "a-shop-without-spec"}})
    image = image_behind(api, namespace, "books")
    minding = asyncio.create_task(custom_controller.control(namespace))
    try:
        for wanted in ("books:v1", "books:v2"):
            await api.patch(custom_controller.SHOP, namespace, "books", {"spec": {"image": wanted}})

            async def there(wanted: str = wanted) -> bool:
                assert not minding.done()
                return await image() == wanted

            await until(there, within_s=30)
    finally:
        minding.cancel()
        await asyncio.gather(minding, return_exceptions=True)


async def test_an_embedded_controller_releases_a_rollout_object(
    cluster: Cluster, api: Api, namespace: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    cluster.define(argo_crds() + bluegreen_crds())
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    await shop.expose(api, namespace, "books", selector={"app": "books"})
    labels = {"app": "books"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "books", "image": "books:v1"}]}}
    spec = {
        "selector": {"matchLabels": labels},
        "template": template,
        "strategy": {"blueGreen": {"activeService": "books"}},
    }
    rollouts = Kind("argoproj.io/v1alpha1", "Rollout", "rollouts")
    await api.create(rollouts, namespace, {"metadata": {"name": "books"}, "spec": spec})
    controller = asyncio.create_task(embedded_controller.main(namespace))

    async def healthy() -> bool:
        assert not controller.done()
        return "books Healthy" in capsys.readouterr().out

    try:
        await until(healthy, within_s=90)
    finally:
        controller.cancel()
        await asyncio.gather(controller, return_exceptions=True)


async def served(api: Api, namespace: str) -> bool:
    """The API server serves the new kind."""
    try:
        await api.list(custom_controller.SHOP, namespace)
    except Exception:
        return False
    return True
