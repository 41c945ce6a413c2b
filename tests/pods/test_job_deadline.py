"""A Job metric that runs into its deadline after the promotion, on real pods under load."""

import json
import time

import pytest

from tests.pods.load import Answer
from tests.pods.manifests import RESOURCES, analysis_template, strategy, workload

pytestmark = [pytest.mark.pods, pytest.mark.real, pytest.mark.timeout(600)]
DEADLINE_S = 20


@pytest.mark.nightly
def test_a_job_metric_that_runs_into_its_deadline_rolls_back(shop, load, figures):
    # The pod stops at once on SIGTERM, so it is gone before the Job has failed.
    script = "trap 'exit 143' TERM; echo waiting for shop; sleep 600 & wait"
    container = {"name": "hangs", "command": ["sh", "-c", script], "resources": RESOURCES}
    job = {"spec": {"activeDeadlineSeconds": DEADLINE_S, "template": {"spec": {"containers": [container]}}}}
    shop.apply(analysis_template("hangs", job))
    shop.start()
    analysis = {"templates": [{"templateName": "hangs"}]}
    shop.declare(workload("v2", fault="errors"), strategy=strategy(postPromotionAnalysis=analysis))
    shop.wait_for_answer("shop", "v2")
    switched_s = time.monotonic()

    shop.wait_for_answer("shop", "v1")
    live_s = time.monotonic() - switched_s
    figures.append(f"rolled back {live_s:.0f} s after the switch, with a Job deadline of {DEADLINE_S} s")
    assert shop.wait_for_phase("Degraded")["abort"]
    load.wait_for("v1")
    assert load.revisions("new") == {("v1", "v2", "v1")}
    assert set(load.failures()) == {Answer("v2", "status 500")}, "only the bad revision's own errors are expected"

    def failed_runs():
        runs = json.loads(shop.kubectl("get", "analysisruns", "-o", "json"))["items"]
        return [run for run in runs if run.get("status", {}).get("phase") == "Failed"]

    (run,) = shop.wait(failed_runs, "a failed AnalysisRun")
    (measurement,) = run["status"]["metricResults"][0]["measurements"]
    result = json.loads(measurement["value"])
    assert (result["failed"], result["log"]) == (True, "waiting for shop")
