"""A supervisor whose installation is removed while it runs."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import bluegreen
from tests.cli.support import Cli, Manifest, environment, read_until
from tests.cli.test_hooks import hook, template
from tests.support.waiting import until_blocking

pytestmark = [pytest.mark.real, pytest.mark.search, pytest.mark.timeout(180)]


@pytest.mark.sampled("hook")
@pytest.mark.parametrize("gate", ["analysis", "hook"])
def test_a_gate_that_cannot_run_asks_for_a_restart_and_an_undo_works(
    cli: Cli, manifest: Manifest, tmp_path: Path, gate: str
) -> None:
    old = tmp_path / "old"
    shutil.copytree(Path(bluegreen.__file__).parent, old / "bluegreen")
    cli("run", "-f", manifest.write())
    argv = [sys.executable, "-m", "bluegreen", "serve", "--state-dir", str(cli.state_dir)]
    serve = subprocess.Popen(
        argv, cwd=old, env=environment(), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    )
    cli.started.append(serve)
    read_until(serve, "Healthy")
    shutil.rmtree(old / "bluegreen")

    sent = tmp_path / "sent"
    notify = [{"command": ["tee", str(sent)], "events": ["completed"]}]
    chart = {"helm.sh/chart": "shop-2"}  # the undo then hashes the template, which needs the pod schema
    cli("run", "-f", manifest.write("shop:v2", labels=chart, policy={"notify": notify}), "--timeout", "45")
    until_blocking(lambda: sent.exists() and "shop:v2" in sent.read_text())
    assert "restart the supervisor" in cli("status", "shop", "--timeout", "45").stdout
    assert manifest.live() == "shop:v2"
    cli("undo", "shop", "--timeout", "45")
    assert manifest.live() == "shop:v1"

    if gate == "hook":
        file = manifest.write("shop:v3", policy={"hooks": {"beforePromotion": [hook("true")]}})
    else:
        strategy = {"prePromotionAnalysis": {"templates": [{"templateName": "page"}]}}
        file = manifest.write("shop:v3", strategy=strategy, more=[template("page", "result != ''", manifest)])
    read_until(cli.start("run", "-f", file, "--timeout", "45"), "restart the supervisor")
    until_blocking(lambda: json.loads(cli("get", "-o", "json").stdout)["phase"] in ("Paused", "Degraded"))
    assert "restart the supervisor" in json.loads(cli("get", "-o", "json").stdout)["message"]
    cli("abort", "shop", "--timeout", "45", code=None)
    until_blocking(lambda: json.loads(cli("get", "-o", "json").stdout)["phase"] == "Degraded")
    assert manifest.live() == "shop:v1"
