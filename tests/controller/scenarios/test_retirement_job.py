"""An `afterRetirement` Job on a real cluster."""

from pathlib import Path

import pytest
import yaml

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, OWN_ROLLOUT, POD, SECRET
from tests.cluster.cluster import Cluster
from tests.controller.scenarios.test_job_images import image, job_images, job_without_image
from tests.controller.test_clients_undo import Shell
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]


async def test_the_job_runs_after_the_old_pods_are_gone_and_its_failure_is_a_warning(
    world: World, tmp_path: Path
) -> None:
    ran = tmp_path / "ran"
    job = job_without_image("sh", "-c", f'echo "$BLUEGREEN_IMAGE" >> {ran}; test "$1" = {image("v1")}', "sh")
    job["spec"]["template"]["spec"]["containers"][0]["command"].append("$(BLUEGREEN_IMAGE)")
    shop = await world.deploy(
        policy={"hooks": {"afterRetirement": [{"name": "contract", "job": job}]}},
        strategy={"scaleDownDelaySeconds": 1},
    )
    await shop.until(shop.kind, lambda there: "contract said yes" in str(there["shop"]["status"]), "the Job succeeded")
    await shop.release("v2")
    await shop.becomes("Healthy", "afterRetirement/contract failed")
    running, _ = await world.api.list(POD, world.namespace, labels=HASH_LABEL, fields="status.phase=Running")
    assert {pod["spec"]["containers"][0]["image"] for pod in running} == {image("v2")}
    await shop.tells("RolloutHookFailed")
    await shop.shows("v2")
    assert ran.read_text().split() == [image("v1"), image("v2")]
    assert await job_images(world, "bluegreen.dev/hook=contract") == [[image("v1")] * 3, [image("v2")] * 3]


@pytest.mark.nightly
async def test_until_retired_and_retry_fail_with_a_job_whose_log_is_masked(
    world: World, cluster: Cluster, tmp_path: Path
) -> None:
    cli = Shell(cluster.kubeconfig, world.namespace)
    await world.make(SECRET, "db", stringData={"PASSWORD": "battery-staple"})
    shop = await world.deploy(kind=OWN_ROLLOUT, strategy={"scaleDownDelaySeconds": 1})
    spec = (await shop.get())["spec"]
    spec["template"]["spec"]["containers"][0]["envFrom"] = [{"secretRef": {"name": "db"}}]
    job = job_without_image("sh", "-c", "printf 'cannot log in with %s-%s' battery staple; exit 1")
    spec.setdefault("policy", {})["hooks"] = {"afterRetirement": [{"name": "contract", "job": job}]}
    file = tmp_path / "shop.yaml"
    file.write_text(
        yaml.safe_dump(
            {"apiVersion": OWN_ROLLOUT.version, "kind": "Rollout", "metadata": {"name": "shop"}, "spec": spec}
        )
    )

    assert "cannot log in with ***" in await cli("run", "-f", str(file), "--until", "retired", code=3)
    await cli("run", "-f", str(file), code=3)
    await cli("run", "-f", str(file), "--until", "healthy")
    await cli("retry", "shop", code=3)
    assert "battery-staple" not in str(await shop.get())
