"""Installing as the manual describes gives a controller, CRDs that are compatible with Argo, and working roles."""

from __future__ import annotations

import json
import os
import re
import subprocess
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import pytest
import yaml

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL
from bluegreen.backends.kubernetes.routers.marks import ARGO_MARK
from bluegreen.controller.install import ARGO_SERVICE
from tests.cluster import crds
from tests.cluster.programs import find
from tests.cluster.skipping import skipping
from tests.controller.installed import CONTROLLER, GROUPS, RBAC_PAGE, Kubectl, commands_in, installed, printed
from tests.support.waiting import until_blocking

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(240)]  # they have a cluster of their own

POD = {"metadata": {"labels": {"app": "shop"}}, "spec": {"containers": [{"name": "shop", "image": "shop:v1"}]}}
SPEC = {
    "replicas": 2,
    "selector": {"matchLabels": {"app": "shop"}},
    "template": POD,
    "strategy": {"blueGreen": {"activeService": "shop"}},
}
ROLLOUT = "rollouts.argoproj.io"


@pytest.fixture(scope="module")
def kubectl() -> Iterator[Kubectl]:
    """Of a cluster where it was installed."""
    with installed() as kubectl:
        kubectl("create", "namespace", "shop")
        yield kubectl


@pytest.fixture
def shop(kubectl: Kubectl) -> Iterator[str]:
    """The name of a Rollout of Argo's."""
    kubectl.make("Rollout", "shop", SPEC)
    yield "shop"
    kubectl("delete", ROLLOUT, "shop")


def deployments(kubectl: Kubectl) -> dict[str, int]:
    """How many pods each Deployment wants, by its namespace and name."""
    found = kubectl.json("deployments", "--all-namespaces")["items"]
    return {f"{one['metadata']['namespace']}/{one['metadata']['name']}": one["spec"]["replicas"] for one in found}


def test_for_an_old_cluster_the_flow_schema_alone_is_left_out() -> None:
    usual, old = (list(yaml.safe_load_all(printed(*options))) for options in ((), ("--no-flow-schema",)))
    assert [one["kind"] for one in usual if one not in old] == ["FlowSchema"]


@pytest.mark.nightly
def test_two_pods_run_where_only_harmless_ones_may(kubectl: Kubectl) -> None:
    pods = kubectl.json("pods", "-nbluegreen")["items"]
    assert [one["spec"]["serviceAccountName"] for one in pods] == [CONTROLLER] * 2


@pytest.mark.nightly
def test_what_argo_has_defined_is_left_alone(kubectl: Kubectl) -> None:
    kubectl("annotate", "crd", ROLLOUT, "made-by=argo")
    assert "(AlreadyExists)" in kubectl.tried("create", "-f-", given=printed("--argo-kinds")).stderr
    kubectl("apply", "-f-", given=printed(*kubectl.install_options()))
    there = kubectl.json("crd", ROLLOUT)["metadata"]
    assert (there["annotations"]["made-by"], there["generation"]) == ("argo", 1)


@pytest.fixture(scope="module")
def argos() -> Mapping[str, Any]:
    """Argo's definitions, by their names."""
    with skipping():
        found = map(json.loads, crds.definitions("argo"))
        return {one["metadata"]["name"]: one["spec"] for one in found}


def version(spec: Any) -> Any:
    """The only version of a kind."""
    (found,) = spec["versions"]
    return found


def test_clients_find_them_as_they_find_argos(argos: Mapping[str, Any]) -> None:
    ours = {one["metadata"]["name"]: one["spec"] for one in yaml.safe_load_all(printed("--argo-kinds"))}
    assert ours.keys() == argos.keys()
    for name, theirs in argos.items():
        for field in ("group", "names", "scope"):
            assert ours[name][field] == theirs[field], name
        assert version(ours[name]).get("subresources", {}) == version(theirs)["subresources"], name
        columns, known = (
            [(one["name"], one["type"], one["jsonPath"]) for one in version(spec)["additionalPrinterColumns"]]
            for spec in (ours[name], theirs)
        )
        assert columns[: len(known)] == known, name


