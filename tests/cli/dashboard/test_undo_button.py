"""Rolling back from the real dashboard command, on a rollout of this machine that has no supervisor."""

from __future__ import annotations

import asyncio
import html
import json
import re
import shlex
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from bluegreen.backends import local
from bluegreen.dashboard.server import REPEAT_S
from tests.cli.conftest import hurry
from tests.cli.dashboard.support import LIVE, get, page_with, post, start_dashboard, text_of, undo_form_of
from tests.cli.dashboard.test_dashboard_in_chromium import HOSTILE, log_of, shows, tab_to
from tests.cli.support import Cli, Manifest
from tests.reports.browser import chromium

pytestmark = [pytest.mark.real, pytest.mark.servers, pytest.mark.timeout(400)]
IDLE = "No supervisor is running"


async def release(cli: Cli, manifest: Manifest, *images: str) -> None:
    for image in images:
        await asyncio.to_thread(cli, "run", "-f", manifest.write(image), "--until", "retired")


def declarations(cli: Cli) -> int:
    return sum(row["what"] == "Declared" for row in json.loads(cli("history", "shop", "-o", "json").stdout))


async def test_two_operators_roll_back_once_and_a_stale_confirmation_changes_nothing(
    cli: Cli, manifest: Manifest
) -> None:
    page = f"{start_dashboard(cli)}rollouts/default/shop"
    await release(cli, manifest, "shop:v1", "shop:v2", "shop:v3")
    listed = await get(page)
    assert re.findall(r'href="[^"]*/undo/(\d+)"', listed) == ["2", "1"]
    assert re.findall(r'class="button danger" href="[^"]*/undo/(\d+)"', listed) == ["2"]
    to_first = undo_form_of(await get(f"{page}/undo/1"))
    to_second = undo_form_of(await get(f"{page}/undo/2"))
    before = declarations(cli)

    statuses = [status for status, _ in await asyncio.gather(post(page, to_second), post(page, to_second))]
    assert statuses == [200, 200]
    assert (await post(page, to_first))[0] == 409
    returned = await page_with(page, "shop Healthy", "Live · revision 2", IDLE)
    await asyncio.sleep(REPEAT_S)
    assert [(await post(page, form))[0] for form in (to_second, to_first)] == [409, 409]
    assert (manifest.live(), declarations(cli)) == ("shop:v2", before + 1)
    assert "<form" not in returned, "no button aborts a return"
    assert "button danger" not in returned.partition("<main>")[2], "a second undo is refused"
    for number in (2, 9):
        refusal = await get(f"{page}/undo/{number}")
        assert ("Nothing was changed" in refusal, "<form" in refusal) == (True, False)

    command = shlex.split(html.unescape(re.findall(r'class="command">([^<]*)<', returned)[-1]))
    await asyncio.to_thread(cli, *command[1:])
    assert manifest.live() == "shop:v1"


async def test_the_confirmation_says_what_the_command_says_and_the_return_cannot_be_aborted(
    cli: Cli, manifest: Manifest
) -> None:
    page = f"{start_dashboard(cli)}rollouts/default/shop"
    await release(cli, manifest, "shop:v1", "shop:v2")
    await asyncio.to_thread(cli, "pause", "shop")
    confirmation = await get(f"{page}/undo/1")
    assert "must wait for 1 of its replicas" in text_of(confirmation)
    assert (await post(page, undo_form_of(confirmation)))[0] == 200
    assert 'value="abort"' not in await page_with(page, "attempt 3")
    status = json.loads(cli("get", "shop", "-o", "json").stdout)
    abort = {"button": "abort", "revision": status["current"], "attempt": "3", "confirmed": "yes"}
    assert (await post(page, abort))[0] == 409
    await page_with(page, "Live · revision 1")
    assert manifest.live() == "shop:v1", "a pause does not hold a rollback"


@pytest.mark.nightly
async def test_an_operator_finds_an_outage_and_rolls_back_by_keyboard(
    cli: Cli, manifest: Manifest, tmp_path: Path
) -> None:
    url = start_dashboard(cli)
    await release(cli, manifest, HOSTILE, "shop:v2")
    async with chromium(tmp_path / "profile") as tab:
        await tab.open(url, width=320)
        await tab.until(f"{LIVE} && {shows('Healthy')}")
        killed_at = datetime.now(UTC)
        hurry(local.place(cli.state_dir, "shop"))
        since = datetime.fromisoformat(await tab.until("document.querySelector('#group-down time')?.dateTime"))
        assert killed_at - timedelta(seconds=2) <= since <= datetime.now(UTC)
        assert await tab.value("document.title") == "(1) Rollouts · bluegreen"
        await tab_to(tab, "Review")
        await tab.press("Enter")
        await tab.until(f"{shows('Roll back to revision 1')} && {LIVE}")
        assert datetime.fromisoformat(await tab.value("document.querySelector('#summary time').dateTime")) == since
        assert await tab.value("document.documentElement.scrollWidth") == 320
        await tab_to(tab, "Roll back to revision 1")
        await tab.press("Enter")
        await tab.until(f"{shows('Confirm: roll back')} && {shows(HOSTILE)}")
        assert await tab.value("document.querySelectorAll('main script, main img').length") == 0
        await tab_to(tab, "Confirm: roll back")
        await tab.press("Enter")
        await tab.until(shows("Live · revision 1"))
        await tab.until("document.querySelector('#summary .badge').innerText == 'Healthy'")
        assert manifest.live() == HOSTILE
        assert log_of(tab) == []
