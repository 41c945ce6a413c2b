"""Take the manual's screenshots of the dashboard, from real releases on this machine. It needs Chromium.

    python -m tests.manual.dashboard_picture [DIRECTORY]

With a directory, this also saves a screenshot of every view there, for review.
"""

from __future__ import annotations

import asyncio
import json
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from bluegreen.backends import local
from bluegreen.backends.local.state.state_dir import list_rollouts
from tests.cli.conftest import hurry
from tests.cli.dashboard.support import LIVE, start_dashboard
from tests.cli.support import ROOT, Cli, Manifest
from tests.metrics.servers.running import free_port
from tests.reports.browser import Tab, chromium
from tests.support.waiting import until_blocking

PICTURE = ROOT / "docs" / "assets" / "dashboard.png"
ROLLOUT_PICTURE = PICTURE.with_name("dashboard-rollout.png")
LOAD = {"load": {"rate": 50, "duration": "1s"}}


def _analysis(**conditions: str) -> dict[str, Any]:
    """Return the fields for an analysis that sends real requests to the preview."""
    metric = {"name": "latency", "count": 8, "interval": "1s", "provider": LOAD, **conditions}
    head = {"apiVersion": "argoproj.io/v1alpha1", "kind": "AnalysisTemplate", "metadata": {"name": "latency"}}
    strategy = {"autoPromotionEnabled": False, "prePromotionAnalysis": {"templates": [{"templateName": "latency"}]}}
    return {"strategy": strategy, "more": [{**head, "spec": {"metrics": [metric]}}]}


def _release_all(cli: Cli, folder: Path) -> None:
    releases: dict[str, tuple[str, str, dict[str, Any]]] = {
        "shop": ("2.3.1", "2.4.0", _analysis(successCondition="result.p99 < 250")),
        "checkout": (
            "5.0.2",
            "5.1.0",
            _analysis(successCondition="result.p99 < 0.5", failureCondition="result.p99 > 500"),
        ),
        "search": ("1.8.0", "1.9.0", _analysis(successCondition="result.p99 < 0.5")),
        "catalog": ("3.2.0", "3.2.1", {"strategy": {"autoPromotionSeconds": 900}}),
        "accounts": ("7.0.4", "", {}),
    }
    cli.start("serve")
    for name, (stable, new, fields) in releases.items():
        manifest = Manifest(folder / f"{name}.yaml", free_port(), free_port())
        for version, more in ((stable, {}), (new, fields)) if new else ((stable, {}),):
            manifest.write(f"shop:{version}", **more)
            manifest.path.write_text(manifest.path.read_text().replace(": shop", f": {name}"))
            cli("run", "-f", str(manifest.path), "--until", "paused", "--timeout", "60", code=None)
    until_blocking(lambda: json.loads(cli("get", "shop", "-o", "json").stdout)["gate"] == "promotion")


async def _shoot(
    tab: Tab, url: str, path: Path, *, width: int = 1100, height: int | None = None, scheme: str = "light"
) -> None:
    await tab.open(url, width=width, scheme=scheme)
    await tab.until(LIVE)
    # The header and a suggested command have the temporary directory's path.
    await tab.value(
        "all('.where, .notice code, .command').forEach(node => "
        r"node.textContent = node.textContent.replace(/\S+\/\.bluegreen/, '.bluegreen'))"
    )
    await tab.screenshot(path, height=height)


async def _review(tab: Tab, cli: Cli, url: str, folder: Path) -> None:
    for name, address in (("list", url), ("rollout", f"{url}rollouts/default/shop")):
        await _shoot(tab, address, folder / f"{name}-light.png")
        await _shoot(tab, address, folder / f"{name}-dark.png", scheme="dark")
        await _shoot(tab, address, folder / f"{name}-phone.png", width=375)
    await _shoot(tab, f"{url}rollouts/default/search", folder / "degraded.png")
    await _shoot(tab, f"{url}rollouts/default/checkout", folder / "confirm.png")
    await tab.value("document.querySelector('summary.danger').click()")
    await tab.screenshot(folder / "confirm.png", height=800)
    await tab.value("document.querySelector('[name=attempt]').value = 0; document.forms[0].submit()")
    await tab.until("document.title.includes('out of date')")
    await tab.screenshot(folder / "stale.png", height=300)
    local.place(cli.state_dir, "broken").folder.mkdir()
    local.place(cli.state_dir, "broken").database.write_text("not a database" * 100)
    await _shoot(tab, f"{url}rollouts/default/broken", folder / "error-rollout.png")
    await tab.open(url, width=1100)
    await tab.until(LIVE)
    cli.started[0].terminate()
    await tab.until("!document.getElementById('offline').hidden")
    await tab.screenshot(folder / "error-list.png")
    local.place(cli.state_dir, "broken").database.unlink()


async def _take(cli: Cli, folder: Path, review: Path | None) -> None:
    url = start_dashboard(cli)
    async with chromium(folder / "profile") as tab:
        if review:
            await _shoot(tab, url, review / "empty.png")
        await asyncio.to_thread(_release_all, cli, folder)
        await _shoot(tab, url, PICTURE)
        await _shoot(tab, f"{url}rollouts/default/shop", ROLLOUT_PICTURE, height=1280)
        if review:
            await _review(tab, cli, url, review)


def main() -> None:
    """Run the releases, take the screenshots, and stop everything."""
    with TemporaryDirectory(prefix="shop-") as name:
        cli = Cli(Path(name) / ".bluegreen")
        try:
            asyncio.run(_take(cli, Path(name), Path(sys.argv[1]) if sys.argv[1:] else None))
        finally:
            for process in cli.started:
                process.terminate()
                process.communicate()
            for place in list_rollouts(cli.state_dir):
                hurry(place)
                asyncio.run(local.delete(cli.state_dir, place.name, place.namespace))


if __name__ == "__main__":
    main()
