"""The controller as its pod runs it: with the rights of its account, as nobody, and with nothing to write to."""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Iterable, Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.cluster.process import answers
from tests.controller.image import script
from tests.controller.installed import CONTROLLER, ROLLOUTS, ROOT, Kubectl, installed, printed
from tests.support.waiting import until_blocking

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(400)]  # they have a cluster of their own

ACCOUNT = f"system:serviceaccount:bluegreen:{CONTROLLER}"
PAGES = "http://127.0.0.1:8090"
API = {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": "6443"}
"""What a pod is told of the API server."""
OWNING = {(group, "rollouts/finalizers", "update") for group in ("argoproj.io", "bluegreen.dev")}
"""Whoever makes what a Rollout owns needs this in some clusters. It is asked for without a line in the log."""
STANDING_BY = {(group, "rollouts/status", "patch") for group in ("argoproj.io", "bluegreen.dev")}
"""It tells by this that Argo's controller is at work, and during an upgrade an older leader saves by it."""
AFTER_A_RACE = {("argoproj.io", "rollouts", "get")}
"""A Rollout without hooks is read live only when somebody else has written it just before a save: not in every run."""
DIAGNOSING = {("", "events", "list")}
"""Needed only to report why a Job has no pod."""
SELECTING = {("", "namespaces", verb) for verb in ("get", "list", "watch")}
"""Needed only if a ReleaseCalendar selects namespaces by label."""


@pytest.fixture(scope="module")
def kubectl() -> Iterator[Kubectl]:
    """Of a cluster where everything is installed but the program: these tests run it."""
    with installed() as kubectl:
        yield kubectl


def run(kubectl: Kubectl, *command: str, within_s: float = 100) -> None:
    """Starts the controller in the cluster's network, and waits until it is ready."""
    kubectl.cluster.processes.start(CONTROLLER, command)
    kubectl.cluster.processes.wait_for(CONTROLLER, lambda: answers(f"{PAGES}/readyz") == 200, within_s)


def await_release(kubectl: Kubectl, image: str) -> None:
    """Wait until all rollouts have released the image. On a timeout, report their state and the controller's log."""
    try:
        until_blocking(lambda: kubectl.released(image), f"{image} is released")
    except AssertionError as error:
        error.add_note(kubectl("get", "pods,jobs,rollouts.argoproj.io,rollouts.bluegreen.dev", "-owide"))
        error.add_note(kubectl.cluster.processes.written(CONTROLLER)[-8000:])
        raise


def given(objects: Iterable[Any]) -> set[tuple[str, str, str]]:
    """Group, resource and verb of each right that the controller's account has, wherever it has it."""
    return {
        (group, resource, verb)
        for one in objects
        if one["kind"] in ("Role", "ClusterRole") and one["metadata"]["name"].startswith(CONTROLLER)
        for rule in one["rules"]
        for group in rule["apiGroups"]
        for resource in rule["resources"]
        for verb in rule["verbs"]
    }


def used(kubectl: Kubectl, decision: str = "allow") -> set[tuple[str, str, str]]:
    """The same of what it has asked for, and was allowed; or was forbidden."""
    found = set[tuple[str, str, str]]()
    for event in kubectl.cluster.audited():
        decided = event["annotations"].get("authorization.k8s.io/decision")
        if (event["user"]["username"], decided) == (ACCOUNT, decision) and (what := event.get("objectRef")):
            resource = "/".join(filter(None, (what["resource"], what.get("subresource"))))
            found.add((what.get("apiGroup", ""), resource, event["verb"]))
    return found


def names(kubectl: Kubectl) -> set[str]:
    """The shop's pods."""
    return {one["metadata"]["name"] for one in kubectl.there("v1", "pods", "app=shop")}


def busy(kubectl: Kubectl) -> set[str]:
    """The rollouts of which a Job runs."""
    jobs = kubectl.there("batch/v1", "jobs")
    return {one["metadata"]["labels"]["bluegreen.dev/rollout"] for one in jobs if one["status"].get("active")}


def order(kubectl: Kubectl, **status: bool) -> None:
    """Asks for something as Argo's clients do."""
    for name in ("rollout.argoproj.io/shop", "rollout.bluegreen.dev/desk"):
        kubectl("patch", name, "--subresource=status", "--type=merge", "-p", json.dumps({"status": status}))


@pytest.mark.nightly
def test_releases_take_every_right_and_no_other(kubectl: Kubectl, tmp_path: Path) -> None:
    run(kubectl, sys.executable, "-m", "bluegreen", "controller", f"--kubeconfig={kubectl.login(tmp_path)}")
    kubectl("create", "deployment", "desk", "--image=app:v0")
    kubectl("wait", "deployment", "desk", "--for=condition=Available", "--timeout=100s")
    kubectl("delete", "deployment", "desk", "--cascade=orphan")
    kubectl("apply", "-f-", given=ROLLOUTS)
    await_release(kubectl, "app:v1")
    kubectl("apply", "-f-", given=ROLLOUTS.replace("app:v1", "app:v2"))
    await_release(kubectl, "app:v2")
    (pod,) = kubectl.there("v1", "pods", "app=desk")
    copy = pod["spec"]["containers"][0]["envFrom"][0]["configMapRef"]["name"]
    kubectl("patch", "configmap", copy, "--type=merge", "-p", json.dumps({"metadata": {"ownerReferences": None}}))
    until_blocking(lambda: "ownerReferences" in kubectl.json("configmap", copy)["metadata"], "the copy is adopted")
    pods = names(kubectl)
    restart = json.dumps({"spec": {"restartAt": datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")}})
    kubectl("patch", "rollout.argoproj.io/shop", "--type=merge", "-p", restart)
    until_blocking(lambda: not pods & names(kubectl), "each pod has made room for a new one")

    kubectl("apply", "-f-", given=ROLLOUTS.replace("app:v1", "app:v3").replace("0s", "1h"))
    until_blocking(lambda: busy(kubectl) == {"shop", "desk"}, "both have a Job that does not end")
    order(kubectl, abort=True)
    until_blocking(lambda: not busy(kubectl), "their Jobs were stopped")
    order(kubectl, abort=False)
    until_blocking(lambda: busy(kubectl) == {"shop", "desk"}, "both are tried again")
    kubectl.cluster.processes.end(CONTROLLER)

    assert used(kubectl, "forbid") == set()
    occasional = AFTER_A_RACE | STANDING_BY | DIAGNOSING | SELECTING
    assert used(kubectl) | occasional == given(yaml.safe_load_all(printed())) - OWNING


def test_without_the_right_to_a_rollouts_finalizers_nothing_could_belong_to_it(kubectl: Kubectl) -> None:
    kubectl("create", "namespace", "owned")
    kubectl("-nowned", "create", "role", "maker", "--verb=create", "--resource=replicasets.apps")
    kubectl("-nowned", "create", "rolebinding", "maker", "--role=maker", "--user=maker")
    owner = {"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout", "name": "shop", "uid": "1"}
    metadata = {"name": "shop", "ownerReferences": [{**owner, "controller": True, "blockOwnerDeletion": True}]}
    labels = {"app": "shop"}
    pod = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "app", "image": "app:v1"}]}}
    spec = {"replicas": 0, "selector": {"matchLabels": labels}, "template": pod}
    one = json.dumps({"apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": metadata, "spec": spec})
    assert "cannot set blockOwnerDeletion" in kubectl.tried("-nowned", "create", "-f-", given=one, as_="maker").stderr
    kubectl("-nowned", "create", "-f-", given=one, as_=ACCOUNT)


