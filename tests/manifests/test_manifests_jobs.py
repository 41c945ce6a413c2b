"""Kubernetes Jobs in a manifest: as hooks, and as metrics."""

import pytest

from bluegreen.core.spec import Arg, SecretKeyRef
from bluegreen.manifests import load
from tests.manifests.plugged import plug
from tests.manifests.problems import refused
from tests.manifests.test_manifests_analysis import ROLLOUT
from tests.manifests.test_manifests_hooks import HEAD

JOB = """
job:
  metadata: {labels: {team: shop}, creationTimestamp: null}
  spec:
    activeDeadlineSeconds: 900
    template:
      spec:
        containers:
        - name: migrate
          image: shop:v2
          command: [./migrate, "--name=$(BLUEGREEN_REVISION)"]
          env:
          - {name: PASSWORD, valueFrom: {secretKeyRef: {name: shop-db, key: password}}}
          - {name: EXTRA, valueFrom: {secretKeyRef: {name: extra, key: word, optional: true}}}
"""
METRIC = """
        templates: [{templateName: smoke}]
---
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {name: smoke}
spec:
  args:
  - {name: token, valueFrom: {secretKeyRef: {name: ci, key: token}}}
  metrics:
  - name: smoke
    provider:"""


def below(indent: int, text: str = JOB) -> str:
    """The text, moved to the right."""
    return text.replace("\n", "\n" + " " * indent)


def test_a_hook_arrives_as_it_is_written_and_its_secrets_are_known() -> None:
    """So that they can be taken out of its log; the cluster itself gives them to the Job."""
    (hook,) = load(f"{HEAD}    beforePreview:\n    - name: migrate{below(6)}").policy.hooks
    spec = hook.options["spec"]
    assert (hook.kind, hook.options["metadata"]) == ("job", {"labels": {"team": "shop"}, "creationTimestamp": None})
    assert spec["activeDeadlineSeconds"] == 900
    assert spec["template"]["spec"]["containers"][0]["env"][0]["valueFrom"]["secretKeyRef"]["name"] == "shop-db"
    assert list(hook.secrets.values()) == [SecretKeyRef("shop-db", "password")]


def test_a_metric_is_judged_as_the_provider_says_and_its_secrets_are_known(monkeypatch: pytest.MonkeyPatch) -> None:
    plug(monkeypatch)
    analysis = load(ROLLOUT + METRIC + below(6)).strategy.pre_promotion_analysis
    assert analysis is not None
    (metric,) = analysis.metrics
    assert (metric.success_condition, metric.failure_condition) == ("result.succeeded", "result.failed")
    assert analysis.args == (Arg("shop-db/password", secret=SecretKeyRef("shop-db", "password")),)


def test_a_secret_is_not_written_into_a_job(monkeypatch: pytest.MonkeyPatch) -> None:
    """Whoever may look at Jobs could read it there."""
    plug(monkeypatch)
    with refused("job.spec | secretKeyRef"):
        load(ROLLOUT + METRIC + below(6).replace("$(BLUEGREEN_REVISION)", "{{args.token}}"))
