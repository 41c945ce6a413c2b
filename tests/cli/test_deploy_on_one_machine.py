"""`deploy()` and the CI options of `run`, with real processes behind the real proxy."""

import asyncio
import signal
import subprocess
import sys
import threading
from urllib.request import urlopen

import pytest
from junitparser import JUnitXml

from bluegreen import deploy, deploy_async
from bluegreen.backends.local.state.state_dir import list_rollouts
from tests.cli.support import PATIENCE_S, ROOT, environment
from tests.support.waiting import until_blocking

pytestmark = [pytest.mark.real, pytest.mark.timeout(180)]
JOB = """
import multiprocessing, sys, time, bluegreen

def forks(revision, preview_url):
    child = multiprocessing.get_context("fork").Process(target=time.sleep, args=(1000,))
    child.start()
    time.sleep(1)
    child.terminate()
    child.join()
    return True

def hangs(revision, preview_url):
    print("checking", flush=True)
    time.sleep(1000)

report = bluegreen.deploy(sys.argv[1], image="shop:v2", state_dir=sys.argv[2], check=eval(sys.argv[3]))
print(report.result, report.reason)
raise SystemExit(report.exit_code)
"""
SLOW_HOOK = {"name": "verify", "command": ["sleep", "100"]}
UNVERIFIED = {"hooks": {"afterPromotion": [SLOW_HOOK]}}
"""A policy with which a revision is live for a long time before it is Healthy."""


def start_job(cli, path, check):
    arguments = [sys.executable, "-c", JOB, path, str(cli.state_dir), check]
    job = subprocess.Popen(arguments, cwd=ROOT, env=environment(), stdout=subprocess.PIPE, text=True)
    cli.started.append(job)
    return job


def test_a_check_tests_the_real_preview_and_an_overtaken_job_hands_over(cli, manifest):
    path = manifest.write()
    handler = signal.getsignal(signal.SIGTERM)
    assert deploy(path, state_dir=cli.state_dir).ok
    assert signal.getsignal(signal.SIGTERM) == handler
    checking = threading.Event()
    seen = []

    async def slow(_revision, _url):
        checking.set()
        await asyncio.sleep(1000)

    def smoke_test(_revision, url):
        with urlopen(url, timeout=10) as response:
            seen.append((response.read().decode().strip(), manifest.live()))
        return True

    async def overtake():
        first = asyncio.create_task(deploy_async(path, image="shop:v2", state_dir=cli.state_dir, check=slow))
        assert await asyncio.to_thread(checking.wait, PATIENCE_S)
        return await deploy_async(path, image="shop:v3", state_dir=cli.state_dir, check=smoke_test), await first

    second, first = asyncio.run(overtake())
    assert (first.result, first.reason, second.ok) == ("refused", "superseded", True)
    assert (seen, manifest.live()) == ([("shop:v3", "shop:v1")], "shop:v3")
    assert [revision.id for revision in second.status.revisions if revision.replicas] == [second.live]


@pytest.mark.nightly
def test_serve_honours_the_hold_and_ctrl_c_ends_a_job_whose_check_hangs(cli, manifest):
    path = manifest.write()
    cli("run", "-f", path)
    cli.start("serve")
    until_blocking(lambda: '"driver": null' not in cli("get", "-o", "json").stdout)
    job = start_job(cli, path, "hangs")
    assert job.stdout.readline() == "checking\n"
    assert "--gate previewCheck/" in cli("status", code=4).stdout
    job.send_signal(signal.SIGINT)
    assert (job.wait(PATIENCE_S), job.stdout.read(), manifest.live()) == (130, "refused cancelled\n", "shop:v1")


@pytest.mark.search
def test_sigterm_rolls_back_a_build_that_is_live_but_not_verified(cli, manifest, tmp_path):
    path = manifest.write(policy=UNVERIFIED)
    cli("run", "-f", path)
    job = start_job(cli, path, "None")
    until_blocking(lambda: manifest.live() == "shop:v2")
    job.terminate()
    assert (job.wait(PATIENCE_S), job.stdout.read(), manifest.live()) == (143, "refused cancelled\n", "shop:v1")

    xml = tmp_path / "report.xml"
    command = cli.start("run", "-f", path, "--image", "shop:v3", "--abort-on-stop", "--report", str(xml))
    until_blocking(lambda: manifest.live() == "shop:v3")
    command.terminate()
    assert (command.wait(PATIENCE_S), manifest.live()) == (143, "shop:v1")
    assert "was terminated" in command.stdout.read()
    assert JUnitXml.fromfile(str(xml)).failures >= 1


@pytest.mark.nightly
def test_a_check_may_terminate_its_child_and_a_deleted_rollout_is_not_ok(cli, manifest):
    path = manifest.write(strategy={"scaleDownDelaySeconds": 600})
    cli("run", "-f", path)
    job = start_job(cli, path, "forks")
    until_blocking(lambda: job.poll() is not None or manifest.live() == "shop:v2")
    cli("status")
    cli("delete", "shop", "--yes")
    assert (job.wait(PATIENCE_S), job.stdout.read()) == (3, "refused deleted\n")
    assert list_rollouts(cli.state_dir) == []


def test_run_refuses_an_unknown_report_format_and_reports_an_invalid_manifest(cli, manifest, tmp_path):
    assert ".xml" in cli("run", "-f", manifest.write(), "--report", "out.pdf", code=2).stderr
    assert not cli.state_dir.exists()
    blocked = tmp_path / "shop.yaml" / "report.md"
    done = cli(
        "run", "-f", manifest.write(replicas=-1), "--report", str(blocked), "--report", str(tmp_path / "r.md"), code=2
    )
    assert "warning: cannot write the report" in done.stdout
    assert "replicas" in (tmp_path / "r.md").read_text()
