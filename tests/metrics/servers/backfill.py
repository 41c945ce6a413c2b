"""A real Prometheus whose history was backfilled with promtool."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Iterable, Mapping
from contextlib import asynccontextmanager
from pathlib import Path

from tests.metrics.servers.running import Server, free_port, needed


@asynccontextmanager
async def backfilled_prometheus(
    folder: Path, series: Mapping[str, Iterable[tuple[float, float]]], *flags: str
) -> AsyncGenerator[str]:
    """Yield the URL of a Prometheus that has these series, which may be of any age.

    `series` maps a selector such as `latency{pod="a"}` to (epoch seconds, value) pairs in order of time. `flags` are
    added to the server's command line.
    """
    promtool = needed("promtool", "prometheus")
    folder.mkdir(exist_ok=True)
    lines = [f"{name} {value!r} {time:.3f}\n" for name in sorted(series) for time, value in series[name]]
    (folder / "history.txt").write_text("".join([*lines, "# EOF\n"]))
    # By default promtool writes a block for every two hours, and parses the whole file for each.
    backfill = await asyncio.create_subprocess_exec(
        *(promtool, "tsdb", "create-blocks-from", "--max-block-duration=2000h", "--quiet", "openmetrics"),
        *(folder / "history.txt", folder / "data"),
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
    )
    output, _ = await backfill.communicate()
    assert backfill.returncode == 0, output.decode()
    (folder / "prometheus.yml").write_text("{}\n")
    address = f"127.0.0.1:{free_port()}"
    command = [
        needed("prometheus", "prometheus"),
        f"--config.file={folder / 'prometheus.yml'}",
        f"--storage.tsdb.path={folder / 'data'}",
        "--storage.tsdb.retention.time=100y",
        f"--web.listen-address={address}",
        "--log.level=warn",
        *flags,
    ]
    async with Server(command, f"http://{address}/-/ready", folder):
        yield f"http://{address}"
