"""Clicks that the user did not mean, and notices that outlive their cause, on the real dashboard command."""

from __future__ import annotations

import asyncio
import json
from pathlib import Path

import aiohttp
import pytest
from yarl import URL

from tests.cli.dashboard.support import LIVE, form_of, get, page_with, post, start_dashboard, text_of, undo_form_of
from tests.cli.dashboard.test_buttons import IDLE, analysed
from tests.cli.dashboard.test_dashboard_in_chromium import MANUAL, SETTLED, history, release, shows
from tests.cli.support import Cli, Manifest
from tests.reports.browser import Tab, chromium

pytestmark = [pytest.mark.real, pytest.mark.servers, pytest.mark.timeout(400)]
STATUS = "document.querySelector('#summary .badge')?.innerText"


async def place_of(tab: Tab, label: str) -> dict[str, float]:
    """Wait for the button with this label, and return a point near its left edge."""
    button = f"[...document.querySelectorAll('.button')].find(one => one.innerText.startsWith({json.dumps(label)}))"
    box = await tab.until(f"{button}?.getBoundingClientRect().toJSON()")
    return {"x": box["x"] + 20, "y": box["y"] + box["height"] / 2}


async def click(tab: Tab, place: dict[str, float], times: int = 1) -> None:
    for count in range(1, times + 1):
        for kind in ("mousePressed", "mouseReleased"):
            await tab.call("Input.dispatchMouseEvent", type=kind, button="left", clickCount=count, **place)


async def result_url(page: str, form: dict[str, str]) -> str:
    """Submit a form, and return the address of the page with its result."""
    origin = str(URL(page).origin())
    async with (
        aiohttp.ClientSession(headers={"Origin": origin}) as session,
        session.post(page, data=form, allow_redirects=False) as response,
    ):
        return origin + response.headers["Location"]


async def test_a_revision_that_was_rolled_back_is_retried_only_with_a_confirmation(
    cli: Cli, manifest: Manifest, tmp_path: Path
) -> None:
    page = f"{start_dashboard(cli)}rollouts/default/shop"
    for image in ("shop:v1", "shop:v2"):
        file = manifest.write(image, strategy={"scaleDownDelaySeconds": 600})
        await asyncio.to_thread(cli, "run", "-f", file, "--until", "healthy")
    cli.start("serve")
    async with chromium(tmp_path / "profile") as tab:
        await tab.open(page)
        await tab.until(f"{LIVE} && !{shows(IDLE)}")
        place = await place_of(tab, "Roll back…")
        assert (await post(page, form_of(await get(page), "rollback")))[0] == 200
        await tab.until(f"{shows('Live · revision 1')} && {SETTLED}")
        before = history(cli)
        await click(tab, place)
        assert await tab.value(shows("Confirm: retry"))
    confirmed = form_of(await get(page), "retry")
    one_click = {name: confirmed[name] for name in ("button", "revision", "attempt")}
    assert (await post(page, one_click))[0] == 409
    assert (history(cli), manifest.live()) == (before, "shop:v1")
    assert (await post(page, confirmed))[0] == 200
    await page_with(page, "shop Healthy", "Live · revision 2")


async def test_a_button_that_has_replaced_another_ignores_the_first_click_however_late(
    cli: Cli, manifest: Manifest, tmp_path: Path
) -> None:
    page = f"{start_dashboard(cli)}rollouts/default/shop"
    result = tmp_path / "result"
    fields = analysed(result)
    fields["strategy"] |= MANUAL
    await asyncio.to_thread(cli, "run", "-f", manifest.write("shop:v1", **fields))
    cli.start("serve")
    await page_with(page, "shop Healthy")
    cli.start("run", "-f", manifest.write("shop:v2", **fields))
    await page_with(page, "Skip gate")
    async with chromium(tmp_path / "profile") as tab:
        await tab.open(page)
        abort = await place_of(tab, "Abort")
        skip = await place_of(tab, "Skip gate")
        result.write_text("9")
        await tab.until(f"{STATUS} == 'Ready to promote' && {SETTLED}")
        before = history(cli)
        await click(tab, skip, times=2)
        assert await tab.value(shows("Nothing was sent"))
        assert (history(cli), await place_of(tab, "Abort")) == (before, abort)
        await tab.until(SETTLED)
        await click(tab, skip, times=2)
        await tab.until(f"{STATUS} == 'Healthy'")
        assert manifest.live() == "shop:v2"


async def test_a_form_that_is_sent_twice_acts_once_and_gets_the_first_result(cli: Cli, manifest: Manifest) -> None:
    page = f"{start_dashboard(cli)}rollouts/default/shop"
    for image in ("shop:v1", "shop:v2"):
        await release(cli, manifest, image)
    for button, reply in (("promote", "Promotion requested."), ("rollback", "Rollback requested.")):
        form = form_of(await page_with(page, IDLE, "Promote" if button == "promote" else "Confirm: roll back"), button)
        before = history(cli)
        replies = [*await asyncio.gather(post(page, form), post(page, form)), await post(page, form)]
        assert [(status, reply in text) for status, text in replies] == [(200, True)] * 3
        assert len(history(cli)) == len(before) + 1


@pytest.mark.nightly
async def test_the_notice_about_a_wait_goes_when_the_rollback_has_finished(
    cli: Cli, manifest: Manifest, tmp_path: Path
) -> None:
    page = f"{start_dashboard(cli)}rollouts/default/shop"
    for image in ("shop:v1", "shop:v2"):
        await asyncio.to_thread(cli, "run", "-f", manifest.write(image), "--until", "retired")
    form = undo_form_of(await page_with(f"{page}/undo/1", "must wait for"))
    async with chromium(tmp_path / "profile") as tab:
        during, afterwards = await asyncio.gather(result_url(page, form), result_url(page, form))
        await page_with(page, "attempt 3")  # the page must not drop the notice only because an attempt starts
        await tab.open(during)
        await tab.until(f"{STATUS} == 'Healthy' && {shows('Live · revision 1')}")
        assert not await tab.value(shows("must wait for"))
        await tab.until("!document.getElementById('sent')")
    assert "must wait for" not in text_of(await get(afterwards))


@pytest.mark.nightly
async def test_a_rejected_template_that_is_applied_again_is_released_only_with_a_confirmation(
    cli: Cli, manifest: Manifest
) -> None:
    page = f"{start_dashboard(cli)}rollouts/default/shop"
    for image in ("shop:v1", "shop:v2"):
        await asyncio.to_thread(cli, "run", "-f", manifest.write(image), "--until", "healthy")
    await asyncio.to_thread(cli, "undo", "shop")
    await asyncio.to_thread(cli, "run", "-f", manifest.write("shop:v2"), code=3)
    confirmed = form_of(await page_with(page, "shop Degraded", "Live · revision 1"), "retry")
    assert (await post(page, {name: confirmed[name] for name in ("button", "revision", "attempt")}))[0] == 409
    assert (await post(page, confirmed))[0] == 200
    await page_with(page, "shop Healthy", "Live · revision 2")
