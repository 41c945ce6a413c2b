"""The previous release of the controller starts a release, and this version finishes it. No request may fail."""

import pytest

from tests.compat.releases import PREVIOUS_RELEASE
from tests.pods.manifests import held_job, workload
from tests.pods.shop import OWN
from tests.pods.test_releases import assert_only_v1_has_answered, assert_release_completes, job_phases

pytestmark = [pytest.mark.pods, pytest.mark.real, pytest.mark.timeout(600)]


def pod_ids(shop):
    return {pod["metadata"]["uid"] for pod in shop.pods("app=shop")}


@pytest.mark.timeout(900)  # the longest scenario, so it starts first
@pytest.mark.parametrize("own_controller", [PREVIOUS_RELEASE], indirect=True)
def test_a_release_continues_through_an_upgrade_of_the_controller(shop, load, own_controller):
    shop.group = OWN
    shop.start()
    hooks = {"beforePromotion": [{"name": "check", "job": held_job("check", "true")}]}
    shop.declare(workload("v2"), policy={"hooks": hooks})
    shop.wait_for_job("check")
    before = shop.record()
    pods = pod_ids(shop)

    own_controller.change_version()
    assert_only_v1_has_answered(shop, load)
    assert pod_ids(shop) == pods
    shop.continue_job("check")

    assert_release_completes(shop, load)
    assert shop.record()["attempt"] == before["attempt"]
    assert job_phases(shop, "check") == ["Succeeded"], "the new version must not run the hook again"
