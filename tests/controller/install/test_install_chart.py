"""The Helm chart: it is what `bluegreen install` prints, and Helm puts it where Argo Rollouts is already."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from bluegreen.controller.install import ARGO_SERVICE, bluegreen_crds
from tests.compat.releases import RELEASED, RELEASES
from tests.controller.install.helm_chart import chart
from tests.controller.installed import CONTROLLER, ROOT, Kubectl, commands_in, new_cluster

ROLES = ("rollout-viewer", "rollout-promoter", "rollout-editor")
WRITE = "python -m tests.controller.install.helm_chart deploy/chart"


def test_the_chart_is_written_anew_when_its_source_changes() -> None:
    folder = ROOT / "deploy" / "chart"
    there = {str(one.relative_to(folder)): one.read_text() for one in folder.rglob("*") if one.is_file()}
    assert there == chart(), f"deploy/chart is stale: type {WRITE}"


def test_helm_keeps_the_roles_of_people() -> None:
    _, *lines, _ = chart()["templates/roles.yaml"].splitlines()
    kept = {one["metadata"]["name"]: one["metadata"].get("annotations") for one in yaml.safe_load_all("\n".join(lines))}
    assert kept == {name: {"helm.sh/resource-policy": "keep"} for name in ROLES}


@pytest.fixture(scope="module")
def kubectl() -> Iterator[Kubectl]:
    """Of a cluster that has Argo's kinds, as Argo defines them."""
    with new_cluster(argo=True) as kubectl:
        yield kubectl


@pytest.mark.nightly
@pytest.mark.real
@pytest.mark.cluster
@pytest.mark.timeout(240)
def test_helm_installs_beside_argos_kinds_and_leaves_them_alone(kubectl: Kubectl) -> None:
    argos = "crd", "rollouts.argoproj.io", "analysisruns.argoproj.io"
    before = kubectl.json(*argos)["items"]
    command = commands_in("Install with Helm")[0]
    kubectl.shell(command, "helm")
    kubectl("-nbluegreen", "rollout", "status", "deployment", CONTROLLER, "--timeout=100s")
    pipeline = "system:serviceaccount:default:pipeline"
    kubectl("get", "releasecalendars", as_=pipeline)
    kubectl.shell(f"{command.replace('install', 'upgrade')} --set features.calendar-readers=false", "helm")
    assert "bluegreen-calendars" not in kubectl("get", "clusterroles,clusterrolebindings")
    kubectl("create", "namespace", "staging")
    kubectl("-nstaging", "create", "service", "clusterip", ARGO_SERVICE, "--tcp=8090")
    second = command.replace("-n bluegreen", "-n staging")
    kubectl.shell(f"{second} --set roles=false --set instanceId=staging", "helm")
    (container,) = kubectl.json("-nstaging", "deployment", CONTROLLER)["spec"]["template"]["spec"]["containers"]
    assert container["args"][-1] == "--instance-id=staging"
    assert container["image"] == "registry.example/bluegreen:0.3.0"

    assert kubectl.json("-nstaging", "service", ARGO_SERVICE)["spec"]["selector"] == {"app": ARGO_SERVICE}

    account = f"system:serviceaccount:bluegreen:{CONTROLLER}"
    assert "yes" in kubectl("auth", "can-i", "delete", "services", f"--as={account}")
    kubectl.shell(f"{command.replace('install', 'upgrade')} --set image=newer,features.istio=false", "helm")
    assert "no" in kubectl.tried("auth", "can-i", "delete", "services", f"--as={account}").stdout
    assert kubectl.json("-nbluegreen", "service", ARGO_SERVICE)["spec"]["selector"], "it stays after an upgrade"
    kubectl.shell("helm uninstall bluegreen -n bluegreen", "helm")
    kubectl("get", "clusterrole", *ROLES)
    kubectl.shell(command, "helm")
    kubectl.shell("helm uninstall bluegreen -n bluegreen", "helm")
    account = f"system:serviceaccount:staging:{CONTROLLER}"
    kubectl("get", "rollouts.argoproj.io,rollouts.bluegreen.dev", "--all-namespaces", as_=account)
    assert kubectl.json(*argos)["items"] == before


