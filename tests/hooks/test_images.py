"""Command hooks, webhooks and command metrics get the images of a release."""

from pathlib import Path

import pytest

from bluegreen import Engine, Healthy
from bluegreen.backends import memory
from bluegreen.core.spec import Analysis, Hook, HookPoint, Metric
from bluegreen.hooks import LocalHooks
from bluegreen.metrics import Context
from bluegreen.metrics.command import Command
from tests.hooks.server import always, serving
from tests.hooks.support import RELEASE, run, shell
from tests.support.worlds import rollout

pytestmark = pytest.mark.real
WITH_IMAGES = {**RELEASE, "image": "releases/v2", "stableImage": "releases/v1", "images": {"shop": "releases/v2"}}


async def test_a_command_gets_the_images_in_its_environment_and_as_references(steps: LocalHooks) -> None:
    script = 'echo "$BLUEGREEN_IMAGE $BLUEGREEN_STABLE_IMAGE $(BLUEGREEN_IMAGE)/migrate $FROM $(echo shell)"'
    env = {"FROM": "$(BLUEGREEN_STABLE_IMAGE)@$(BLUEGREEN_STABLE)", "BLUEGREEN_IMAGE": "stale"}
    ended = await run(steps, shell(script, env=env, release=WITH_IMAGES))
    assert ended.value["output"] == "releases/v2 releases/v1 releases/v2/migrate releases/v1@aaa shell"


async def test_a_webhook_gets_the_images_in_its_body(steps: LocalHooks) -> None:
    async with serving(always(200)) as server:
        body = {"text": ["Releasing $(BLUEGREEN_IMAGE)"]}
        await run(steps, {"kind": "webhook", "url": server.url, "body": body, "release": WITH_IMAGES})
    images = {"image": "releases/v2", "stableImage": "releases/v1"}
    assert server.asked[0].body == {**RELEASE, **images, "text": ["Releasing releases/v2"]}


@pytest.mark.search
async def test_hooks_and_command_metrics_follow_the_image_on_the_memory_backend(
    steps: LocalHooks, tmp_path: Path
) -> None:
    ran = tmp_path / "ran"
    argv = ["sh", "-c", f'echo "$0 $(BLUEGREEN_IMAGE) <$BLUEGREEN_STABLE_IMAGE>" >> {ran}']
    declared = rollout(
        hooks=(Hook("migrate", HookPoint.BEFORE_PREVIEW, "command", {"argv": [*argv, "hook"]}),),
        pre_promotion_analysis=Analysis(metrics=(Metric("smoke", "command", {"argv": [*argv, "metric"]}),)),
        settle_seconds=0,
        drain_min_seconds=0,
    )
    backend = memory.backend_for(memory.World(declared), hooks=steps, metrics={"command": Command(Context("shop"))})
    async with Engine(declared, backend) as engine:
        await engine.wait_for(Healthy, timeout_s=100)
        await engine.apply(declared.with_image("v2"))
        await engine.wait_for(Healthy, timeout_s=100)
    assert ran.read_text().splitlines() == ["hook v1 <>", "hook v2 <v1>", "metric v2 <v1>"]
