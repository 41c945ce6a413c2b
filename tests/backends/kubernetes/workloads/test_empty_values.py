"""Two templates have the same `stored_hash` exactly if a real API server stores them alike."""

import copy
import os
import random

import pytest
import yaml

from bluegreen.backends.kubernetes.client.errors import Refused
from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET
from bluegreen.backends.kubernetes.workloads.empty_values import stored_hash
from bluegreen.backends.kubernetes.workloads.pod_template import template_text
from bluegreen.io.kubernetes_types import POD_TYPES
from tests.backends.kubernetes.workloads.test_pod_template import RICH

pytestmark = [pytest.mark.real, pytest.mark.cluster]

RARE = yaml.safe_load("""
metadata: {labels: {app: shop}}
spec:
  containers:
  - name: shop
    image: shop:latest@sha256:0000000000000000000000000000000000000000000000000000000000000000
    resources: {}
    securityContext: {capabilities: {}, seLinuxOptions: {}, windowsOptions: {}}
    env: [{name: A, valueFrom: {secretKeyRef: {name: a, key: a}}}]
    envFrom: [{configMapRef: {name: a}}, {secretRef: {name: a}}]
    readinessProbe: {httpGet: {port: 80, httpHeaders: [{name: a}]}}
  securityContext: {}
  dnsConfig: {options: [{name: ndots}]}
  imagePullSecrets: [{}]
  tolerations: [{operator: Exists, effect: NoExecute}]
  affinity:
    nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1}]}
    podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: zone, labelSelector: {}}]}
  volumes:
  - {name: a, emptyDir: {}}
  - {name: b, csi: {driver: a.example}}
  - {name: c, persistentVolumeClaim: {claimName: a}}
  - {name: d, rbd: {monitors: [a], image: a}}
  - {name: e, iscsi: {targetPortal: a, iqn: "iqn.2001-04.com.example:a"}}
  - {name: f, azureDisk: {diskName: a, diskURI: "https://a.example/a"}}
  - {name: g, scaleIO: {gateway: a, system: a, volumeName: a, secretRef: {name: a}}}
  - name: h
    ephemeral: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}
""")
OPTIONAL_FEATURES = {
    "clusterTrustBundle",
    "fileKeyRef",
    "hostnameOverride",
    "restartPolicy",
    "podCertificate",
    "schedulingGroup",
    "stopSignal",
}
"""Pointers that a server drops with any value if it lacks their feature. Other servers keep them, so they count."""


def empty_value(kind):
    if kind.startswith("[]"):
        return []
    if kind.startswith("{}") or kind in POD_TYPES.fields:
        return {}
    return {"boolean": False, "int32": 0, "int64": 0, "Quantity": 0}.get(kind, "")


def additions(value, kind="PodTemplateSpec", path=()):
    """Yield the path and the empty value of each field that an object in the template lacks."""
    if kind.startswith("[]"):
        for index, item in enumerate(value):
            yield from additions(item, kind[2:], (*path, index))
    for key, field_kind in POD_TYPES.fields.get(kind, {}).items():
        if key in value:
            yield from additions(value[key], field_kind, (*path, key))
        elif kind != "Volume" or (len(value) == 1 and key != "image"):  # one source only, and `image` is optional
            yield (*path, key), empty_value(field_kind)


def with_additions(template, added):
    template = copy.deepcopy(template)
    for (*parents, key), value in added:
        target = template
        for parent in parents:
            target = target[parent]
        target[key] = value
    return template


def digest(template):
    return stored_hash(template_text(template))


@pytest.fixture
async def dry_run(api, namespace):
    spec = {"replicas": 0, "selector": {"matchLabels": {"app": "shop"}}, "template": RARE}
    await api.create(REPLICA_SET, namespace, {"metadata": {"name": "shop"}, "spec": spec})

    async def stored(template):
        """Return the template as the server would store it, or None if it is invalid."""
        patch = [{"op": "replace", "path": "/spec/template", "value": template}]
        try:
            return (await api.patch(REPLICA_SET, namespace, "shop", patch, dry_run=True))["spec"]["template"]
        except Refused:
            return None

    return stored


@pytest.mark.recent
@pytest.mark.sampled("rare")
@pytest.mark.parametrize("base", [RICH, RARE], ids=["common", "rare"])
async def test_an_empty_value_counts_exactly_if_the_server_keeps_it(dry_run, base):
    plain = await dry_run(base)
    assert digest(plain) == digest(base)
    dropped, kept, wrong = [], [], []
    for addition in additions(base):
        template = with_additions(base, [addition])
        stored = await dry_run(template)
        is_ignored = digest(template) == digest(base)
        if stored is None or (stored == plain and not is_ignored and addition[0][-1] in OPTIONAL_FEATURES):
            continue
        (dropped if stored == plain else kept).append(addition)
        if is_ignored != (stored == plain) or digest(stored) != digest(template):
            wrong.append(addition)
    assert wrong == []
    assert len(dropped) > 50
    assert len(kept) > 15

    seed = random.randrange(2**32) if os.environ.get("BLUEGREEN_NIGHTLY") else 0
    rng = random.Random(seed)
    outcomes = set()
    for _ in range(40):
        shared = rng.sample(kept, 2)
        drawn = ([*shared, *rng.sample(dropped, 20), *rng.sample(kept, extra)] for extra in (0, rng.randrange(2)))
        first, second = (with_additions(base, added) for added in drawn)
        copies = await dry_run(first), await dry_run(second)
        if all(copies):
            is_alike = copies[0] == copies[1]
            outcomes.add(is_alike)
            assert (digest(first) == digest(second)) == is_alike, f"seed {seed}"
            assert digest(copies[1]) == digest(second), f"seed {seed}"
    assert outcomes == {True, False}, f"seed {seed}"


async def test_no_supported_server_keeps_a_value_that_is_ignored(dry_run):
    ignored = [addition for addition in additions(RARE) if digest(with_additions(RARE, [addition])) == digest(RARE)]
    valid = [(path, value) for path, value in ignored if path[-1] != "creationTimestamp"]
    assert await dry_run(with_additions(RARE, valid)) == await dry_run(RARE) is not None
