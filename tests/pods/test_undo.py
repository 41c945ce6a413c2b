"""`undo` on real pods: the bad build soon gets no request on any connection, and does not come back.

The summary has the times. They depend on the machine, so the tests assert only that no scale-down delay has passed.
"""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from threading import Event

import pytest

from tests.pods.load import KINDS, Answer
from tests.pods.manifests import default_strategy, with_pre_stop, workload

pytestmark = [pytest.mark.pods, pytest.mark.real, pytest.mark.timeout(600)]
BAD = with_pre_stop(workload("v2", fault="errors"))
DEFAULT_DELAY_S = 30
SYNC_S = 3


def release_bad_build(shop, load, strategy):
    """Release v2, and add a client whose kept connection is with it. The others stay with v1 while that runs."""
    shop.declare(BAD, strategy=strategy)
    shop.wait_for_phase("Healthy")
    shop.wait_for_answer("shop", "v2")
    load.add_client("kept", shop.address("shop"))
    shop.wait(lambda: all(map(load.failure_times_s, KINDS)), "errors on new and on kept connections")


def assert_v1_is_back(shop, load):
    load.wait_for("v1")
    assert shop.selected() == {"v1"}
    assert shop.pods("version=v2") == []
    assert load.revisions("new") == {("v1", "v2", "v1")}
    assert set(load.failures()) == {Answer("v2", "status 500")}, "only the bad revision's own errors are expected"


def last_failures(load, since_s):
    times = (f"{load.failure_times_s(kind)[-1] - since_s:.1f} s ({kind})" for kind in KINDS)
    return f"last failed request after undo: {', '.join(times)}"


@pytest.mark.sampled("default")
@pytest.mark.parametrize("fields", [{}, {"scaleDownDelaySeconds": 600}], ids=["default", "long-delay"])
def test_undo_ends_the_errors_on_new_and_kept_connections(shop, load, figures, fields):
    strategy = default_strategy(**fields)
    shop.start(with_pre_stop(workload("v1")), strategy=strategy)
    release_bad_build(shop, load, strategy)

    undone_s = time.monotonic()
    shop.bluegreen("undo")
    shop.wait_until_gone("version=v2")
    assert_v1_is_back(shop, load)
    figures.append(last_failures(load, undone_s))
    assert ("v2", "v1") in load.revisions("kept")
    assert load.failure_times_s()[-1] - undone_s < DEFAULT_DELAY_S


@contextmanager
def syncing(shop, strategy):
    """Apply the bad manifest every `SYNC_S` seconds, as a GitOps tool does. Yield the list of the times of that."""
    stopped = Event()
    times_s = []

    def sync():
        while not stopped.wait(SYNC_S):
            shop.declare(BAD, strategy=strategy)
            times_s.append(time.monotonic())

    with ThreadPoolExecutor() as pool:
        loop = pool.submit(sync)
        try:
            yield times_s
        finally:
            stopped.set()
            loop.result()


@pytest.mark.sampled("cold")
@pytest.mark.parametrize("kind", ["warm", "cold"])
def test_a_loop_that_applies_the_bad_manifest_does_not_reverse_an_undo(shop, load, figures, kind):
    strategy = default_strategy(scaleDownDelaySeconds=600 if kind == "warm" else 1)
    good = with_pre_stop(workload("v1"))
    # The manifest is applied again while the pods of a cold undo start.
    good["template"]["spec"]["containers"][0]["readinessProbe"]["initialDelaySeconds"] = 2 * SYNC_S
    shop.start(good, strategy=strategy)
    good_pods = shop.pod_ids("v1")
    release_bad_build(shop, load, strategy)
    if kind == "cold":
        shop.wait_until_gone("version=v1")

    with syncing(shop, strategy) as syncs_s:
        shop.wait(lambda: syncs_s, "the first sync")
        undone_s = time.monotonic()
        shop.bluegreen("undo")
        shop.wait_until_gone("version=v2")
        count = len(syncs_s)
        shop.wait(lambda: len(syncs_s) >= count + 2, "two more syncs")
        assert shop.wait_for_phase("Degraded")["abort"]
        assert_v1_is_back(shop, load)
    figures.append(f"{last_failures(load, undone_s)}; {len(syncs_s) - 1} syncs since")
    assert shop.record()["phase"]["reason"] == "RevisionRejected"
    assert (shop.pod_ids("v1") == good_pods) == (kind == "warm")
