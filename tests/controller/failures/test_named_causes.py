"""Whenever a rollout waits or fails, its status names the cause."""

from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_TEMPLATE, Kind, Object
from bluegreen.errors import BackendError
from tests.controller.shop import template
from tests.controller.world import World
from tests.metrics.servers.running import free_port
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300), pytest.mark.nightly]

WEBHOOKS = Kind("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", "validatingwebhookconfigurations")
ACCOUNT = Kind("v1", "ServiceAccount", "serviceaccounts")
DEAD = 'failed calling webhook "dead.example.com"'


@asynccontextmanager
async def dead_webhook(world: World, resource: str, operation: str = "CREATE") -> AsyncGenerator[None]:
    """Make these requests in the test's namespace depend on an admission webhook that is not running."""
    rules = [
        {"apiGroups": ["*"], "apiVersions": ["*"], "resources": [name], "operations": [verb]}
        for name, verb in ((resource, operation), (ACCOUNT.plural, "UPDATE"))
    ]
    webhook = {
        "name": "dead.example.com",
        "clientConfig": {"url": f"https://127.0.0.1:{free_port()}"},
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": world.namespace}},
        "rules": rules,
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    }

    async def is_in_effect() -> bool:
        try:
            await world.api.patch(ACCOUNT, world.namespace, "probe", {"metadata": {"labels": {"probed": "yes"}}})
        except BackendError as error:
            return DEAD in str(error)
        return False

    await world.make(ACCOUNT, "probe")
    await world.api.create(WEBHOOKS, "", {"metadata": {"name": world.namespace}, "webhooks": [webhook]})
    try:
        await until(is_in_effect, "the webhook is in effect")
        yield
    finally:
        await world.api.delete(WEBHOOKS, "", world.namespace)


def job(**script: str) -> Object:
    pod = template("smoke", **script)
    return {
        "spec": {
            "template": {
                "metadata": {"annotations": pod["metadata"]["annotations"]},
                "spec": {**pod["spec"], "restartPolicy": "Never"},
            }
        }
    }


async def test_pods_that_do_not_start_are_explained_before_the_deadline(world: World) -> None:
    shop = await world.deploy()
    await shop.release("v2", fate="image-pull")
    await shop.becomes("Progressing", "1 pod: image shop:v2 cannot be pulled")
    await shop.release("v3", fate="unschedulable")
    await shop.becomes("Progressing", "1 pod: cannot be scheduled")
    await world.forbid_pods()
    await shop.release("v4")
    await shop.becomes("Progressing", "pods are refused: exceeded quota: none")


@pytest.mark.parametrize(
    ("resource", "operation"), [("pods", "CREATE"), ("replicasets", "CREATE"), ("services", "UPDATE")]
)
async def test_a_dead_webhook_is_named(world: World, resource: str, operation: str) -> None:
    shop = await world.deploy()
    async with dead_webhook(world, resource, operation):
        await shop.release("v2")
        await shop.becomes("Progressing", DEAD)


async def test_an_analysis_job_whose_image_cannot_be_pulled_is_named_while_it_waits(world: World) -> None:
    metric: dict[str, Any] = {"name": "smoke", "provider": {"job": job(fate="image-pull")}}
    await world.make(ANALYSIS_TEMPLATE, "smoke", spec={"metrics": [metric]})
    shop = await world.deploy(strategy={"prePromotionAnalysis": {"templates": [{"templateName": "smoke"}]}})
    await shop.release("v2")
    await shop.becomes("Progressing", "cannot start: the image shop:smoke cannot be pulled")


async def test_a_hook_job_whose_pod_is_refused_is_named_while_it_waits(world: World) -> None:
    await world.forbid_pods()
    shop = await world.declare(template("v1"), policy={"hooks": {"beforePreview": [{"name": "migrate", "job": job()}]}})
    await shop.becomes("Progressing", "cannot start: no pod was created: exceeded quota: none")


async def test_a_hook_job_that_cannot_be_created_is_named_while_it_waits(world: World) -> None:
    async with dead_webhook(world, "jobs"):
        hooks = {"beforePreview": [{"name": "migrate", "job": job()}]}
        shop = await world.declare(template("v1"), policy={"hooks": hooks})
        await shop.becomes("Progressing", DEAD)
    assert not (await shop.becomes("Healthy"))["status"].get("message")


async def test_an_abort_with_no_revision_to_return_to_says_so(world: World) -> None:
    shop = await world.deploy()
    await shop.abort()
    status = (await shop.becomes("Healthy", "ignored status.abort"))["status"]
    assert status["message"].endswith("no previous revision is still running: use undo to roll back")
    await shop.upgrade("v2")
    assert "ignored" not in (await shop.status()).get("message", "")