def filled(schema: Any, *, texts: bool) -> Any:
    """A value with every field that a schema knows. `texts`: numbers are written as such where they may be."""
    if schema.get("x-kubernetes-int-or-string"):
        return "1" if texts else 1
    if "enum" in schema:
        return schema["enum"][0]
    match str(schema.get("type")):
        case "array":
            return [filled(schema["items"], texts=texts)]
        case "string":
            return "2030-01-01T00:00:00Z" if schema.get("format") == "date-time" else "one"
        case "integer" | "number":
            return 1
        case "boolean":
            return True
        case _:
            return _object(schema, texts=texts)


def _object(schema: Any, *, texts: bool) -> Any:
    more = {"some": filled(schema["additionalProperties"], texts=texts)} if "additionalProperties" in schema else {}
    free = {"unknown": [1, {"a": "b"}]} if schema.get("x-kubernetes-preserve-unknown-fields") else {}
    known = {name: filled(one, texts=texts) for name, one in schema.get("properties", {}).items()}
    return {**free, **more, **known}


@pytest.mark.sampled("True")
@pytest.mark.parametrize("texts", [False, True])
def test_no_field_that_argo_keeps_is_refused_or_lost(kubectl: Kubectl, argos: Mapping[str, Any], texts: bool) -> None:
    for name, spec in argos.items():
        kind, schema = spec["names"]["kind"], version(spec)["schema"]["openAPIV3Schema"]["properties"]
        whole = {part: filled(schema[part], texts=texts) for part in ("spec", "status") if part in schema}
        one = {"apiVersion": "argoproj.io/v1alpha1", "kind": kind, "metadata": {"name": "whole"}, **whole}
        kubectl("create", "-f-", given=json.dumps(one))
        if "status" in version(spec)["subresources"]:
            kubectl(
                "patch",
                name,
                "whole",
                "--subresource=status",
                "--type=merge",
                "-p",
                json.dumps({"status": whole["status"]}),
            )
        kept = kubectl.json(name, "whole")
        assert {part: kept[part] for part in whole} == whole, kind
        kubectl("delete", name, "whole")


def test_a_text_where_a_number_belongs_is_refused_at_once(kubectl: Kubectl) -> None:
    one = {"apiVersion": "bluegreen.dev/v1alpha1", "kind": "Rollout", "metadata": {"name": "wrong"}}
    spec = {**SPEC, "policy": {"layerDeadlineSeconds": "2m"}}
    refused = kubectl.tried("create", "-f-", given=json.dumps({**one, "spec": spec}))
    assert "spec.policy.layerDeadlineSeconds: Invalid value" in refused.stderr


def test_kubectl_shows_and_scales_a_rollout_as_it_does_argos(kubectl: Kubectl, shop: str) -> None:
    kubectl("scale", ROLLOUT, shop, "--replicas=3")
    counts = {"replicas": 5, "updatedReplicas": 4, "availableReplicas": 1, "HPAReplicas": 2, "selector": "app=shop"}
    status = json.dumps({"status": {**counts, "phase": "Progressing"}})
    kubectl("patch", ROLLOUT, shop, "--subresource=status", "--type=merge", f"-p{status}")
    head, row = (line.split() for line in kubectl("get", "ro", shop).splitlines())
    assert head == ["NAME", "DESIRED", "CURRENT", "UP-TO-DATE", "AVAILABLE", "AGE", "PHASE"]
    assert row[:5] + row[6:] == ["shop", "3", "5", "4", "1", "Progressing"]
    scale = kubectl.json(ROLLOUT, shop, "--subresource=scale")
    assert scale["status"] == {"replicas": 2, "selector": "app=shop"}, "an autoscaler counts these"


def changes(kubectl: Kubectl, account: str) -> set[tuple[str, str]]:
    """What an account may do beside looking, in the namespace shop: resources and verbs."""
    listed = kubectl("-nshop", "auth", "can-i", "--list", "--no-headers", f"--as=system:serviceaccount:shop:{account}")
    rows = (re.fullmatch(r"(\S+) .*\[([^]]*)\]\s*", line) for line in listed.splitlines())
    may = {(row[1], verb) for row in rows if row for verb in row[2].split()}
    assert ("rollouts.argoproj.io", "get") in may
    return {(what, verb) for what, verb in may if verb not in ("get", "list", "watch") and "self" not in what}


