"""Scripts that use the command line: checks of files, and releases on one machine."""

import json
import socket
import subprocess
import sys
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from pathlib import Path
from urllib.request import urlopen
from xml.etree import ElementTree

import pytest
import yaml

import bluegreen

POLICY = {
    "settleSeconds": 0,
    "drain": {"minSeconds": 0},
    "notify": [{"command": ["tee", "-a", "events.log"], "events": ["completed"]}],
    "hooks": {
        "afterRetirement": [{"name": "contract", "command": ["echo", "ran", "$(BLUEGREEN_IMAGE)"], "inheritEnv": True}]
    },
}
SERVER = ["python3", "-m", "http.server", "--bind", "127.0.0.1", "$(PORT)"]


def run(words, *more, exit_code=0):
    command = [sys.executable, "-m", "bluegreen", *words.split(), *map(str, more)]
    result = subprocess.run(command, capture_output=True, text=True, timeout=200, check=False)
    assert result.returncode == exit_code, result.stdout + result.stderr
    return result.stdout


def get(url):
    with urlopen(url, timeout=30) as response:
        return response.read().decode()


def test_migrations_fails_for_a_dropped_column(tmp_path):
    (tmp_path / "V1__users.sql").write_text("CREATE TABLE users (id bigint PRIMARY KEY, nickname text);")
    (tmp_path / "V2__drop.sql").write_text("ALTER TABLE users DROP COLUMN nickname;")
    output = run("migrations --dialect postgres --since 1 --strict --github", tmp_path, exit_code=3)
    assert "::error " in output


def test_backtest_enforces_its_limits(tmp_path):
    start = datetime(2026, 3, 2, tzinfo=UTC)
    rows = [f"{start + timedelta(seconds=20 * number):%Y-%m-%dT%H:%M:%SZ},0.01\n" for number in range(100)]
    (tmp_path / "errors.csv").write_text("".join(rows))
    words = "backtest -f shop.yaml --inject errors=+0.001 --max-false-rollbacks 2% --min-detection 90% -o json --data"
    result = json.loads(run(words, f"errors={tmp_path / 'errors.csv'}", exit_code=3))
    assert [(entry["name"], entry["failed"]) for entry in result["analyses"]] == [("postPromotionAnalysis", 0)]
    assert sorted(check["passed"] for check in result["checks"]) == [False, True]


def test_simulate_takes_values():
    run("simulate -f shop.yaml --value errors=0.01 --live-value errors=0.02 --stable-value errors=0.01")


@pytest.fixture
def url(tmp_path, monkeypatch):
    """The live address of `app.yaml`, which `init` writes. The rollout is deleted after the test."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    for version in ("v1", "v2", "bad"):
        Path(version).mkdir()
        Path(version, "index.html").write_text(version)
    with ExitStack() as stack:
        active, preview = [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in "ab"]
    run(f"init shop -f app.yaml --image v1 --port {active} --preview-port {preview} --health-path / --", *SERVER)
    documents = list(yaml.safe_load_all(Path("app.yaml").read_text()))
    specs = {document["kind"]: document["spec"] for document in documents}
    specs["Rollout"]["strategy"]["blueGreen"] |= {"scaleDownDelaySeconds": 1, "abortScaleDownDelaySeconds": 1}
    specs["RolloutPolicy"] |= POLICY
    specs["RolloutPolicy"]["local"]["trustedProxies"] = ["10.0.0.0/8"]
    Path("app.yaml").write_text(yaml.safe_dump_all(documents))
    yield f"http://127.0.0.1:{active}/"
    run("delete shop --yes")


def test_releases_on_one_machine(url):
    run("run -f app.yaml --image v1 --container shop --abort-on-stop --rollback-timeout 60 --report first.html")
    assert Path("first.html").stat().st_size

    report = bluegreen.deploy("app.yaml", image="bad", check=lambda revision, preview_url: get(preview_url) != "bad")
    assert (report.result, report.reason, report.exit_code) == ("refused", "check_failed", 3)
    assert get(url) == "v1"

    run("freeze --why incident")
    run("set image shop v2", exit_code=4)
    assert get(url) == "v1"
    run("approve shop --gate window --why hotfix --until retired")
    assert get(url) == "v2"
    run("unfreeze")

    assert "ran v2" in run("logs shop --hook contract")
    assert Path("events.log").read_text()
    run("report shop --format junit --to release.xml")
    assert not ElementTree.parse("release.xml").findall(".//failure")

    run("undo shop --to-revision 1", exit_code=2)
    run("undo shop --to-revision 1 --force")
    assert get(url) == "v1"