@pytest.mark.sampled("09603f7")
@pytest.mark.real
@pytest.mark.cluster
@pytest.mark.timeout(240)
@pytest.mark.parametrize("release", RELEASES)
def test_an_upgrade_renews_the_definitions_and_keeps_the_rollouts(kubectl: Kubectl, release: str) -> None:
    names = [one["metadata"]["name"] for one in bluegreen_crds()]
    kubectl("delete", "crd", "--ignore-not-found", *names)  # what another test has left
    kubectl.shell(f"helm install bluegreen {RELEASED / release / 'chart.tgz'} -n bluegreen --create-namespace", "helm")
    kubectl("wait", "crd", "rollouts.bluegreen.dev", "--for=condition=Established", "--timeout=100s")
    spec = "{strategy: {blueGreen: {activeService: shop}}}"
    head = "apiVersion: bluegreen.dev/v1alpha1, kind: Rollout, metadata: {name: shop}"
    kubectl("create", "-f-", given=f"{{{head}, spec: {spec}}}")
    before = kubectl.json("rollouts.bluegreen.dev", "shop")
    for command in commands_in("Upgrade with Helm"):
        kubectl.shell(command, "helm")
    after = kubectl.json("rollouts.bluegreen.dev", "shop")
    assert after["metadata"]["uid"] == before["metadata"]["uid"]
    for one in bluegreen_crds():
        there = kubectl.json("crd", one["metadata"]["name"])["spec"]["versions"]
        assert there[0]["schema"] == one["spec"]["versions"][0]["schema"]
    kubectl.shell("helm uninstall bluegreen -n bluegreen", "helm")


@pytest.mark.nightly
@pytest.mark.real
@pytest.mark.cluster
@pytest.mark.timeout(240)
def test_the_pod_and_account_values_are_optional_and_take_effect(kubectl: Kubectl, tmp_path: Path) -> None:
    def pod_spec() -> dict:
        return kubectl.json("-nvalues", "deployment", CONTROLLER)["spec"]["template"]["spec"]

    older = RELEASED / "09603f7" / "chart.tgz"
    kubectl.shell(f"helm install values {older} -n values --create-namespace --skip-crds --set roles=false", "helm")
    upgrade = "helm upgrade values deploy/chart -n values"
    kubectl.shell(f"{upgrade} --reuse-values", "helm")
    default = pod_spec()
    assert default["containers"][0]["resources"] == {"requests": {"cpu": "100m", "memory": "128Mi"}}

    nodes = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "spot", "operator": "DoesNotExist"}]}]}
    pod = {
        "imagePullSecrets": [{"name": "registry"}],
        "nodeSelector": {"system": "true"},
        "tolerations": [{"key": "system", "operator": "Exists"}],
        "affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": nodes}},
    }
    container = {
        "env": [
            {"name": "DD_API_KEY", "valueFrom": {"secretKeyRef": {"name": "datadog", "key": "api-key"}}},
            {"name": "TEXT", "value": "it's: {{ .Release.Name }}\n---\n"},
        ],
        "resources": {"requests": {"memory": "1Gi"}, "limits": {"memory": "2Gi"}},
    }
    role = {"eks.amazonaws.com/role-arn": "arn:aws:iam::123456789012:role/bluegreen"}
    (tmp_path / "values.yaml").write_text(yaml.safe_dump({**pod, **container, "serviceAccount": {"annotations": role}}))
    kubectl.shell(f"{upgrade} --reuse-values -f {tmp_path}/values.yaml", "helm")
    assert pod_spec() == {**default, **pod, "containers": [{**default["containers"][0], **container}]}
    assert role.items() <= kubectl.json("-nvalues", "serviceaccount", CONTROLLER)["metadata"]["annotations"].items()

    kubectl.shell(f"{upgrade} --set roles=false,image={default['containers'][0]['image']}", "helm")
    assert pod_spec() == default
    kubectl.shell("helm uninstall values -n values", "helm")
