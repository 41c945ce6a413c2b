"""Measure the CPU time and the file descriptors of an idle `bluegreen serve`, for 1, 3 and 30 rollouts.

Each rollout has one replica, with an HTTP readiness probe at the default period of 10 seconds. The reference is the
rollouts' own Caddy processes, which get no requests, in the same interval.

`python -m benchmarks.idle SECONDS COUNT...` measures other intervals and numbers of rollouts.
"""

from __future__ import annotations

import asyncio
import os
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import yaml

from benchmarks.programs import Program
from bluegreen.backends import local
from bluegreen.backends.local.proxy.caddy import Caddy
from bluegreen.backends.local.state.state_dir import list_rollouts
from tests.metrics.servers.running import free_port

APP: Final = Path(__file__).parents[1] / "examples" / "demo" / "app.py"
BLUEGREEN: Final = (sys.executable, "-m", "bluegreen")
MEASURE_S: Final = 120.0
"""A multiple of the intervals of the probes and of the safety checks, so that each is counted in proportion."""


def _manifest(name: str) -> str:
    labels = {"app": name}
    container = {
        "name": "app",
        "image": "app:v1",
        "command": [sys.executable, "-S", str(APP)],
        "ports": [{"containerPort": 8080}],
        "readinessProbe": {"httpGet": {"path": "/healthz", "port": 8080}},
    }
    pod = {"terminationGracePeriodSeconds": 1, "containers": [container]}
    rollout = {
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": pod},
        "strategy": {"blueGreen": {"activeService": name}},
    }
    service = {"selector": labels, "ports": [{"port": free_port(), "targetPort": 8080}]}
    return yaml.safe_dump_all(
        [
            {"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout", "metadata": {"name": name}, "spec": rollout},
            {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": service},
        ]
    )


async def _proxies(state_dir: Path) -> list[Program]:
    proxies: list[Program] = []
    for place in list_rollouts(state_dir):
        caddy = Caddy(place.folder / "proxy")
        proxies.append(Program(caddy.must_run().pid))
        await caddy.close()
    return proxies


async def _delete_all(state_dir: Path) -> None:
    await asyncio.gather(*(local.delete(state_dir, place.name) for place in list_rollouts(state_dir)))


def _cpu_s(programs: Sequence[Program]) -> float:
    """Return the CPU time of all threads. `schedstat` counts nanoseconds, where `stat` counts hundredths of seconds."""
    threads = [path for program in programs for path in Path(f"/proc/{program.pid}/task").glob("*/schedstat")]
    return sum(int(path.read_text().split()[0]) for path in threads) / 1e9


def _wait_until_started(serve: Program) -> None:
    """Wait until `serve` has adopted the rollouts, which shows as a drop in its CPU use. Wait a minute at most."""
    for _ in range(12):
        before_s = _cpu_s([serve])
        time.sleep(5)
        if _cpu_s([serve]) - before_s < 0.2:
            return


def _measure(state_dir: Path, seconds: float) -> tuple[float, float, int]:
    """Run `serve`, and return its CPU seconds, those of the proxies, and its number of file descriptors."""
    proxies = asyncio.run(_proxies(state_dir))
    with subprocess.Popen([*BLUEGREEN, "serve", f"--state-dir={state_dir}"], stdout=subprocess.DEVNULL) as serve:
        try:
            _wait_until_started(Program(serve.pid))
            serve_before_s = _cpu_s([Program(serve.pid)])
            proxies_before_s = _cpu_s(proxies)
            time.sleep(seconds)
            serve_s = _cpu_s([Program(serve.pid)]) - serve_before_s
            return serve_s, _cpu_s(proxies) - proxies_before_s, len(os.listdir(f"/proc/{serve.pid}/fd"))
        finally:
            serve.terminate()


def main(seconds: float = MEASURE_S, counts: Sequence[int] = (1, 3, 30)) -> None:
    """Print one line for each number of rollouts, and then the descriptors that each further rollout needs."""
    descriptors: list[int] = []
    with TemporaryDirectory() as folder:
        state_dir = Path(folder, "state")
        try:
            for count in counts:
                manifest = Path(folder, "rollouts.yaml")
                numbers = range(len(list_rollouts(state_dir)), count)
                manifest.write_text("---\n".join(_manifest(f"app-{number}") for number in numbers))
                release = [*BLUEGREEN, "run", "-f", str(manifest), f"--state-dir={state_dir}", "--timeout=300"]
                subprocess.run(release, check=True, stdout=subprocess.DEVNULL)
                serve_s, proxies_s, opened = _measure(state_dir, seconds)
                descriptors.append(opened)
                print(
                    f"idle serve, rollouts: {count}: {serve_s / seconds:.2%} of a core "
                    f"({serve_s / seconds * 60:.2f} CPU seconds a minute), {opened} descriptors; "
                    f"their idle Caddy processes: {proxies_s / seconds:.2%}; ratio {serve_s / proxies_s:.1f}",
                    flush=True,
                )
        finally:
            asyncio.run(_delete_all(state_dir))
    if len(counts) > 1:
        print(f"descriptors per rollout: {(descriptors[-1] - descriptors[0]) / (counts[-1] - counts[0]):.0f}")


if __name__ == "__main__":
    if sys.argv[2:]:
        main(float(sys.argv[1]), [int(count) for count in sys.argv[2:]])
    else:
        main()
