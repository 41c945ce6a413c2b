"""A real API server judges what is said of pod templates, and describes the types that they are held to."""

import json

import pytest
import yaml

from bluegreen.io import kubernetes_types
from bluegreen.manifests import ManifestError, read_text
from tests.cluster.cluster import Cluster
from tests.cluster.pod_types import described
from tests.manifests.pod_templates import BAD, GOOD, pod_template
from tests.manifests.test_manifests_hooks import HEAD

pytestmark = [pytest.mark.real, pytest.mark.cluster]
JOBS = {
    "a Job": "backoffLimit: 1",
    "a word for a number": "backoffLimit: one",
    "a misspelt field": "backofLimit: 1",
    "a mode": "completionMode: indexed",
    "a restart policy": "template: {spec: {restartPolicy: Always, containers: [{name: a, image: a}]}}",
}


def refusal(cluster: Cluster, resource: str, kind: str, spec: object) -> str:
    """What the API server says against an object with this spec; empty when it would take it."""
    path = f"/apis/{resource}?dryRun=All&fieldValidation=Strict"
    body = {"apiVersion": resource.partition("/namespaces")[0], "kind": kind, "metadata": {"name": "a"}, "spec": spec}
    try:
        cluster.ask("POST", path, json.dumps(body))
    except OSError as error:
        return str(error)
    return ""


@pytest.mark.recent
def test_an_api_server_takes_and_refuses_the_same_templates(cluster: Cluster) -> None:
    selector = {"matchLabels": {"app": "shop"}}
    texts = {**GOOD, **{name: text for name, (text, _) in BAD.items()}}
    said = {
        name: refusal(
            cluster,
            "apps/v1/namespaces/default/replicasets",
            "ReplicaSet",
            {"selector": selector, "template": pod_template(text)},
        )
        for name, text in texts.items()
    }
    assert {name: one for name, one in said.items() if one and name in GOOD} == {}
    assert [name for name, one in said.items() if not one] == list(GOOD)


@pytest.mark.parametrize("name", JOBS)
@pytest.mark.recent
def test_an_api_server_takes_and_refuses_the_same_jobs(cluster: Cluster, name: str) -> None:
    template = "template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}"
    spec = "{" + ", ".join([JOBS[name], *([template] if "template" not in JOBS[name] else [])]) + "}"
    ours = ""
    try:
        read_text(f"{HEAD}    beforePreview:\n    - {{name: migrate, job: {{spec: {spec}}}}}\n")
    except ManifestError as error:
        ours = str(error)
    theirs = refusal(cluster, "batch/v1/namespaces/default/jobs", "Job", yaml.safe_load(spec))
    assert bool(ours) == bool(theirs), (ours, theirs)


@pytest.mark.nightly
@pytest.mark.recent
def test_the_types_are_those_that_an_api_server_describes(cluster: Cluster) -> None:
    """`make types` writes them anew."""
    assert kubernetes_types.FILE.read_text() == described(cluster)
