"""The status and `logs` name the container that fails, from what a real kubelet reports."""

import json
import sys

import pytest

from tests.cluster.real_node.images import APP
from tests.pods.load import Load
from tests.pods.manifests import RESOURCES, workload
from tests.pods.shop import OWN

pytestmark = [pytest.mark.pods, pytest.mark.real, pytest.mark.timeout(600)]
FAILS = {"tcpSocket": {"port": 1}, "periodSeconds": 2, "failureThreshold": 2}


@pytest.fixture
def load(node):
    """These scenarios send no requests, so they have no line in the terminal summary."""
    return Load(node.network)


def container(name, script="", **fields):
    """Return a container that prints its name, runs a script, and then waits for SIGTERM."""
    command = ["sh", "-c", f"trap 'exit 0' TERM; echo I am {name}\n{script}\nsleep 600 & wait"]
    return {"name": name, "image": APP, "command": command, "resources": RESOURCES, **fields}


def declare(shop, pod, **fields):
    spec = workload("v1")
    spec["template"]["spec"] = pod
    shop.declare(spec, replicas=1, **fields)


def wait_for_message(shop, *parts):
    def message():
        text = shop.kubectl("get", f"rollouts.{shop.group}/shop", "-o", "jsonpath={.status.message}")
        return all(part in text for part in parts)

    shop.wait(message, f"a message with {parts}")


def logs(node, shop):
    place = ["--backend", "kubernetes", "--namespace", shop.namespace]
    output = node.run(sys.executable, "-m", "bluegreen", "logs", "shop", "-o", "json", *place)
    return {(line["container"], line["text"]) for line in map(json.loads, output.splitlines())}


def test_each_container_that_fails_is_named_and_has_its_log_shown(node, shop):
    sidecar = container("mesh", restartPolicy="Always", readinessProbe=FAILS)
    # Only the first run writes a log, and the second never becomes ready.
    once = "test -e /state/ran && exec sleep 600; touch /state/ran; echo first run; exit 3"
    silent = container("silent", command=["sh", "-c", once], readinessProbe=FAILS)
    silent["volumeMounts"] = [{"name": "state", "mountPath": "/state"}]
    containers = [container("proxy"), container("shop", livenessProbe=FAILS), silent]
    volumes = [{"name": "state", "emptyDir": {}}]
    declare(
        shop,
        {"initContainers": [sidecar], "containers": containers, "volumes": volumes, "terminationGracePeriodSeconds": 2},
    )
    wait_for_message(
        shop,
        "sidecar mesh is running but not ready",
        "container shop was stopped, probably because its livenessProbe failed (exit code 0, Completed), restart count",
        "container silent is crashing (exit code 3, Error), restart count 1",
    )
    assert logs(node, shop) == {("mesh", "I am mesh"), ("shop", "I am shop"), ("silent", "first run")}


def test_a_failing_init_container_and_a_hook_with_a_wrong_command_are_named(node, shop):
    shop.group = OWN
    pod = {"initContainers": [container("setup", "exit 3")], "containers": [container("shop")]}
    declare(shop, pod)
    wait_for_message(shop, "init container setup is crashing (exit code 3, Error), restart count")
    assert logs(node, shop) == {("setup", "I am setup")}

    migrate = container("migrate", command=["/nope --password=$(PW)"], env=[{"name": "PW", "value": "hunter2"}])
    job = {"spec": {"template": {"spec": {"containers": [migrate]}}}}
    hooks = {"beforePreview": [{"name": "migrate", "job": job}]}
    declare(shop, {"containers": [container("shop")]}, policy={"hooks": hooks})
    wait_for_message(shop, 'container migrate ended with exit code 128 (StartError: exec: "/nope …": no such file or')


def test_logs_says_that_a_container_has_not_started(node, shop):
    mounts = [{"name": "missing", "mountPath": "/missing"}]
    volumes = [{"name": "missing", "configMap": {"name": "missing"}}]
    declare(shop, {"containers": [container("shop", volumeMounts=mounts)], "volumes": volumes})
    shop.wait(lambda: "ContainerCreating" in shop.kubectl("get", "pods"), "a pod that is being created")
    with pytest.raises(RuntimeError, match=r"ContainerCreating \(try again once it has started\)$"):
        logs(node, shop)
