"""Two templates are the same revision when Kubernetes takes them as the same, and only then."""

import copy
from collections.abc import Callable
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET
from bluegreen.backends.kubernetes.workloads.pod_template import (
    revision_name,
    template_hash,
    template_text,
    with_anti_affinity,
    with_hash_label,
    without_added_metadata,
)
from bluegreen.core.spec import RevisionId

RICH: dict[str, Any] = {
    "metadata": {"labels": {"app": "shop", "empty": ""}, "annotations": {"limits": "1000m"}},
    "spec": {
        "serviceAccountName": "shop",
        "automountServiceAccountToken": False,
        "hostNetwork": False,
        "nodeSelector": {"cpu": "1000m"},
        "initContainers": [
            {"name": "migrate", "image": "shop", "args": []},
            {"name": "mesh", "image": "mesh:1", "restartPolicy": "Always"},
        ],
        "containers": [
            {
                "name": "shop",
                "image": "registry:5000/shop",
                "env": [
                    {"name": "EMPTY", "value": ""},
                    {"name": "IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}},
                    {"name": "CPU", "valueFrom": {"resourceFieldRef": {"resource": "limits.cpu"}}},
                ],
                "ports": [{"containerPort": 8080, "name": "http"}],
                "resources": {"limits": {"cpu": 0.5, "memory": "1024Mi"}, "requests": {"cpu": "500m", "memory": 1000}},
                "readinessProbe": {"httpGet": {"port": "http"}, "periodSeconds": 1},
                "livenessProbe": {"grpc": {"port": 9090}, "terminationGracePeriodSeconds": 30},
                "startupProbe": {"tcpSocket": {"port": 8080}, "failureThreshold": 30},
                "lifecycle": {"preStop": {"httpGet": {"path": "/", "port": 8080}}},
                "securityContext": {"allowPrivilegeEscalation": False, "runAsUser": 0},
                "volumeMounts": [{"name": "tmp", "mountPath": "/tmp", "readOnly": False}],
            },
            {"name": "pinned", "image": "shop:1.2", "imagePullPolicy": "Always"},
            {"name": "digest", "image": "shop@sha256:" + "0" * 64},
        ],
        "volumes": [
            {"name": "tmp"},
            {"name": "memory", "emptyDir": {"medium": "Memory", "sizeLimit": "1024Ki"}},
            {"name": "secret", "secret": {"secretName": "shop"}},
            {"name": "config", "configMap": {"name": "shop", "optional": False}},
            {"name": "host", "hostPath": {"path": "/"}},
            {
                "name": "all",
                "projected": {
                    "sources": [
                        {"serviceAccountToken": {"path": "token"}},
                        {"downwardAPI": {"items": [{"path": "n", "fieldRef": {"fieldPath": "metadata.name"}}]}},
                    ]
                },
            },
        ],
        "topologySpreadConstraints": [
            {
                "maxSkew": 1,
                "topologyKey": "zone",
                "whenUnsatisfiable": "ScheduleAnyway",
                "labelSelector": {"matchLabels": {"app": "shop"}},
            }
        ],
        "tolerations": [{"key": "spot", "operator": "Exists"}],
    },
}
POD: Any = RICH["spec"]


def digest(template: Any) -> str:
    """What two templates share when they mean the same."""
    return template_hash(template_text(template))


def changed(change: Callable[[Any], object]) -> dict[str, Any]:
    """The rich template with one change."""
    template = copy.deepcopy(RICH)
    change(template["spec"])
    return template


def test_neither_the_order_of_keys_nor_the_spelling_of_an_amount_makes_a_revision() -> None:
    backwards = {key: RICH[key] for key in reversed(RICH)}
    assert digest(backwards) == digest(RICH)
    assert digest(changed(lambda pod: pod["containers"][0]["resources"]["limits"].update(cpu="500m"))) == digest(RICH)
    assert digest(changed(lambda pod: pod.update(restartPolicy="Always"))) == digest(RICH)


@pytest.mark.parametrize(
    "change",
    [
        lambda pod: pod.pop("automountServiceAccountToken"),
        lambda pod: pod.update(hostNetwork=True),
        lambda pod: pod.update(terminationGracePeriodSeconds=0),
        lambda pod: pod["initContainers"][1].pop("restartPolicy"),
        lambda pod: pod["containers"].pop(),
        lambda pod: pod["containers"].reverse(),
        lambda pod: pod["containers"][0]["env"].pop(0),
        lambda pod: pod["containers"][0]["resources"]["limits"].update(cpu="501m"),
        lambda pod: pod["containers"][0]["readinessProbe"].pop("periodSeconds"),
        lambda pod: pod["containers"][0]["livenessProbe"].pop("terminationGracePeriodSeconds"),
        lambda pod: pod["containers"][0]["securityContext"].pop("runAsUser"),
        lambda pod: pod["containers"][0]["securityContext"].pop("allowPrivilegeEscalation"),
        lambda pod: pod["containers"][1].pop("imagePullPolicy"),
        lambda pod: pod["volumes"][1]["emptyDir"].pop("medium"),
        lambda pod: pod["volumes"][4]["hostPath"].update(path="/srv"),
        lambda pod: pod["nodeSelector"].update(cpu="1"),
    ],
)
def test_every_change_that_kubernetes_heeds_makes_a_revision(change: Callable[[Any], object]) -> None:
    assert digest(changed(change)) != digest(RICH)


def test_a_name_that_another_template_has_is_not_given_twice() -> None:
    whole = digest(RICH)
    first = revision_name(whole, ())
    second = revision_name(whole, {first})
    assert first != second
    assert revision_name(whole, {first}) == second
    assert len(first) == len(second) == 10


@pytest.mark.parametrize(
    "how",
    [
        {"requiredDuringSchedulingIgnoredDuringExecution": {}},
        {"preferredDuringSchedulingIgnoredDuringExecution": {"weight": 7}},
    ],
)
def test_what_is_put_into_a_template_is_taken_out_again(how: dict[str, Any]) -> None:
    put = with_anti_affinity(with_hash_label(RICH, RevisionId("abc")), how, {"old"})
    assert put != RICH
    assert without_added_metadata(put) == RICH
    own = {"nodeAffinity": {}, "podAntiAffinity": {next(iter(how)): [{"topologyKey": "zone"}]}}
    with_own = changed(lambda pod: pod.update(affinity=own))
    assert without_added_metadata(with_anti_affinity(with_own, how, {"old"})) == with_own


@pytest.mark.real
@pytest.mark.cluster
@pytest.mark.recent
async def test_the_defaults_of_the_real_api_server_make_no_revision(api: Api, namespace: str) -> None:
    template = with_hash_label(RICH, RevisionId("abc"))
    labels = template["metadata"]["labels"]
    spec = {"replicas": 0, "selector": {"matchLabels": labels}, "template": template}
    made = await api.create(REPLICA_SET, namespace, {"metadata": {"name": "rich"}, "spec": spec})
    live = made["spec"]["template"]
    assert live != template, "the API server fills in defaults"
    assert digest(without_added_metadata(live)) == digest(RICH)
