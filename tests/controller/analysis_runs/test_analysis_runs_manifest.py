"""The AnalysisRun object of a Rollout's own run: it says what the templates said, and no secret."""

from __future__ import annotations

from attrs import evolve

from bluegreen.backends.kubernetes.client.kinds import ROLLOUT
from bluegreen.controller.analysis_runs.manifest import run_metadata, run_spec
from bluegreen.core.analysis.run import RunContext
from bluegreen.core.runs import AnalysisRun
from bluegreen.core.spec import Analysis, Arg, Metric, PodTemplateHash, SecretKeyRef
from bluegreen.core.spec.check import POST_ANALYSIS
from bluegreen.manifests import read_run
from tests.support.worlds import START, V1, V2

PROMETHEUS = {"address": "http://prometheus:9090", "query": 'up{hash="{{args.hash}}",image="{{args.image}}"}'}
RATE = Metric(
    "success-rate",
    "prometheus",
    {**PROMETHEUS, "headers": [{"key": "Authorization", "value": "{{args.token}}"}]},
    success_condition="result[0] >= 0.99",
    failure_condition="result[0] < 0.9",
    count=50,
    interval_seconds=90,
    initial_delay_seconds=0.5,
    failure_limit=3,
    inconclusive_limit=2,
    consecutive_error_limit=0,
    consecutive_success_limit=7,
    retention=30,
)
SMOKE = Metric("smoke.test", "command", {"argv": ["./smoke"]}, "result.exitCode == 0", dry_run=True)
ANALYSIS = Analysis(
    (RATE, SMOKE),
    (
        Arg("token", secret=SecretKeyRef("monitoring", "token")),
        Arg("hash", pod_template_hash=PodTemplateHash.LATEST),
        Arg("image", field="spec.template.spec.containers[0].image"),
        Arg("db/password", secret=SecretKeyRef("db", "password")),
    ),
    ("success-rate",),
    {"service": "shop"},
)
ABOUT = RunContext(V2, V1, {"spec": {"containers": [{"image": "shop:v2"}]}})


def test_the_spec_says_what_the_templates_said_with_the_arguments_of_this_run() -> None:
    spec = run_spec(ANALYSIS, ABOUT)
    assert spec["args"] == [
        {"name": "service", "value": "shop"},
        {"name": "hash", "value": V2},
        {"name": "image", "value": "shop:v2"},
        {"name": "token", "valueFrom": {"secretKeyRef": {"name": "monitoring", "key": "token"}}},
    ]
    assert spec["metrics"][1]["provider"] == {"plugin": {"bluegreen/command": {"argv": ["./smoke"]}}}
    again = read_run({"metadata": {"name": "run"}, "spec": spec})
    query = {**RATE.query, "query": f'up{{hash="{V2}",image="shop:v2"}}'}
    assert [one.name for one in again.metrics] == ["success-rate", "smoke.test"]
    assert again.metrics[0] == evolve(RATE, query=query, timeout_seconds=again.metrics[0].timeout_seconds)
    assert again.metrics[1].dry_run
    assert not again.metrics[0].dry_run


def test_its_labels_are_argos_and_whatever_the_rollout_wants_beside_them() -> None:
    given = {"labels": {"team": "shop", "rollout-type": "mine"}, "annotations": {"why": "because"}}
    spec = {
        "selector": {"matchLabels": {"app": "shop"}},
        "strategy": {"blueGreen": {"postPromotionAnalysis": {"analysisRunMetadata": given}}},
    }
    instance = {"argo-rollouts.argoproj.io/controller-instance-id": "eu"}
    declared = {"metadata": {"name": "shop", "namespace": "x", "uid": "7", "labels": instance}, "spec": spec}
    run = AnalysisRun(POST_ANALYSIS, V2, 5, START)
    owner = {"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout", "name": "shop", "uid": "7"}
    assert run_metadata(ROLLOUT, declared, run, 4) == {
        "labels": {
            "team": "shop",
            "app": "shop",
            **instance,
            "rollouts-pod-template-hash": V2,
            "rollout-type": "PostPromotion",
        },
        "annotations": {"why": "because", "rollout.argoproj.io/revision": "4"},
        "ownerReferences": [{**owner, "controller": True, "blockOwnerDeletion": True}],
    }


def test_named_prometheus_queries_are_written_as_a_plugin_because_argos_crd_would_drop_them() -> None:
    query = {"address": "http://prometheus:9090", "queries": {"errors": "a", "requests": "b"}}
    (metric,) = run_spec(Analysis((Metric("errors", "prometheus", query),)), ABOUT)["metrics"]
    assert metric["provider"] == {"plugin": {"bluegreen/prometheus": query}}
