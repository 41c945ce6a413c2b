"""The objects that the scenarios apply."""

from __future__ import annotations

from typing import Any, Final

from tests.cluster.real_node.images import APP

Manifest = dict[str, Any]
LABELS: Final = {"app": "shop"}
JOB_PORT: Final = 9000
# A pod without a request gets almost no CPU time while a controller starts.
RESOURCES: Final = {"requests": {"cpu": "25m"}}


def manifest(api_version: str, kind: str, name: str, spec: Manifest) -> Manifest:
    """Return an object without a namespace."""
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, "spec": spec}


def service(name: str) -> Manifest:
    """Return a Service that selects the application's pods."""
    return manifest("v1", "Service", name, {"selector": LABELS, "ports": [{"port": 80, "targetPort": 8080}]})


def workload(revision: str, fault: str = "") -> Manifest:
    """Return the fields that a Deployment and a Rollout share. The pods have their revision in the label `version`."""
    container = {
        "name": "shop",
        "image": APP,
        "env": [{"name": "REVISION", "value": revision}, *([{"name": "FAULT", "value": fault}] if fault else [])],
        # A slow machine must not make a pod unready.
        "readinessProbe": {"httpGet": {"path": "/ready", "port": 8080}, "periodSeconds": 2, "timeoutSeconds": 30},
        "resources": RESOURCES,
    }
    template = {"metadata": {"labels": {**LABELS, "version": revision}}, "spec": {"containers": [container]}}
    return {"replicas": 2, "selector": {"matchLabels": LABELS}, "template": template}


def with_pre_stop(spec: Manifest) -> Manifest:
    """Give a `workload` a preStop hook of 5 seconds, during which its pods keep serving, and return it."""
    spec["template"]["spec"]["containers"][0]["lifecycle"] = {"preStop": {"exec": {"command": ["sleep", "5"]}}}
    return spec


def default_strategy(**fields: Any) -> Manifest:
    """Return a blue-green strategy that sets nothing but the Services and these fields."""
    return {"blueGreen": {"activeService": "shop", "previewService": "shop-preview", **fields}}


def strategy(**fields: Any) -> Manifest:
    """Return a blue-green strategy with these additional fields. The delays leave time for a slow kube-proxy."""
    return default_strategy(**{"scaleDownDelaySeconds": 10, "abortScaleDownDelaySeconds": 10, **fields})


def held_job(name: str, script: str) -> Manifest:
    """Return a Job that waits for `Shop.continue_job(name)`, and then runs a shell script in the new revision's image.

    That keeps a release at a known step for as long as the test needs.
    """
    container = {"name": name, "command": ["sh", "-ec", f"nc -l -p {JOB_PORT}; {script}"], "resources": RESOURCES}
    return {"spec": {"template": {"metadata": {"labels": {"job": name}}, "spec": {"containers": [container]}}}}


def analysis_template(name: str, job: Manifest, **fields: Any) -> Manifest:
    """Return an AnalysisTemplate with one Job metric, which has these additional fields."""
    metric = {"name": name, "provider": {"job": job}, **fields}
    return manifest("argoproj.io/v1alpha1", "AnalysisTemplate", name, {"metrics": [metric]})