def account(kubectl: Kubectl, folder: Path) -> Path:
    """The files by which a pod of the controller's knows who it is."""
    folder.mkdir()
    (folder / "token").write_text(kubectl("-nbluegreen", "create", "token", CONTROLLER))
    (folder / "ca.crt").write_bytes(kubectl.cluster.certificate.read_bytes())
    (folder / "namespace").write_text("bluegreen")
    return folder


@pytest.mark.nightly
def test_the_image_runs_with_nothing_to_write_to(kubectl: Kubectl, tmp_path: Path) -> None:
    outside = Path(f"/proc/{os.getppid()}")  # what is installed comes from outside the cluster
    if "\t00000000\t" not in (outside / "net" / "route").read_text():
        pytest.skip("the image is made of packages from an index, and this network leads to none")
    deployment = next(one for one in yaml.safe_load_all(printed()) if one["kind"] == "Deployment")
    (container,) = deployment["spec"]["template"]["spec"]["containers"]
    steps = script(
        (ROOT / "deploy" / "Containerfile").read_text(),
        container["args"],
        env=API,
        files=account(kubectl, tmp_path / "account"),
        workspace=tmp_path / "build",
        outside=outside / "ns" / "net",
    )
    run(kubectl, "unshare", "--mount", "sh", "-c", steps, within_s=300)
    kubectl("apply", "-f-", given=ROLLOUTS)
    await_release(kubectl, "app:v1")
    kubectl.cluster.processes.end(CONTROLLER)
    lease = kubectl.json("-nbluegreen", "lease", CONTROLLER)
    assert "holderIdentity" not in lease["spec"], "another one may lead at once"
