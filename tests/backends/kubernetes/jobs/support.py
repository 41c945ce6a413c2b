"""What the tests of Jobs share: Jobs whose commands really run, and a rollout that they belong to."""

import shlex
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from bluegreen.core.spec import BlueGreen, Rollout

RUNS = {"test.bluegreen.dev/run": "true"}
SLEEPS = "trap 'exit 143' TERM; sleep 600 & wait"
"""A line of shell that runs until SIGTERM. A plain `sleep` would ignore that signal, because it is PID 1."""


def rollout_in(namespace: str, name: str = "shop", **more: Any) -> Rollout:
    """A rollout there."""
    return Rollout(name, BlueGreen("shop", "shop-preview"), namespace=namespace, **more)


def job(script: str, *, does: Mapping[str, str] = RUNS, env: Any = (), **spec: Any) -> dict[str, Any]:
    """A Job that runs a line of shell. `does` tells the node what to do instead."""
    container = {"name": "step", "image": "shop:v2", "command": ["sh", "-c", script], "env": list(env)}
    pod = {"containers": [container], "terminationGracePeriodSeconds": 2}  # SIGTERM may arrive before a trap is set
    template = {"metadata": {"annotations": dict(does)}, "spec": pod}
    return {"spec": {"template": template, **spec}}


def marking(file: Path, then: str = "") -> str:
    """A line of shell that appends a line to a file, so that it can be counted how often it ran."""
    return f"echo ran >> {shlex.quote(str(file))}; {then}"


def times_run(file: Path) -> int:
    """How often a marking line ran."""
    return len(file.read_text().splitlines()) if file.exists() else 0
