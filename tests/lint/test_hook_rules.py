"""Lint warns of a hook that hard-codes the rollout's image."""

from typing import Any

import pytest

from bluegreen.core.spec import Hook, HookPoint, RolloutPolicy
from bluegreen.lint import Surroundings, warnings_of
from tests.lint.found import found, rollout

RULE = "hard-coded-image"


def places(image: str, kind: str, options: dict[str, Any], *others: str) -> list[str]:
    """The fields of a hook that the rule reports, for a rollout with this image and any other containers."""
    policy = RolloutPolicy(hooks=(Hook("migrate", HookPoint.BEFORE_PREVIEW, kind, options),))
    declared = rollout(f'{{name: shop, image: "{image}"}}', *others, policy=policy)
    reported = [place for rule, place in found(declared, cluster=False) if rule == RULE]
    return [place.removeprefix("spec.policy.hooks.beforePreview.0.") for place in reported]


@pytest.mark.parametrize(
    ("image", "argument"),
    [
        ("releases/v1", "releases/v1/migrate"),
        ("releases/v2", "cd ./releases/v1 && ./migrate"),
        ("./releases/v1/", "--app=/srv/shop/releases/v1"),
        ("/srv/build-a", "/srv/build-a/migrate"),
        ("v1", "./v1/migrate"),
        ("registry.example:5000/shop:v2", "docker run registry.example:5000/shop:1.4.0 migrate"),
        ("shop:7", "shop:7"),
        ("shop@sha256:0a1b", "shop@sha256:0a1b"),
    ],
)
def test_a_command_that_names_a_version_of_the_image_is_reported(image: str, argument: str) -> None:
    assert places(image, "command", {"argv": ["run", argument]}) == ["command.1"]


@pytest.mark.parametrize(
    ("image", "argument"),
    [
        ("releases/v1", "$(BLUEGREEN_IMAGE)/migrate"),
        ("releases/v1", "releases/shared/migrate"),
        ("releases/v1", "old-releases/v1"),
        ("v1", "http://127.0.0.1/api/v1"),
        ("v1", "v12"),
        ("shop:v1", "http://shop:8080/migrate"),
        ("shop:v1", "shop:migrate"),
        ("shop:v1", "postgres://shop:s3cret@db/shop"),
        ("shop", "shop"),
        (".", "./migrate"),
        ("", "migrate"),
    ],
)
def test_other_text_is_not_reported(image: str, argument: str) -> None:
    assert places(image, "command", {"argv": ["run", argument]}) == []


def test_variables_and_webhook_bodies_are_checked() -> None:
    env = {"MODE": "fast", "APP": "releases/v1"}
    assert places("releases/v1", "command", {"argv": ["run"], "env": env}) == ["env.1.value"]
    body = {"blocks": [{"text": "Released shop:v1."}], "count": 1}
    assert places("shop:v1", "webhook", {"url": "http://a/", "body": body}) == ["webhook.body.blocks.0.text"]


def test_a_job_is_reported_where_it_could_inherit_the_image() -> None:
    containers = [
        {"name": "migrate"},
        {"name": "worker", "image": "worker:v1"},
        {"name": "backup", "image": "psql:17", "args": ["--tag=shop:v2"]},
    ]
    pod = {"initContainers": [{"name": "wait", "image": "shop:v1"}], "containers": containers}
    reported = places("shop:v2", "job", {"spec": {"template": {"spec": pod}}}, "{name: worker, image: 'worker:v2'}")
    fields = [place.removeprefix("job.spec.template.spec.") for place in reported]
    assert fields == ["initContainers.0.image", "containers.1.image", "containers.2.args.0"]


def test_the_message_does_not_quote_a_variable() -> None:
    hook = Hook("migrate", HookPoint.BEFORE_PREVIEW, "command", {"argv": ["run"], "env": {"LOGIN": "shop:v3ry-secret"}})
    problems = [one.problem for one in warnings_of(Surroundings(rollout(policy=RolloutPolicy(hooks=(hook,)))))]
    assert [problem.rule for problem in problems] == [RULE]
    assert "v3ry" not in str(problems[0])