def plugin(login: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Argo's kubectl plugin in somebody's hands."""
    with skipping():
        asked = [str(find("kubectl-argo-rollouts")), *arguments]
    env = {**os.environ, "KUBECONFIG": str(login)}
    return subprocess.run(asked, env=env, capture_output=True, text=True, timeout=150, check=False)


def account(kubectl: Kubectl, folder: Path, name: str) -> Path:
    """The kubeconfig of a new account in the namespace shop."""
    kubectl("-nshop", "create", "serviceaccount", name)
    return kubectl.login(folder, name, "shop")


CALLS = {
    "get rollout {0}": "viewer",
    "status {0} --watch=false": "viewer",
    "list rollouts": "viewer",
    "promote {0}": "promoter",
    "promote {0} --full": "promoter",
    "abort {0}": "promoter",
    "retry rollout {0}": "promoter",
    "pause {0}": "editor",
    "restart {0}": "editor",
    "set image {0} shop=shop:v3": "editor",
    "undo {0}": "editor",
}
"""What people type, and the least role that allows it; each has what those before it have."""


@pytest.fixture(scope="module")
def people(kubectl: Kubectl, tmp_path_factory: pytest.TempPathFactory) -> Mapping[str, Path]:
    """An account for each role. The pipeline has its own as the page says."""
    folder = tmp_path_factory.mktemp("people")
    logins = {role: account(kubectl, folder, name) for role, name in (("viewer", "ann"), ("editor", "bob"))}
    for role, name in (("viewer", "ann"), ("editor", "bob")):
        kubectl(
            "-nshop", "create", "rolebinding", name, f"--clusterrole=rollout-{role}", f"--serviceaccount=shop:{name}"
        )
    logins["promoter"] = account(kubectl, folder, "pipeline")
    for command in commands_in("User roles", RBAC_PAGE):
        kubectl.shell(command)
    return logins


def released_twice(kubectl: Kubectl, name: str, spec: Mapping[str, Any]) -> None:
    """A Rollout that waits for a person, and its two revisions."""
    kubectl.make("Rollout", name, spec, namespace="shop")
    pauses = [{"reason": "BlueGreenPause", "startTime": "2030-01-01T00:00:00Z"}]
    hashes = {"currentPodHash": "new", "stableRS": "old"}  # else there is nothing to promote fully
    status = json.dumps({"status": {"pauseConditions": pauses, "controllerPause": True, **hashes}})
    kubectl("-nshop", "patch", ROLLOUT, name, "--subresource=status", "--type=merge", f"-p{status}")
    uid = kubectl.json("-nshop", ROLLOUT, name)["metadata"]["uid"]
    owner = {"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout", "name": name, "uid": uid, "controller": True}
    for number, revision in enumerate(("old", "new"), 1):
        notes = {"rollout.argoproj.io/revision": str(number)}
        metadata: dict[str, Any] = {"name": f"{name}-{revision}", "labels": {"app": "shop"}, "annotations": notes}
        metadata["ownerReferences"] = [owner]
        what = {"replicas": 0, "selector": SPEC["selector"], "template": POD}
        one = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": metadata, "spec": what}
        kubectl("-nshop", "create", "-f-", given=json.dumps(one))


@pytest.mark.sampled("in the Rollout")
@pytest.mark.parametrize("template", ["in the Rollout", "in a Deployment"])
def test_each_role_allows_what_people_type_for_argos_plugin_and_no_more(
    kubectl: Kubectl, people: Mapping[str, Path], template: str
) -> None:
    name, spec = template.replace(" ", "-").lower(), SPEC
    if "Deployment" in template:
        kubectl("-nshop", "create", "deployment", "shop", "--image=shop:v1", "--replicas=0")
        workload = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "shop"}
        spec = {"workloadRef": workload, **{key: SPEC[key] for key in ("replicas", "selector", "strategy")}}
    released_twice(kubectl, name, spec)
    below = {"promoter": "viewer", "editor": "promoter"}
    for call, role in CALLS.items():
        if role in below:
            refused = plugin(people[below[role]], *call.format(name).split())
            assert "forbidden" in refused.stderr, f"{below[role]}: {call}"
        said = plugin(people[role], *call.format(name).split())
        assert said.returncode == 0, f"{role}: {call}: {said.stderr}"


def test_a_viewer_changes_nothing_and_a_promoter_no_declaration(kubectl: Kubectl, people: Mapping[str, Path]) -> None:
    assert changes(kubectl, "ann") == set()
    assert changes(kubectl, "pipeline") == {(f"rollouts.{group}/status", "patch") for group in GROUPS}


def test_who_has_one_namespace_installs_it_there(kubectl: Kubectl) -> None:
    kubectl("create", "namespace", "own")
    kubectl("-nown", "create", "rolebinding", "all", "--clusterrole=cluster-admin", "--user=tenant")
    kubectl("apply", "-f-", given=printed("--namespaced", "--namespace=own"), as_="tenant")
    kubectl("-nown", "rollout", "status", "deployment", CONTROLLER, "--timeout=100s")
    account = f"system:serviceaccount:own:{CONTROLLER}"
    kubectl("-nown", "get", "rollouts,rolloutpolicies,rs,pods", as_=account)
    assert kubectl.refuses("get", "rollouts", "--all-namespaces", as_=account)


@pytest.mark.nightly
def test_each_of_several_controllers_comes_and_goes_by_itself(kubectl: Kubectl, shop: str) -> None:
    for command in commands_in("Run several controllers"):
        kubectl.shell(command)
    first, last = (f"system:serviceaccount:{namespace}:{CONTROLLER}" for namespace in ("bluegreen", "staging"))
    kubectl("get", "rollouts", "--all-namespaces", as_=first)
    kubectl("get", "rollouts", "--all-namespaces", as_=last)
    kubectl("-nshop", "create", "service", "clusterip", "shop", "--tcp=80")
    pin = {"spec": {"selector": {HASH_LABEL: "abc"}}, "metadata": {"annotations": {ARGO_MARK: "shop"}}}
    kubectl("-nshop", "patch", "service", "shop", f"-p{json.dumps(pin)}")
    for command in (*commands_in("Uninstall with kubectl"), *commands_in("Reset a Service after uninstalling")):
        kubectl.shell(command)
    released = kubectl.json("-nshop", "service", "shop")
    assert (released["spec"]["selector"], released["metadata"].get("annotations")) == ({"app": "shop"}, None)
    assert kubectl.refuses("get", "rollouts", as_=first)
    kubectl("get", "rollouts", "--all-namespaces", as_=last)
    left = [name for name in deployments(kubectl) if name.endswith(f"/{CONTROLLER}")]
    assert sorted(left) == [f"{one}/{CONTROLLER}" for one in ("own", "shop", "staging")]
    assert shop in kubectl("get", "rollouts"), "no rollout goes with it"
    kubectl("get", "clusterrole", "rollout-viewer", "rollout-promoter", "rollout-editor")
    assert "(NotFound)" in kubectl.tried("-nbluegreen", "get", "service", ARGO_SERVICE).stderr


@pytest.mark.recent  # 1.22 has no OpenAPI v3
def test_kubectl_explains_the_fields_of_a_policy(kubectl: Kubectl) -> None:
    def explained(field: str) -> str:
        return " ".join(kubectl.tried("explain", f"rolloutpolicy.spec.{field}").stdout.split())

    until_blocking(lambda: "Default: 120." in explained("layerDeadlineSeconds"))
    assert "The time limit for the hook" in explained("hooks.beforePreview.deadlineSeconds")


@pytest.mark.parametrize("verb", ["create", pytest.param("apply --server-side", marks=pytest.mark.recent)])
def test_a_described_field_keeps_any_value_for_the_controller_to_report(kubectl: Kubectl, verb: str) -> None:
    spec = {
        "rolloutRef": {"name": 1, "unknown": "kept"},
        "routers": [{"service": None, "plugin": {"a": [1]}, "probe": {"url": None, "unknown": 1}}, "word", None],
        "drain": "5s",
        "gates": {},
        "local": ["word"],
        "hooks": {
            "unknown": [{"a": 1}],
            "onAbort": {"a": {"b": 1}},
            "beforePreview": [{"webhook": {"body": {"a": None}}}],
        },
        "metrics": {"a": None, "b": {"unknown": {"c": 1}, "minSamples": "3"}, "c": [{"d": 1}]},
    }
    policy = {"apiVersion": "bluegreen.dev/v1alpha1", "kind": "RolloutPolicy", "metadata": {"name": "odd"}}
    kubectl(*verb.split(), "-f-", given=json.dumps({**policy, "spec": spec}))
    kept = kubectl.json("rolloutpolicy", "odd")["spec"]
    kubectl("delete", "rolloutpolicy", "odd")
    assert kept == spec
