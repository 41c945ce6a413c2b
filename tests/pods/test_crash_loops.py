"""The automatic rollback on real pods, with the default delays: builds that must cause it, and incidents that must not.

The summary has the times. They depend on the machine, so the tests assert only that `UNAVAILABLE_S` has not passed.
"""

import time
from pathlib import Path

import pytest

from tests.pods.manifests import Manifest, default_strategy, with_pre_stop, workload
from tests.pods.shop import Shop

pytestmark = [pytest.mark.pods, pytest.mark.real, pytest.mark.timeout(600)]
UNAVAILABLE_S = 30
"""How long a revision may be unavailable without a crash, until it is rolled back."""


class Builds:
    """Declares builds that crash when the test creates a file in a folder that they share.

    While `down` exists, all pods crash, also at their start. `down-v2` does that to v2, and `once` to one pod of v2.
    """

    def __init__(self, shop: Shop, folder: Path) -> None:
        self._shop = shop
        self.folder = folder
        self.replicas = 2

    def spec(self, revision: str, fault: str = "") -> Manifest:
        spec = with_pre_stop(workload(revision, fault))
        is_down = f"test -e down -o -e down-{revision}"
        crashes = f"{is_down} || rm once 2>/dev/null" if revision == "v2" else is_down
        # SIGQUIT ends a Go program with exit code 2, as a panic does.
        script = f"cd /faults; {is_down} && exit 1; while sleep 0.2; do {crashes} && kill -QUIT 1; done & exec app"
        pod = spec["template"]["spec"]
        pod["volumes"] = [{"name": "faults", "hostPath": {"path": str(self.folder), "type": "Directory"}}]
        mounts = [{"name": "faults", "mountPath": "/faults"}]
        pod["containers"][0] |= {"command": ["sh", "-c", script], "volumeMounts": mounts}
        return spec | {"replicas": self.replicas, "strategy": default_strategy()}

    def release(self, fault: str = "") -> None:
        """Release v1, put it under load, and wait until the Service selects v2."""
        self._shop.start(self.spec("v1"))
        self._shop.declare(self.spec("v2", fault))
        self._shop.wait(lambda: self._shop.selected() == {"v2"}, "the switch")


@pytest.fixture
def builds(shop, tmp_path):
    return Builds(shop, tmp_path)


def statuses(shop, revision):
    pods = (pod for pod in shop.pods(f"version={revision}") if not pod["metadata"].get("deletionTimestamp"))
    return [status for pod in pods for status in pod["status"].get("containerStatuses", ())]


def wait_for_ready(shop, revision, count):
    def ready():
        return sum(status["ready"] for status in statuses(shop, revision))

    shop.wait(lambda: ready() == count, f"{count} ready pods of {revision}")


def wait_for_restarts(shop, revision, count):
    def fewest():
        return min((status["restartCount"] for status in statuses(shop, revision)), default=0)

    shop.wait(lambda: fewest() >= count, f"{count} restarts of each pod of {revision}")


@pytest.mark.sampled("fragile")
@pytest.mark.parametrize("fault", ["fragile", "down", "leak"])
def test_a_build_that_crashes_is_rolled_back_to_the_pods_that_it_replaced(shop, load, builds, fault, figures):
    builds.release("" if fault == "down" else fault)
    good_pods = shop.pod_ids("v1")
    if fault == "down":
        load.wait_for("v2", "new")
        (builds.folder / "down-v2").touch()
    crashed_s = shop.wait(load.failure_times_s, "the first crash")[0]

    shop.wait(lambda: shop.selected() == {"v1"}, "the rollback")
    switched_s = time.monotonic() - crashed_s
    load.wait_for("v1")
    errors_s = load.failure_times_s()[-1] - crashed_s
    figures.append(f"after the first failed request: switched back in {switched_s:.1f} s, last one {errors_s:.1f} s")
    assert shop.pod_ids("v1") == good_pods
    assert shop.wait_for_phase("Degraded")["abort"]
    assert shop.record()["phase"]["reason"] in ("CurrentRevisionDied", "RevisionNotAvailable")
    assert not any(failure.revision == "v1" for failure in load.failures())
    if fault != "leak":  # its pods may be ready again before the crash is confirmed
        assert errors_s < UNAVAILABLE_S - 5


def one_crash(shop, builds):
    (builds.folder / "once").touch()
    wait_for_restarts(shop, "v2", 1)


def eviction(shop, builds, revisions=("v2",)):
    pods = [pod for revision in revisions for pod in shop.pods(f"version={revision}")]
    for pod in pods:
        shop.evict(pod)


def drain(shop, builds):
    """Evict all pods of both revisions at once. The node is not cordoned, because there is no other."""
    eviction(shop, builds, ("v2", "v1"))


def doubling(shop, builds):
    builds.replicas *= 2
    shop.declare(builds.spec("v2"))


def outage_with_crashes(shop, builds):
    """The database is down until each pod of both revisions has crashed three times."""
    (builds.folder / "down").touch()
    for revision in ("v2", "v1"):
        wait_for_restarts(shop, revision, 2)
    (builds.folder / "down").unlink()


def late_outage_with_crashes(shop, builds):
    """The database fails after v1 has stopped, and is down until v1 has been started again and has crashed too."""
    shop.wait_until_gone("version=v1")
    (builds.folder / "down").touch()
    wait_for_restarts(shop, "v1", 1)
    (builds.folder / "down").unlink()


def outage_with_failed_probes(shop, builds):
    """The new pods fail first and recover last, and the outage is longer than the time to a rollback."""
    for revision in ("v2", "v1"):
        shop.set_database(revision, "down")
        wait_for_ready(shop, revision, 0)
    end_s = time.monotonic() + UNAVAILABLE_S + 5
    shop.wait(lambda: time.monotonic() > end_s, "the end of the outage")
    for revision in ("v1", "v2"):
        shop.set_database(revision, "up")
        wait_for_ready(shop, revision, 2)


@pytest.mark.sampled("one_crash")
@pytest.mark.parametrize(
    "incident",
    [one_crash, eviction, drain, doubling, outage_with_crashes, late_outage_with_crashes, outage_with_failed_probes],
)
def test_an_incident_that_is_not_the_builds_fault_causes_no_rollback(shop, load, builds, incident, figures):
    builds.replicas = 1 if incident is one_crash else 2
    builds.release()
    released = shop.wait_for_phase("Healthy")["stableRS"]
    load.wait_for("v2", "new")
    incident(shop, builds)
    ended_s = time.monotonic()

    wait_for_ready(shop, "v2", builds.replicas)
    shop.wait(lambda: not statuses(shop, "v1") or shop.selected() == {"v1"}, "the scale-down")
    assert shop.selected() == {"v2"}
    figures.append(f"no rollback; v1 was scaled down {time.monotonic() - ended_s:.0f} s after the incident")
    load.wait_for("v2")
    assert shop.wait_for_phase("Healthy")["stableRS"] == released
    assert load.revisions("new") == {("v1", "v2")}
