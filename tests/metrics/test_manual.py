"""The fragments in docs/reference/providers.md and docs/reference/analysis.md work inside a whole manifest."""

import pytest
import yaml

from bluegreen import Engine, Healthy
from bluegreen.backends import memory
from bluegreen.manifests import load
from tests.support.manual import DOCS, code_blocks

METRICS = [yaml.safe_load(text) for text in code_blocks(DOCS / "reference" / "providers.md", "yaml")]
HASH = {"name": "hash", "valueFrom": {"podTemplateHashValue": "Latest"}}


def provider_of(metric):
    return next(iter(metric["provider"]))


def rollout_with(analyses, *others):
    """Load a Rollout that has these fields under `blueGreen`, together with other objects."""
    labels = {"app": "shop"}
    spec = {
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "shop", "image": "shop:v1"}]}},
        "strategy": {"blueGreen": {"activeService": "shop", "previewService": "shop-preview", **analyses}},
    }
    rollout = {"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout", "metadata": {"name": "shop"}, "spec": spec}
    return load(yaml.safe_dump_all([rollout, *others]))


def measuring(metric):
    return rollout_with({"prePromotionAnalysis": {"args": [HASH], "metrics": [{"name": "example", **metric}]}})


@pytest.mark.parametrize("metric", METRICS, ids=provider_of)
def test_the_example_of_each_provider_is_valid(metric):
    assert measuring(metric).name == "shop"


async def test_the_function_example_calls_the_registered_function():
    queries = []

    async def orders(query):
        queries.append(dict(query))
        return 12

    (rollout,) = [measuring(metric) for metric in METRICS if provider_of(metric) == "function"]
    async with memory.connect(rollout, metrics={"orders": orders}) as backend, Engine(rollout, backend) as engine:
        await engine.wait_for(Healthy, timeout_s=60)
        await engine.apply(rollout.with_image("shop:v2"))
        await engine.wait_for(Healthy, timeout_s=60)
    assert queries == [{"region": "eu"}]


def test_the_sequential_test_is_valid_with_the_named_queries():
    _, _, settings, _ = map(yaml.safe_load, code_blocks(DOCS / "reference" / "analysis.md", "yaml"))
    (named,) = [metric for metric in METRICS if provider_of(metric) == "plugin"]
    metric = {"name": "errors", "interval": "1m", "count": 30, **named}
    policy = {
        "apiVersion": "bluegreen.dev/v1alpha1",
        "kind": "RolloutPolicy",
        "metadata": {"name": "shop"},
        "spec": {"rolloutRef": {"name": "shop"}, **settings},
    }
    assert rollout_with({"postPromotionAnalysis": {"metrics": [metric]}}, policy).name == "shop"


def test_the_example_analysis_refers_to_the_example_template():
    template, analyses, *_ = map(yaml.safe_load, code_blocks(DOCS / "reference" / "analysis.md", "yaml"))
    assert rollout_with(analyses, template).name == "shop"
