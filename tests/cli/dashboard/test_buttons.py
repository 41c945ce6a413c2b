"""The buttons of the real dashboard command, on a rollout of this machine that has no supervisor."""

from __future__ import annotations

import asyncio
import json
import sys
from pathlib import Path
from typing import Any

import pytest

from tests.cli.dashboard.support import form_of, get, page_with, post, start_dashboard
from tests.cli.support import PATIENCE_S, Cli, Manifest

pytestmark = [pytest.mark.real, pytest.mark.servers, pytest.mark.timeout(400)]
IDLE = "No supervisor is running"


def analysed(result: Path) -> dict[str, Any]:
    """Return the fields for an analysis that waits for a number in this file."""
    script = f"import os, time\nwhile not os.path.exists({str(result)!r}): time.sleep(0.05)\n"
    command = [sys.executable, "-S", "-c", f"{script}print(open({str(result)!r}).read())"]
    metric = {
        "name": "score",
        "successCondition": "result.output > 8",
        "failureCondition": "result.output < 2",
        "provider": {"command": {"argv": command, "timeout": "5m"}},
    }
    head = {"apiVersion": "argoproj.io/v1alpha1", "kind": "AnalysisTemplate", "metadata": {"name": "score"}}
    strategy = {"scaleDownDelaySeconds": 600, "prePromotionAnalysis": {"templates": [{"templateName": "score"}]}}
    return {"strategy": strategy, "more": [{**head, "spec": {"metrics": [metric]}}]}


async def press(page: str, button: str, *texts: str) -> str:
    """Press a button as soon as the page has these texts, and return the text of the resulting page."""
    status, text = await post(page, {**form_of(await page_with(page, *texts), button), "reason": "tested"})
    assert status == 200, text
    return text


@pytest.mark.nightly
async def test_each_button_takes_effect_without_a_supervisor(cli: Cli, manifest: Manifest, tmp_path: Path) -> None:
    url = start_dashboard(cli)
    page = f"{url}rollouts/default/shop"
    result = tmp_path / "result"
    result.write_text("5")
    for image in ("shop:v1", "shop:v2"):
        await asyncio.to_thread(cli, "run", "-f", manifest.write(image, **analysed(result)), "--until", "paused")

    result.write_text("0")
    await press(page, "measure", "Measure again", IDLE)
    await page_with(page, "shop Degraded", IDLE)
    result.unlink()
    await asyncio.to_thread(cli, "freeze", "--why", "<b>stocktaking</b>")
    await page_with(url, "Promotion is denied by calendar bluegreen-freeze (<b>stocktaking</b>)")
    await press(page, "retry", "Retry")
    assert "Request to skip the gate saved." in await press(page, "skip:prePromotionAnalysis", "Skip gate")
    await page_with(page, "Window closed", "goes live by itself", "To cancel it, use Abort")
    override = form_of(await get(page), "override:window")
    status, text = await post(page, {**override, "reason": " "})
    assert (status, "Override window needs a reason" in text, manifest.live()) == (409, True, "shop:v1")
    assert "Window override saved." in (await post(page, {**override, "reason": "hotfix"}))[1]
    await page_with(page, "shop Healthy", IDLE)
    assert manifest.live() == "shop:v2"

    await press(page, "rollback", "Roll back")
    await page_with(page, "Live · revision 1")
    await page_with(page, "shop Degraded", IDLE)
    assert manifest.live() == "shop:v1", "a freeze does not hold a rollback"

    await asyncio.to_thread(cli, "unfreeze")
    assert "stocktaking" not in await get(url)
    await press(page, "retry", "Retry")
    await page_with(page, "Skip gate")
    dashboard = cli.started[0]
    dashboard.terminate()
    output, _ = await asyncio.to_thread(dashboard.communicate, timeout=PATIENCE_S)
    assert (dashboard.returncode, "the release of shop is unfinished" in output) == (0, True), output
    assert json.loads(cli("get", "shop", "-o", "json").stdout)["driver"] is None
    result.write_text("9")  # ends a measurement that is still running
