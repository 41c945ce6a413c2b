"""The program on a cluster: the same verbs, the same exit codes, and no more rights than it prints."""

import json
import subprocess
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import pytest
import yaml
from click.testing import CliRunner

from bluegreen import promote
from bluegreen.backends.kubernetes.lease import lease_spec
from bluegreen.backends.kubernetes.owners import owned_by
from bluegreen.cli.program import program
from bluegreen.client.stores.observe import RolloutReader
from bluegreen.errors import CommandError
from tests.backends.kubernetes.jobs.support import SLEEPS
from tests.cli.support import BLUEGREEN, environment, read_until
from tests.cluster.cluster import Cluster
from tests.support.waiting import until_blocking

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(400)]
ROOT = Path(__file__).parents[3]
LABELS = {"app": "shop"}


@pytest.fixture
def shop(tmp_path: Path) -> Callable[..., str]:
    """Writes the manifest of a rollout whose pods say a word and are ready at once, and returns its path."""

    def write(image: str, **strategy: Any) -> str:
        command = ["sh", "-c", f"echo here is {image}; {SLEEPS}"]
        container = {"name": "shop", "image": image, "command": command, "ports": [{"containerPort": 8080}]}
        runs = {"test.bluegreen.dev/run": "true"}
        spec = {
            "replicas": 2,
            "selector": {"matchLabels": LABELS},
            "template": {"metadata": {"labels": LABELS, "annotations": runs}, "spec": {"containers": [container]}},
            "strategy": {"blueGreen": {"activeService": "shop", "scaleDownDelaySeconds": 0, **strategy}},
        }
        service = {"selector": LABELS, "ports": [{"port": 80, "targetPort": 8080}]}
        policy = {"rolloutRef": {"name": "shop"}, "settleSeconds": 0, "drain": {"minSeconds": 0}}
        documents = [
            ("argoproj.io/v1alpha1", "Rollout", spec),
            ("v1", "Service", service),
            ("bluegreen.dev/v1alpha1", "RolloutPolicy", policy),
        ]
        path = tmp_path / "shop.yaml"
        path.write_text(
            yaml.safe_dump_all(
                {"apiVersion": version, "kind": kind, "metadata": {"name": "shop"}, "spec": one}
                for version, kind, one in documents
            )
        )
        return str(path)

    return write


