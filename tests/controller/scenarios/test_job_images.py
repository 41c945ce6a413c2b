"""Jobs of hooks and metrics run the image of the revision that is being released."""

from pathlib import Path
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_TEMPLATE, DEPLOYMENT, JOB
from tests.backends.kubernetes.jobs.support import RUNS
from tests.controller.shop import template
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300), pytest.mark.nightly]


def job_without_image(*command: str) -> dict[str, Any]:
    """A Job whose container and init container have no image."""
    pod = {
        "initContainers": [{"name": "wait", "command": ["true"]}],
        "containers": [{"name": "step", "command": list(command)}],
    }
    return {"spec": {"template": {"metadata": {"annotations": RUNS}, "spec": pod}}}


async def job_images(world: World, labels: str) -> list[list[str]]:
    """For each Job with these labels, the images of its containers and its BLUEGREEN_STABLE_IMAGE."""
    pods = [job["spec"]["template"]["spec"] for job in (await world.api.list(JOB, world.namespace, labels=labels))[0]]
    return sorted(
        [
            *(container["image"] for container in (*pod["initContainers"], *pod["containers"])),
            *(
                pair.get("value", "")
                for pair in pod["containers"][0]["env"]
                if pair["name"] == "BLUEGREEN_STABLE_IMAGE"
            ),
        ]
        for pod in pods
    )


def image(version: str) -> str:
    """The image of a version of the shop."""
    return str(template(version)["spec"]["containers"][0]["image"])


async def test_job_hooks_and_job_metrics_run_the_new_image(world: World, tmp_path: Path) -> None:
    ran = tmp_path / "ran"
    job = job_without_image("sh", "-c", f'echo "$BLUEGREEN_IMAGE <$1>" >> {ran}', "sh", "$(BLUEGREEN_STABLE_IMAGE)")
    await world.make(ANALYSIS_TEMPLATE, "smoke", spec={"metrics": [{"name": "smoke", "provider": {"job": job}}]})
    shop = await world.deploy(
        policy={"hooks": {"beforePreview": [{"name": "migrate", "job": job}]}},
        strategy={"prePromotionAnalysis": {"templates": [{"templateName": "smoke"}]}},
    )
    await shop.release("v2")
    await shop.shows("v2")
    old, new = image("v1"), image("v2")
    assert await job_images(world, "bluegreen.dev/hook=migrate") == [[old, old, ""], [new, new, old]]
    assert await job_images(world, "!bluegreen.dev/hook") == [[new, new, old]]
    assert ran.read_text().splitlines() == [f"{old} <>", f"{new} <{old}>", f"{new} <{old}>"]


async def test_a_job_hook_runs_the_image_of_the_referenced_workload(world: World) -> None:
    spec = {"replicas": 0, "selector": {"matchLabels": {"app": "shop"}}, "template": template("v1")}
    await world.make(DEPLOYMENT, "web", spec=spec)
    await world.deploy(
        None,
        policy={"hooks": {"beforePreview": [{"name": "migrate", "job": job_without_image("true")}]}},
        workloadRef={"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
    )
    assert await job_images(world, "bluegreen.dev/hook=migrate") == [[image("v1"), image("v1"), ""]]
