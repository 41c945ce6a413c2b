"""`bluegreen run -f FOLDER` with dependent rollouts on the test cluster, with and without the controller."""

import asyncio
from pathlib import Path
from typing import Any

import pytest
import yaml

from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import OWN_ROLLOUT, POD, SERVICE
from bluegreen.controller.controller import Controller
from bluegreen.controller.install import bluegreen_crds
from bluegreen.core.spec.dependencies import VERSION_LABEL
from tests.backends.kubernetes.test_cli import bluegreen
from tests.cluster.cluster import Cluster

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]


def write(folder: Path, version: str, **api_strategy: Any) -> list[dict[str, Any]]:
    """Write this version of api, and of web, which needs it. Return the Rollouts and their Services."""
    documents = []
    for name, after, strategy in (("web", [{"name": "api", "version": version}], {}), ("api", [], api_strategy)):
        pod = {"containers": [{"name": name, "image": f"{name}:{version}"}], "terminationGracePeriodSeconds": 1}
        spec = {
            "selector": {"matchLabels": {"app": name}},
            "template": {"metadata": {"labels": {"app": name, VERSION_LABEL: version}}, "spec": pod},
            "strategy": {"blueGreen": {"activeService": name, "scaleDownDelaySeconds": 1, **strategy}},
            "policy": {"after": after, "settleSeconds": 0, "drain": {"minSeconds": 0}},
        }
        service = {"selector": {"app": name}, "ports": [{"port": 80}]}
        documents += [
            {"apiVersion": OWN_ROLLOUT.version, "kind": "Rollout", "metadata": {"name": name}, "spec": spec},
            {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": service},
        ]
    (folder / "services.yaml").write_text(yaml.safe_dump_all(documents))
    return documents


async def images(api: Api, namespace: str) -> set[str]:
    """Return the images of the pods that may still run. A pod has a final phase shortly before it is removed."""
    pods, _ = await api.list(POD, namespace, fields="status.phase!=Succeeded,status.phase!=Failed")
    return {pod["spec"]["containers"][0]["image"] for pod in pods}


async def release_twice(cluster: Cluster, api: Api, namespace: str, folder: Path) -> str:
    """Deploy version 1, and release version 2 with a pause in api. Return the output of the last command."""

    async def command(*words: str, code: int = 0) -> str:
        return await asyncio.to_thread(bluegreen, cluster.kubeconfig, namespace, *words, code=code)

    await command("run", "-f", str(folder))
    write(folder, "2", autoPromotionEnabled=False)
    assert "web: Not started" in await command("run", "-f", str(folder), code=4)
    assert await images(api, namespace) == {"api:1", "api:2", "web:1"}
    await command("promote", "api")
    output = await command("run", "-f", str(folder))
    assert await images(api, namespace) - {"web:1"} == {"api:2", "web:2"}
    return output


@pytest.mark.nightly
async def test_the_command_releases_in_order(cluster: Cluster, api: Api, namespace: str, tmp_path: Path) -> None:
    write(tmp_path, "1")
    output = await release_twice(cluster, api, namespace, tmp_path)
    assert "a controller runs the release" not in output


@pytest.mark.nightly
async def test_the_controller_releases_in_order(cluster: Cluster, api: Api, namespace: str, tmp_path: Path) -> None:
    cluster.define(bluegreen_crds())
    for document in write(tmp_path, "1"):
        await api.create(SERVICE if document["kind"] == "Service" else OWN_ROLLOUT, namespace, document)
    async with kubernetes.connection(kubeconfig=str(cluster.kubeconfig), qps=200) as opened:
        controller = Controller(opened, namespace=namespace, on_event=lambda *_: None)
        async with controller.watching():
            leading = asyncio.create_task(controller.lead())
            try:
                output = await release_twice(cluster, api, namespace, tmp_path)
                write(tmp_path, "3", scaleDownDelaySeconds=10)
                for name in ("api", "web"):  # the second command waits at the gate, instead of exiting with code 4
                    await asyncio.to_thread(bluegreen, cluster.kubeconfig, namespace, "run", name, "-f", str(tmp_path))
            finally:
                leading.cancel()
                await asyncio.gather(leading, return_exceptions=True)
    assert "a controller runs the release" in output