def bluegreen(kubeconfig: Path, namespace: str, *words: str, code: int = 0) -> str:
    """Return the program's output, or its error message for bad input. `code` is the expected exit code."""
    place = ("--backend", "kubernetes", *(("--namespace", namespace) if namespace else ()))
    done = subprocess.run(
        [sys.executable, "-m", "bluegreen", *words, *place],
        cwd=ROOT,
        env={"KUBECONFIG": str(kubeconfig), "PATH": "/usr/bin", "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        timeout=100,
        check=False,
    )
    assert done.returncode == code, f"{words}: {done.returncode}\n{done.stdout}\n{done.stderr}"
    return done.stderr if code == 2 else done.stdout


def scaled_to_zero(manifest: str) -> str:
    """Set `replicas: 0` in a manifest file, and return its path."""
    documents = list(yaml.safe_load_all(Path(manifest).read_text()))
    next(document for document in documents if document["kind"] == "Rollout")["spec"]["replicas"] = 0
    Path(manifest).write_text(yaml.safe_dump_all(documents))
    return manifest


def test_a_release_waits_for_a_person_and_goes_on_when_they_say_so(
    cluster: Cluster, namespace: str, shop: Callable[..., str]
) -> None:
    def run(*words: str, code: int = 0) -> str:
        return bluegreen(cluster.kubeconfig, namespace, *words, code=code)

    assert "Created Service shop" in run("run", "-f", shop("shop:v1"))
    said = run("run", "-f", shop("shop:v2", autoPromotionEnabled=False), code=4)
    assert "bluegreen promote" in said
    assert f"--backend kubernetes --namespace {namespace}" in said, "what is printed can be typed as it is"
    run("promote")
    seen = json.loads(run("get", "-o", "json"))
    images = {one["id"]: one["images"] for one in seen["revisions"]}
    assert (seen["phase"], images[seen["layers"][0]["active"]]) == ("Healthy", ["shop:v2"])
    assert run("logs").count("here is shop:v2") == 2
    lines = [json.loads(line) for line in run("logs", "-o", "json").splitlines()]
    assert len({line["replica"] for line in lines if "here is shop:v2" in line["text"] and line["ordinal"] == 2}) == 2
    assert run("report").startswith("## ✅ shop: released")
    run("run", "-f", scaled_to_zero(shop("shop:v2")), "--timeout", "60")
    (row,) = json.loads(run("list", "-o", "json"))
    assert (row["live_image"], row["wanted"], row["down"]) == ("shop:v2", 0, False)
    run("delete", "--yes")
    assert "No rollouts in" in run("list")


@pytest.mark.nightly
def test_a_name_with_its_namespace_needs_no_namespace_option(
    cluster: Cluster, namespace: str, shop: Callable[..., str]
) -> None:
    name = f"{namespace}/shop"
    run = partial(bluegreen, cluster.kubeconfig)
    run(namespace, "run", "-f", shop("shop:v1"))
    run(namespace, "run", "-f", shop("shop:v2", autoPromotionEnabled=False), code=4)
    assert "--namespace" in run("default", "delete", name, "--yes", code=2)
    for malformed in (f"{namespace}/", f"k8s/{name}"):
        assert "NAMESPACE/NAME" in run("", "get", malformed, code=2)
    assert f"set image {name} IMAGE" in run("", "set", "image", name, code=2)
    assert f"bluegreen serve {name} " in run("", "get", name)
    assert name in run("", "get", f"{namespace}/shopp", code=2)
    run("", "promote", name)
    assert json.loads(run("", "get", name, "-o", "json"))["phase"] == "Healthy"

    command = [*BLUEGREEN, "serve", name, f"{namespace}-other/shop", "--backend", "kubernetes"]
    variables = environment() | {"KUBECONFIG": str(cluster.kubeconfig)}
    with subprocess.Popen(command, env=variables, stdout=subprocess.PIPE, text=True) as serve:
        try:
            assert read_until(serve, "Healthy").splitlines()[-1].startswith(f"{name}: ")
            until_blocking(lambda: json.loads(run("", "get", name, "-o", "json"))["driver"])
        finally:
            serve.terminate()


@pytest.mark.nightly
def test_a_rollout_in_default_is_not_confused_with_its_namesake_in_the_current_namespace(
    cluster: Cluster, namespace: str, shop: Callable[..., str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    name = namespace  # all tests share `default`
    config = yaml.safe_load(cluster.kubeconfig.read_text())
    for entry in config["contexts"]:
        entry["context"]["namespace"] = namespace
    (kubeconfig := tmp_path / "kubeconfig").write_text(yaml.safe_dump(config))
    run = partial(bluegreen, kubeconfig)

    def phases() -> list[str]:
        return [json.loads(run(place, "get", name, "-o", "json"))["phase"] for place in ("default", namespace)]

    for image, code in (("shop:v1", 0), ("shop:v2", 4)):
        manifest = Path(shop(image, autoPromotionEnabled=False))
        manifest.write_text(manifest.read_text().replace("shop", name))
        for place in ("default", namespace):
            run(place, "run", "-f", str(manifest), code=code)

    for place in ("", namespace):
        assert f"set image default/{name} IMAGE" in run(place, "set", "image", f"default/{name}", code=2)
    assert f"bluegreen promote {name} " in run("default", "status", name, code=4)
    assert f"bluegreen promote default/{name} " in run("", "status", f"default/{name}", code=4)
    monkeypatch.setenv("KUBECONFIG", str(kubeconfig))
    with pytest.raises(CommandError, match=f"not in the namespace {namespace}"):
        promote(f"default/{name}", revision=2, backend="kubernetes", namespace=namespace)
    assert phases() == ["Paused", "Paused"]
    assert promote(f"default/{name}", revision=2, backend="kubernetes").ok
    assert phases() == ["Healthy", "Paused"]
    run("", "delete", f"default/{name}", "--yes")


def test_a_name_with_its_namespace_finds_the_dependents_there(
    cluster: Cluster, namespace: str, shop: Callable[..., str], tmp_path: Path
) -> None:
    api = Path(shop("shop:v1"))
    documents = list(yaml.safe_load_all(api.read_text().replace("shop", "web")))
    documents[-1]["spec"]["after"] = [{"name": "shop"}]
    (web := tmp_path / "web.yaml").write_text(yaml.safe_dump_all(documents))
    bluegreen(cluster.kubeconfig, namespace, "run", "-f", str(api))
    bluegreen(cluster.kubeconfig, namespace, "run", "-f", str(web))
    command = [*BLUEGREEN, "delete", f"{namespace}/shop", "--yes", "--backend", "kubernetes"]
    variables = environment() | {"KUBECONFIG": str(cluster.kubeconfig)}
    deleted = subprocess.run(command, env=variables, capture_output=True, text=True, check=True)
    assert f"warning: {namespace}/web" in deleted.stderr


@pytest.mark.nightly
def test_undo_rolls_back_once_and_without_a_promotion(
    cluster: Cluster, namespace: str, shop: Callable[..., str]
) -> None:
    def run(*words: str, code: int = 0) -> str:
        return bluegreen(cluster.kubeconfig, namespace, *words, code=code)

    run("run", "-f", shop("shop:good"))
    run("run", "-f", shop("shop:bad", autoPromotionEnabled=False), code=4)
    run("promote", "--until", "retired")
    run("undo")
    run("abort", code=2)
    run("undo", code=2)
    (row,) = json.loads(run("list", "-o", "json"))
    assert (row["phase"], row["live_image"]) == ("Healthy", "shop:good")


@pytest.mark.nightly
def test_it_needs_no_more_rights_than_it_prints(
    cluster: Cluster, namespace: str, shop: Callable[..., str], tmp_path: Path
) -> None:
    manifest = shop("shop:v1")
    account = f"/api/v1/namespaces/{namespace}/serviceaccounts"
    rights = f"/apis/rbac.authorization.k8s.io/v1/namespaces/{namespace}"
    printed = bluegreen(cluster.kubeconfig, namespace, "rbac", "-f", manifest)
    for one in yaml.safe_load_all(printed):
        path = {"ServiceAccount": account, "Role": f"{rights}/roles", "RoleBinding": f"{rights}/rolebindings"}
        cluster.ask("POST", path[one["kind"]], json.dumps(one))
    given = cluster.ask("POST", f"{account}/bluegreen/token", '{"apiVersion": "authentication.k8s.io/v1"}')
    kubeconfig = yaml.safe_load(cluster.kubeconfig.read_text())
    kubeconfig["users"][0]["user"] = {"token": given["status"]["token"]}
    (tmp_path / "kubeconfig").write_text(yaml.safe_dump(kubeconfig))
    for image in ("shop:v1", "shop:v2"):
        assert "Healthy" in bluegreen(tmp_path / "kubeconfig", namespace, "run", "-f", shop(image))
    bluegreen(tmp_path / "kubeconfig", "default", "list", code=6)


@pytest.mark.nightly
def test_serve_supervises_a_rollout_that_is_declared_later(
    cluster: Cluster, namespace: str, shop: Callable[..., str]
) -> None:
    command = [*BLUEGREEN, "serve", "--backend", "kubernetes", "--namespace", namespace]
    env = {**environment(), "KUBECONFIG": str(cluster.kubeconfig)}
    with subprocess.Popen(command, cwd=ROOT, env=env, stdout=subprocess.PIPE, text=True) as serve:
        try:
            read_until(serve, "Waiting for a rollout")
            bluegreen(cluster.kubeconfig, namespace, "run", "-f", shop("shop:v1"))
            read_until(serve, "Healthy")
        finally:
            serve.terminate()
            serve.communicate(timeout=100)
    assert serve.returncode == 0


@pytest.mark.nightly
def test_a_misspelled_active_service_is_refused_so_that_an_abort_still_works(
    cluster: Cluster, namespace: str, shop: Callable[..., str]
) -> None:
    def run(*words: str, code: int = 0) -> str:
        return bluegreen(cluster.kubeconfig, namespace, *words, code=code)

    for image in ("shop:v1", "shop:v2"):
        run("run", "-f", shop(image, scaleDownDelaySeconds=600), "--until", "healthy")
    previous = json.loads(run("get", "shop", "-o", "json"))["previous"]
    misspelled = shop("shop:v2", scaleDownDelaySeconds=600, activeService="shpo")
    assert "shpo" in run("run", "-f", misspelled, "--timeout", "5", code=2)
    run("abort", "shop")
    assert json.loads(run("get", "shop", "-o", "json"))["layers"][0]["active"] == previous


@pytest.mark.sampled("words0")
@pytest.mark.parametrize("words", [["promote"], ["status"], ["get", "--watch"]])
def test_a_command_that_watches_reports_the_deletion_of_the_record(cluster, namespace, shop, monkeypatch, words):
    bluegreen(cluster.kubeconfig, namespace, "run", "-f", shop("shop:v1"))
    waiting = shop("shop:v2", autoPromotionSeconds=600)
    bluegreen(cluster.kubeconfig, namespace, "run", "-f", waiting, "--until", "paused")
    held = json.dumps({"spec": lease_spec("operator", 120)})
    lease = f"/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases/bluegreen-shop"
    cluster.ask("PATCH", lease, held, content="application/merge-patch+json")
    read = RolloutReader.read

    async def read_and_delete(reader):
        state = await read(reader)
        cluster.ask("DELETE", f"/api/v1/namespaces/{namespace}/configmaps/bluegreen-shop")
        return state

    monkeypatch.setattr(RolloutReader, "read", read_and_delete)
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    result = CliRunner().invoke(program, [*words, "--backend", "kubernetes", "--namespace", namespace])
    assert (result.exit_code, "shop was deleted" in result.output) == (3, True), result.output
    assert "Unknown" not in result.output


def test_a_command_that_supervises_reports_the_deletion_of_the_owner(cluster, namespace, shop):
    bluegreen(cluster.kubeconfig, namespace, "run", "-f", shop("shop:v1", autoPromotionSeconds=600))
    configmaps = f"/api/v1/namespaces/{namespace}/configmaps"
    owner = cluster.ask("POST", configmaps, json.dumps({"metadata": {"name": "app"}}))
    owned = json.dumps({"metadata": owned_by(owner)})
    cluster.ask("PATCH", f"{configmaps}/bluegreen-shop", owned, content="application/merge-patch+json")
    place = ("--backend", "kubernetes", "--namespace", namespace)
    words = [*BLUEGREEN, "set", "image", "shop", "shop:v2", "--timeout", "100", *place]
    env = {**environment(), "KUBECONFIG": str(cluster.kubeconfig)}
    with subprocess.Popen(words, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as command:
        read_until(command, "Paused")
        cluster.ask("DELETE", f"{configmaps}/app")
        said = command.stdout.read()
    assert (command.returncode, said.count("deleted"), "error" in said) == (3, 1, False), said
