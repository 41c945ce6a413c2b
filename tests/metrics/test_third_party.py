"""A provider from somebody else's package: one class, one entry point, installed and used in another process."""

import json
import os
import shutil
import subprocess
import sys
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import pytest

import bluegreen

pytestmark = pytest.mark.real

PLUGIN = Path(__file__).with_name("plugin")
EXAMPLE = Path(__file__).parents[2] / "examples" / "plugins"
KEY, WRONG_KEY = "correct-horse-battery", "staple-of-yesterday"
USE = """
import asyncio, json
from bluegreen.backends import memory
from bluegreen.metrics import connect
from bluegreen.ports import NoData
from bluegreen.core.spec import BlueGreen, Rollout
from bluegreen.testing.conformance import metrics

async def main():
    rollout = Rollout("shop", BlueGreen("shop"), template={"spec": {"containers": [{"name": "a", "image": "a:1"}]}})
    async with memory.connect(rollout) as backend:
        async with connect(rollout, backend.workloads) as providers:
            orders = providers["orders"]
            found = {
                "listed": sorted(providers),
                "bern": await orders.measure({"town": "bern"}),
                "london": await orders.measure({"town": "london"}) == NoData(),
                "rollout": orders.rollout,
                "file": __import__("shop_orders").__file__,
            }
        found["closed"] = orders.closed
        await metrics.check_all(metrics.MetricsCase(
            make=lambda: type(orders)(__import__("bluegreen.metrics").metrics.Context("shop")),
            query={"town": "bern"},
            numbered=lambda number: {"town": f"town-{number}"},
            tells=lambda number, answer: answer == number,
            failing={"no town": {"token": "s3cret"}},
            secret="s3cret",
            empty={"town": "london"},
        ))
        print(json.dumps(found))

asyncio.run(main())
"""


@pytest.fixture
def installed(tmp_path: Path) -> Path:
    """A folder with the plugin in it, installed from a copy of its source."""
    shutil.copytree(PLUGIN, tmp_path / "source")
    return install(tmp_path / "source", tmp_path / "target")


def install(source: Path, target: Path) -> Path:
    """The folder into which this package was installed, with nothing fetched."""
    command = [sys.executable, "-m", "pip", "install", "--no-index", "--no-deps", "--no-build-isolation"]
    command += ["--disable-pip-version-check", "--quiet", "--target", str(target), str(source)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=150, check=False)
    assert done.returncode == 0, done.stderr
    return target


def python(*words: str, folders: tuple[Path, ...]) -> subprocess.CompletedProcess[str]:
    """An interpreter of its own, which finds us and what is in these folders, run to its end."""
    ours = Path(bluegreen.__file__).parent.parent
    env = {**os.environ, "PYTHONPATH": os.pathsep.join(map(str, (ours, *folders)))}
    return subprocess.run([sys.executable, *words], capture_output=True, text=True, timeout=100, env=env, check=False)


def run(code: str, *folders: Path) -> Any:
    """What a process of its own prints, as JSON."""
    done = python("-c", code, folders=folders)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


@pytest.mark.search
def test_an_installed_provider_is_found_used_and_closed_and_keeps_the_rules(installed: Path) -> None:
    found = run(USE, installed)
    assert "orders" in found["listed"]
    assert "load" in found["listed"]
    assert Path(found["file"]).is_relative_to(installed)
    assert [found[key] for key in ("bern", "london", "rollout", "closed")] == [42, True, "shop", True]


def test_without_the_package_the_error_says_what_there_is() -> None:
    code = """
import json
from bluegreen.plugins import METRICS, NoSuchPlugin, find
try:
    find(METRICS, "orders")
except NoSuchPlugin as error:
    print(json.dumps(str(error)))
"""
    words = run(code)
    assert words.startswith("no plugin named orders; installed plugins: ")
    assert "prometheus" in words


@pytest.fixture
def stock_server() -> Iterator[str]:
    """A server that wants a key, and says which one it was given instead."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            """How many are left."""
            given = self.headers.get("Authorization", "")
            right = given == f"Bearer {KEY}" and self.path == "/items/shirt"
            body = json.dumps({"left": 7} if right else {"error": f"nobody has the key {given}"}).encode()
            self.send_response(200 if right else 401)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, format: str, *args: Any) -> None:
            """Nothing."""

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    yield f"http://127.0.0.1:{server.server_port}/items"
    server.shutdown()
    server.server_close()


@pytest.mark.search
@pytest.mark.timeout(240)
def test_the_provider_in_the_manual_reads_its_key_and_nobody_sees_it(stock_server: str, tmp_path: Path) -> None:
    source, key = tmp_path / "source", tmp_path / "secrets" / "stock" / "token"
    key.parent.mkdir(parents=True)
    shutil.copytree(EXAMPLE, source)
    template = tmp_path / "stock.yaml"
    declared = (EXAMPLE / "stock.yaml").read_text().replace("http://127.0.0.1:8000/items", stock_server)
    template.write_text(declared.replace("- name: shirts", "- name: shirts\n    consecutiveErrorLimit: 0"))
    target = install(source, tmp_path / "target")

    def measure() -> subprocess.CompletedProcess[str]:
        command = ["create", "analysisrun", "-f", str(template), "--secrets", str(key.parents[1]), "-o", "json"]
        return python("-m", "bluegreen", *command, folders=(target,))

    missing = measure()
    assert missing.returncode != 0
    assert "secret stock/token not found" in missing.stderr + missing.stdout
    key.write_text(KEY)
    key.chmod(0o600)
    right = measure()
    assert right.returncode == 0, right.stderr
    assert json.loads(right.stdout)["phase"] == "Successful"
    key.write_text(WRONG_KEY)
    wrong = measure()
    assert "returned HTTP 401: nobody has the key ***" in wrong.stdout
    for one in (right, wrong):
        assert KEY not in one.stdout + one.stderr
        assert WRONG_KEY not in one.stdout + one.stderr
