"""Argo's own end-to-end tests, with this controller in the place of Argo's, on a cluster that somebody lends:

    python -m tests.cluster lend python -m tests.controller.argo_tests [WORDS]

All of them but those that need a canary; with WORDS, those that have one of these in their names. Each has a namespace
of its own, and several run at a time, since they mostly wait. What they print is in the folder named at the end.
"""

# ruff: noqa: T201

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from secrets import token_hex
from tempfile import mkdtemp
from time import monotonic
from typing import Final

import yaml
from attrs import evolve, frozen

from bluegreen.controller.install import bluegreen_crds
from tests.cluster.cluster import Cluster
from tests.cluster.network import Network
from tests.cluster.node.pod import PREFIX
from tests.cluster.process import Processes
from tests.cluster.programs import MODULES, find, go, kept, once
from tests.controller.program import bluegreen
from tests.controller.world import account

MODULE: Final = "github.com/argoproj/argo-rollouts"
FILES: Final = ("bluegreen_test.go", "functional_test.go", "analysis_test.go")
"""The other files are for canaries, and for load balancers that are not here."""
INSTANCE: Final = "argo-rollouts-e2e"
"""The label that its tests give to whatever they make."""
MARK: Final = {"tests": INSTANCE}
"""On the namespaces of its tests."""
AT_ONCE: Final = 6
PORT: Final = 8090
"""One of its tests asks for metrics there."""
PREVIEW: Final = "it expects the preview to stay on an aborted revision"
DIFFERENT: Final[Mapping[str, str]] = {
    "TestBlueGreenPrePromotionFail": PREVIEW,
    "TestBlueGreenPostPromotionFail": PREVIEW,
    "TestBlueGreenAbortAndUpdate": PREVIEW,
    "TestBlueGreenKitchenSink": PREVIEW,
    "TestBlueGreenExceedProgressDeadlineAbort": "it counts the conditions of the status",
}
"""Tests that fail, since this controller differs on purpose, as docs/differences.md says."""
ARGOS_DELAYS: Final = {
    "apiVersion": "bluegreen.dev/v1alpha1",
    "kind": "RolloutPolicy",
    "metadata": {"name": "argos-delays"},
    "spec": {"defaultFor": "namespace", "settleSeconds": 0, "drain": {"minSeconds": 0}},
}
"""Argo gives those whom a revision has served no time but the declared delay. One of its tests counts on that."""
ADMISSION: Final = "/apis/admissionregistration.k8s.io/v1/mutatingadmissionpolic"
PODS: Final = f"""\
!has(object.spec.containers[0].image) ? Object{{}} : Object{{metadata: Object.metadata{{annotations:
  has(object.spec.containers[0].command) ? {{"{PREFIX}run": "true"}}
  : object.spec.containers[0].image.endsWith("error") ? {{"{PREFIX}fate": "image-pull"}}
  : has(object.spec.containers[0].readinessProbe)
    ? {{"{PREFIX}ready-after": string(object.spec.containers[0].readinessProbe.initialDelaySeconds) + "s"}}
  : {{"{PREFIX}ready-after": "0s"}}}}}}
"""
"""What the test cluster's node is told of a pod, by which it does what a real one would."""


@frozen
class Test:
    """One test of a suite."""

    suite: str
    name: str


@frozen
class Result:
    """How a test ended."""

    test: Test
    passed: bool
    took_s: float


