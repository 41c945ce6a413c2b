"""A Job's container that has no image runs the image of the revision that is being released."""

from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest

from bluegreen.backends.kubernetes.jobs.hooks import Jobs
from bluegreen.backends.kubernetes.jobs.manifest import with_images
from bluegreen.errors import PermanentBackendError
from tests.hooks.support import key
from tests.support.worlds import rollout

IMAGES = {"shop": "shop:v2", "worker": "worker:v2", "setup": "setup:v2"}
RELEASE = {"image": "shop:v2", "stableImage": "shop:v1", "images": IMAGES}


def images_of(release: dict[str, Any], **pod: Any) -> list[str]:
    """The images that a Job with this pod spec gets, with those of the init containers first."""
    spec = with_images({"spec": {"template": {"spec": pod}}}, release)["spec"]["template"]["spec"]
    return [container["image"] for container in (*spec.get("initContainers", ()), *spec["containers"])]


def test_a_container_gets_the_image_of_its_namesake_or_else_of_the_first_container() -> None:
    containers = [{"name": "worker"}, {"name": "migrate", "image": ""}, {"name": "shop", "image": "psql:17"}]
    found = images_of(RELEASE, initContainers=[{"name": "setup"}, {"name": "wait"}], containers=containers)
    assert found == ["setup:v2", "shop:v2", "worker:v2", "shop:v2", "psql:17"]


def test_an_image_can_refer_to_the_variables() -> None:
    containers = [{"name": "a", "image": "$(BLUEGREEN_STABLE_IMAGE)"}, {"name": "b", "image": "$(BLUEGREEN_IMAGE)-db"}]
    assert images_of(RELEASE, containers=containers) == ["shop:v1", "shop:v2-db"]


def test_a_container_that_is_left_without_an_image_is_an_error() -> None:
    with pytest.raises(PermanentBackendError, match="container smoke has no image: there is no revision"):
        images_of({}, containers=[{"name": "smoke"}])
    with pytest.raises(PermanentBackendError, match=r"STABLE_IMAGE\) is empty in this release"):
        images_of({**RELEASE, "stableImage": None}, containers=[{"name": "a", "image": "$(BLUEGREEN_STABLE_IMAGE)"}])


async def created_job(**fields: Any) -> Any:
    """The Job that is sent to the API server for a hook with these further fields."""
    api = AsyncMock()
    journal = AsyncMock(**{"read.return_value": {}})
    spec = {"template": {"spec": {"containers": [{"name": "migrate", "image": "psql:17"}]}}}
    api.list.return_value = [], ""
    await Jobs(api, Mock(), rollout(), journal).start(key(), {"kind": "job", "spec": spec, **fields})
    return api.create.call_args.args[2]


async def test_a_resumed_hook_has_the_same_job() -> None:
    assert await created_job(release=RELEASE, resumed=True) == await created_job(release=RELEASE)


async def test_the_kubelet_cannot_expand_a_reference_in_an_image() -> None:
    job = await created_job(release={"image": "shop:$(PASSWORD)"})
    assert {"name": "BLUEGREEN_IMAGE", "value": "shop:$$(PASSWORD)"} in job["spec"]["template"]["spec"]["containers"][
        0
    ]["env"]
