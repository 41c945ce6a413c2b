"""The automatic rollback on real pods, with the default delays: builds that must cause it, and incidents that must not.

The summary has the times. They depend on the machine, so the tests do not assert them.
"""

import time

import pytest

from tests.pods.manifests import strategy, workload

pytestmark = [pytest.mark.pods, pytest.mark.real, pytest.mark.timeout(600)]
DEFAULT_DELAYS = strategy(scaleDownDelaySeconds=30, abortScaleDownDelaySeconds=30)


def pod_ids(shop, revision):
    return {pod["metadata"]["uid"] for pod in shop.pods(f"version={revision}")}


def ready_pods(shop, revision):
    pods = (pod for pod in shop.pods(f"version={revision}") if not pod["metadata"].get("deletionTimestamp"))
    return sum(status["ready"] for pod in pods for status in pod["status"].get("containerStatuses", ()))


def wait_for_ready(shop, revision, count):
    shop.wait(lambda: ready_pods(shop, revision) == count, f"{count} ready pods of {revision}")


@pytest.mark.sampled("leak")
@pytest.mark.parametrize("fault", ["leak", "fragile"])
def test_a_build_in_a_crash_loop_is_rolled_back_to_the_pods_that_it_replaced(shop, load, fault, figures):
    shop.start()
    good_pods = pod_ids(shop, "v1")
    shop.declare(workload("v2", fault), strategy=DEFAULT_DELAYS)
    shop.wait(lambda: shop.selected() == {"v2"}, "the switch")
    switched_s = time.monotonic()

    shop.wait(lambda: shop.selected() == {"v1"}, "the rollback")
    figures.append(f"rolled back after {time.monotonic() - switched_s:.0f} s")
    load.wait_for("v1")
    assert pod_ids(shop, "v1") == good_pods
    record = shop.record()
    assert record["phase"]["reason"] in ("CurrentRevisionDied", "RevisionNotAvailable")
    assert f"open connections can reach revision {record['current']}" in shop.wait_for_phase("Degraded")["message"]
    assert not any(failure.revision == "v1" for failure in load.failures())


def evict(shop, revision, count=1):
    names = [pod["metadata"]["name"] for pod in shop.pods(f"version={revision}")[:count]]
    shop.kubectl("delete", "pod", *names, "--wait=false")


def eviction(shop):
    evict(shop, "v2")
    wait_for_ready(shop, "v2", 2)


def doubling(shop):
    shop.declare(workload("v2"), strategy=DEFAULT_DELAYS, replicas=4)
    wait_for_ready(shop, "v2", 4)


def drain(shop):
    """Evict all pods of both revisions at once. The node is not cordoned, because there is no other."""
    evict(shop, "v2", 2)
    evict(shop, "v1", 2)
    wait_for_ready(shop, "v2", 2)


def database_outage(shop):
    """The new pods fail first and recover last, and the outage is longer than the time to a rollback."""
    for revision in ("v2", "v1"):
        shop.set_database(revision, "down")
        wait_for_ready(shop, revision, 0)
    end_s = time.monotonic() + 35
    shop.wait(lambda: time.monotonic() > end_s, "the end of the outage")
    for revision in ("v1", "v2"):
        shop.set_database(revision, "up")
        wait_for_ready(shop, revision, 2)


@pytest.mark.nightly
@pytest.mark.parametrize("incident", [eviction, doubling, drain, database_outage])
def test_an_incident_that_is_not_the_builds_fault_causes_no_rollback(shop, load, incident, figures):
    shop.start()
    shop.declare(workload("v2"), strategy=DEFAULT_DELAYS)
    shop.wait_for_phase("Healthy")
    incident(shop)
    ended_s = time.monotonic()

    shop.wait(lambda: not ready_pods(shop, "v1") and not shop.record().get("previous"), "the scale-down")
    figures.append(f"scaled down {time.monotonic() - ended_s:.0f} s after its end")
    load.wait_for("v2")
    assert shop.wait_for_phase("Healthy")["stableRS"] == shop.record()["current"]
    assert load.revisions("new") == {("v1", "v2")}