def main() -> int:
    """Runs them, and prints how each ended; 1 when one fails that should not."""
    source = Path(json.loads(go("mod", "download", "-json", MODULE, module="argo"))["Dir"]) / "test" / "e2e"
    wanted = [one for one in tests(source) if not sys.argv[1:] or any(word in one.name for word in sys.argv[1:])]
    program, folder = build(), Path(mkdtemp(prefix="argo-tests-"))
    place = Path(os.environ["BLUEGREEN_CLUSTER"])
    cluster = Cluster(place, Network(place / "network"))
    cluster.define(bluegreen_crds())
    shape_pods(cluster)
    (access := folder / "controller.kubeconfig").write_text(account(cluster, f"argo-tests-{token_hex(3)}"))
    with Processes(cluster.network, folder) as processes, ThreadPoolExecutor(AT_ONCE) as threads:
        controller = bluegreen(processes, access, INSTANCE, "--no-leader-elect", f"--metrics-port={PORT}")
        evolve(controller, health=f"http://127.0.0.1:{PORT}/readyz").start()
        results = list(threads.map(lambda one: run(cluster, program, source, folder, one), wanted))
    for one in results:
        why = "" if one.passed else DIFFERENT.get(one.test.name, "see its log")
        print(f"{'passed' if one.passed else 'FAILED'} {one.took_s:4.0f} s  {one.test.name}  {why}")
    print(f"{sum(one.passed for one in results)} of {len(results)} passed; their logs are in {folder}")
    return int(any(one.passed == (one.test.name in DIFFERENT) for one in results))


def build() -> Path:
    """The program that Go makes of its tests: some minutes, once."""

    def compiled(folder: Path) -> None:
        print("== building Argo's tests: some minutes, once", flush=True)
        go("test", "-c", "-vet=off", "-tags=e2e", "-o", f"{folder}/e2e", f"{MODULE}/test/e2e", module="argo")

    return once(kept("argo-tests", MODULES / "argo"), compiled) / "e2e"


def tests(source: Path) -> Iterator[Test]:
    """The tests without a canary, neither in their text nor in the manifests that they name."""
    for file in FILES:
        for suite, name, text in re.findall(
            r"^func \(s \*(\w+)\) (Test\w+)\(\) \{\n(.*?)^\}", (source / file).read_text(), re.DOTALL | re.MULTILINE
        ):
            named = (source / one for one in re.findall(r"[\"`]@([\w/.-]+)", text))
            if not any("canary:" in one for one in (text, *(one.read_text() for one in named))):
                yield Test(suite, name)


def shape_pods(cluster: Cluster) -> None:
    """Has the API server tell the node what the pods of these tests do."""
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}
    mutation = {"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": PODS}}
    match = {"resourceRules": [rule], "namespaceSelector": {"matchLabels": MARK}}
    spec = {"matchConstraints": match, "mutations": [mutation], "reinvocationPolicy": "Never", "failurePolicy": "Fail"}
    if not cluster.has(f"{ADMISSION}ies/{INSTANCE}"):
        name = {"metadata": {"name": INSTANCE}}
        cluster.ask("POST", f"{ADMISSION}ies", json.dumps({**name, "spec": spec}))
        cluster.ask("POST", f"{ADMISSION}ybindings", json.dumps({**name, "spec": {"policyName": INSTANCE}}))


def run(cluster: Cluster, program: Path, source: Path, folder: Path, test: Test) -> Result:
    """Runs one test, in a namespace of its own."""
    namespace, began = f"{test.name.lower()}-{token_hex(3)}", monotonic()
    cluster.ask("POST", "/api/v1/namespaces", json.dumps({"metadata": {"name": namespace, "labels": MARK}}))
    policies = f"/apis/bluegreen.dev/v1alpha1/namespaces/{namespace}/rolloutpolicies"
    cluster.ask("POST", policies, json.dumps(ARGOS_DELAYS))
    access = yaml.safe_load(cluster.kubeconfig_of("outsider").read_text())
    access["contexts"][0]["context"]["namespace"] = namespace
    (kubeconfig := folder / f"{test.name}.kubeconfig").write_text(yaml.safe_dump(access))
    path = f"{find('kubectl').parent}:{os.environ['PATH']}"
    env = {**os.environ, "PATH": path, "KUBECONFIG": str(kubeconfig), "HOME": str(folder)}
    command = [program, f"-test.run=^Test{test.suite}$", f"-testify.m=^{test.name}$", "-test.v", "-test.timeout=10m"]
    with cluster.network.entered(), (folder / f"{test.name}.log").open("wb") as log:
        done = subprocess.run(command, cwd=source, env=env, stdout=log, stderr=log, check=False)
    return Result(test, done.returncode == 0, monotonic() - began)


if __name__ == "__main__":
    sys.exit(main())
