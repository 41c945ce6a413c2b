"""The release that is recorded halfway through its analysis, and the checks for its continuation.

Version v1 is active. Version v2 has taken two of the four measurements of its pre-promotion analysis, and needs a
manual promotion after that. Stored analyses contain the ports and counts below, so these values must not change.
"""

import json
import sqlite3
import subprocess
import sys
import threading
from contextlib import closing, contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

METRIC_PORTS = {"machine": 17803, "controller": 17804, "command": 17805}
MEASUREMENTS = 4
RECORDED_MEASUREMENTS = 2
EXIT_PAUSED = 4
FOLDER = "MANIFEST_FOLDER"
"""The placeholder for the manifest's folder in a recorded state directory."""


def analysis_template(port):
    """Return an AnalysisTemplate that queries `metric_server` on this port."""
    url = f"http://127.0.0.1:{port}/?revision={{{{args.revision}}}}"
    web = {"url": url, "jsonPath": "{$.ok}", "timeoutSeconds": 60}
    metric = {"name": "smoke", "count": MEASUREMENTS, "interval": "1s", "successCondition": "result == true"}
    return {
        "apiVersion": "argoproj.io/v1alpha1",
        "kind": "AnalysisTemplate",
        "metadata": {"name": "smoke"},
        "spec": {"args": [{"name": "revision"}], "metrics": [{**metric, "provider": {"web": web}}]},
    }


class MetricHandler(BaseHTTPRequestHandler):
    """Reports success. Requests beyond the server's limit get no response."""

    def do_GET(self):
        self.server.requests.append(self.path)
        if self.server.limit is not None and len(self.server.requests) > self.server.limit:
            self.server.blocked.set()
            self.server.closing.wait()
            return
        body = b'{"ok": true}'
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@contextmanager
def metric_server(port, limit=None):
    """Serve the metric. The server lists its `requests`, and sets the event `blocked` when they exceed `limit`."""
    with ThreadingHTTPServer(("127.0.0.1", port), MetricHandler) as server:
        server.requests = []
        server.limit = limit
        server.blocked = threading.Event()
        server.closing = threading.Event()
        thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.05})
        thread.start()
        try:
            yield server
        finally:
            server.closing.set()
            server.shutdown()
            thread.join()


def bluegreen(*arguments, exit_code=0, env=None):
    """Run the command, check its exit code and return its output."""
    command = [sys.executable, "-m", "bluegreen", *arguments]
    run = subprocess.run(command, env=env, capture_output=True, text=True, timeout=200, check=False)
    assert run.returncode == exit_code, run.stdout + run.stderr
    return run.stdout


def machine_record(state_dir):
    """Return the record in a state directory as JSON data."""
    with closing(sqlite3.connect(state_dir / "default.shop" / "state.db")) as database:
        return json.loads(database.execute("SELECT record FROM stored").fetchone()[0])


def replace_folder(state_dir, old, new):
    """Replace the path of the manifest's folder in a state directory."""
    with closing(sqlite3.connect(state_dir / "default.shop" / "state.db", isolation_level=None)) as database:
        database.execute("UPDATE revisions SET folder = ?", (new,))
        database.execute("UPDATE stored SET rollout = replace(rollout, ?, ?)", (old, new))
        if database.execute("SELECT 1 FROM sqlite_master WHERE name = 'declarations'").fetchall():  # since 09603f7
            database.execute("UPDATE declarations SET settings = replace(settings, ?, ?)", (old, new))
        database.execute("VACUUM")


def cluster_record(holder):
    """Return the record in a ConfigMap or in a Rollout's status as JSON data."""
    if "data" in holder:
        return json.loads(holder["data"]["record"])
    conditions = {condition["type"]: condition for condition in holder["status"]["conditions"]}
    return json.loads(conditions["bluegreen.dev/Record"]["message"])


def assert_analysis_continued(before, after, requests):
    """Check that the analysis in the record `before` passed with only its remaining measurements."""
    (started,) = [gate["run"] for gate in before["gates"] if "run" in gate]
    (finished,) = [gate["run"] for gate in after["gates"] if "run" in gate]
    assert started.get("phase", "Running") == "Running"
    assert finished["phase"] == "Successful"
    for field in ("started_at", "definition", "number", "attempt", "revision"):
        assert finished.get(field) == started.get(field), f"the analysis was restarted: {field} changed"
    (old_result,) = started["metrics"]
    (result,) = finished["metrics"]
    assert (old_result["successful"], result["successful"]) == (RECORDED_MEASUREMENTS, MEASUREMENTS)
    if "measurements" in result:  # The controller keeps those of a finished run only in its AnalysisRun object.
        assert result["measurements"][:RECORDED_MEASUREMENTS] == old_result["measurements"]
    assert requests == [f"/?revision={before['current']}"] * (MEASUREMENTS - RECORDED_MEASUREMENTS)


def assert_release_completed(before, after):
    """Check that the attempt in the record `before` was completed, and that its history was kept."""
    assert (after["phase"]["phase"], after["stable"]) == ("Healthy", before["current"])
    assert after["attempt"] == before["attempt"]
    count = len(before["history"])
    for old, new in zip(before["history"], after["history"][:count], strict=True):
        assert old.items() <= new.items(), "an entry may only gain the fields of a later schema"
    events = [entry["what"] for entry in after["history"][count:]]
    assert "Completed" in events
    assert "Started" not in events
