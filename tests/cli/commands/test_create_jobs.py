"""`create analysisrun` with Job metrics, whose commands really run on the test cluster."""

import json
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from bluegreen.cli.program import program
from bluegreen.core.exit_code import Exit
from tests.backends.kubernetes.jobs.support import job
from tests.cli.support import PATIENCE_S, Cli, read_until
from tests.cluster.cluster import Cluster


def template(folder: Path, *metrics: dict[str, Any], **metadata: str) -> str:
    """Write an AnalysisTemplate, and return its path."""
    metadata = {"name": "smoke", **metadata}
    head = {"apiVersion": "argoproj.io/v1alpha1", "kind": "AnalysisTemplate", "metadata": metadata}
    path = folder / f"{metadata['name']}.yaml"
    path.write_text(json.dumps({**head, "spec": {"metrics": metrics}}))
    return str(path)


def metric(name: str, query: dict[str, Any], condition: str = "") -> dict[str, Any]:
    return {"name": name, "successCondition": condition, "provider": {"job": query}}


def jobs_in(cluster: Cluster, namespace: str) -> list[Any]:
    return cluster.ask("GET", f"/apis/batch/v1/namespaces/{namespace}/jobs")["items"]


@pytest.fixture
def start(cli: Cli, cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> Callable[..., subprocess.Popen[str]]:
    """Start the command on the test cluster."""
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    return lambda *options: cli.start("create", "analysisrun", "--backend", "kubernetes", *options)


def finished(process: subprocess.Popen[str], code: Exit) -> str:
    output, _ = process.communicate(timeout=PATIENCE_S)
    assert process.returncode == code, output
    return output


def test_a_job_without_a_cluster_is_rejected_with_the_option_to_add(tmp_path: Path) -> None:
    done = CliRunner().invoke(program, ["create", "analysisrun", "-f", template(tmp_path, metric("up", job("true")))])
    assert done.exit_code == Exit.BAD_INPUT
    assert "metric up runs a Job, which needs a cluster: add --backend kubernetes" in done.output


def test_an_analysis_that_needs_no_cluster_does_not_connect(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "missing"))
    file = template(tmp_path, {"name": "up", "provider": {"command": {"argv": ["true"]}}})
    done = CliRunner().invoke(program, ["create", "analysisrun", "-f", file, "--backend", "kubernetes"])
    assert done.exit_code == Exit.OK, done.output


@pytest.mark.real
@pytest.mark.cluster
def test_completed_jobs_pass_conditions_that_were_written_for_argo(start, cluster, namespace, tmp_path) -> None:
    conditions = ['result == "Succeeded"', "result >= 99", "result.exitCode == 0 && result.p99 < 250"]
    query = job("""echo '{"p99": 100}'""")
    file = template(tmp_path, *(metric(f"m{index}", query, text) for index, text in enumerate(conditions)))
    assert "analysis smoke  Successful" in finished(start("-f", file, "-n", namespace), Exit.OK)
    assert [created["spec"]["ttlSecondsAfterFinished"] for created in jobs_in(cluster, namespace)] == [3600] * 3


@pytest.mark.real
@pytest.mark.cluster
def test_a_failed_job_fails_the_command(start, namespace, tmp_path) -> None:
    file = template(tmp_path, metric("up", job("exit 1"), "result != nil"))
    assert "step ended with exit code 1" in finished(start("-f", file, "-n", namespace), Exit.DEGRADED)


@pytest.mark.real
@pytest.mark.cluster
def test_secrets_are_read_from_the_cluster_and_never_printed(start, cluster, namespace, tmp_path) -> None:
    env = [{"name": "TOKEN", "valueFrom": {"secretKeyRef": {"name": "ci", "key": "token"}}}]
    leaking = metric("up", job("printf correct-%s horse", env=env)) | {"consecutiveErrorLimit": 0}
    options = ("-f", template(tmp_path, leaking), "-n", namespace, "-o", "json")
    assert f"there is no Secret {namespace}/ci" in finished(start(*options), Exit.BACKEND)
    assert jobs_in(cluster, namespace) == []
    secret = "{apiVersion: v1, kind: Secret, metadata: {name: ci}, stringData: {token: correct-horse}}"
    cluster.ask("POST", f"/api/v1/namespaces/{namespace}/secrets", secret)
    assert "correct-horse" not in finished(start(*options), Exit.DEGRADED)
    assert len(jobs_in(cluster, namespace)) == 1


@pytest.mark.nightly
@pytest.mark.real
@pytest.mark.cluster
def test_a_blocked_job_is_reported_and_ctrl_c_deletes_it(start, cluster, namespace, tmp_path) -> None:
    file = template(tmp_path, metric("up", job("", does={"test.bluegreen.dev/fate": "image-pull"})))
    process = start("-f", file, "-n", namespace)
    read_until(process, "cannot be pulled")
    assert len(jobs_in(cluster, namespace)) == 1
    process.send_signal(signal.SIGINT)
    finished(process, Exit.INTERRUPTED)
    assert jobs_in(cluster, namespace) == []


@pytest.mark.nightly
@pytest.mark.real
@pytest.mark.cluster
def test_a_job_runs_in_the_namespace_of_its_template(start, cluster, namespace, tmp_path) -> None:
    finished(start("-f", template(tmp_path, metric("up", job("true")), namespace=namespace)), Exit.OK)
    assert len(jobs_in(cluster, namespace)) == 1


def test_conflicting_namespaces_are_rejected(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "missing"))
    staging = template(tmp_path, metric("up", job("true")), namespace="staging")
    production = template(tmp_path, metric("fast", job("true")), name="load", namespace="production")
    for options, message in (
        (["-n", "production"], "in namespace staging, but --namespace is production"),
        (["-f", production], "the templates are in namespaces production and staging"),
    ):
        done = CliRunner().invoke(program, ["create", "analysisrun", "--backend=kubernetes", "-f", staging, *options])
        assert (done.exit_code, message in done.output) == (Exit.BAD_INPUT, True), done.output
