"""The real dashboard command and real releases on this machine, in a real browser."""

from __future__ import annotations

import asyncio
import json
import os
import queue
from pathlib import Path
from unittest.mock import patch

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from bluegreen.backends import local
from bluegreen.dashboard.browser import open_browser
from tests.cli.dashboard.support import LIVE, form_of, get, post, start_dashboard, text_of
from tests.cli.support import PATIENCE_S, Cli, Manifest
from tests.reports.browser import Tab, chromium

pytestmark = [pytest.mark.real, pytest.mark.servers, pytest.mark.timeout(400)]
MANUAL = {"autoPromotionEnabled": False, "scaleDownDelaySeconds": 600}
HOSTILE = '</td></script><script>document.title="owned"</script><img src=x onerror=alert(1)>"\'&amp;' + "w" * 80
FOCUSED = "document.activeElement.textContent"
SETTLED = "all('form button').every(button => performance.now() - (movedAt.get(button) ?? -Infinity) > SETTLE_MS)"
MOVES_UNGUARDED = """
    movedAt.delete(document.activeElement);
    trackingButtons(() => byId('summary').style.marginTop = '80px');
    !movedAt.has(document.activeElement)"""


def shows(text: str) -> str:
    return f"document.body.innerText.includes({json.dumps(text)})"


def history(cli: Cli) -> list[tuple[str, str]]:
    return [(row["what"], row["why"]) for row in json.loads(cli("history", "shop", "-o", "json").stdout) if row["by"]]


def log_of(tab: Tab) -> list[str]:
    """Return what the browser has logged since the page was opened, such as violations of the policy."""
    return [event["params"]["entry"]["text"] for event in tab.events if event["method"] == "Log.entryAdded"]


async def tab_to(tab: Tab, label: str) -> None:
    for _ in range(20):
        await tab.press("Tab")
        if (await tab.value(FOCUSED)).startswith(label):
            assert await tab.value("getComputedStyle(document.activeElement).outlineStyle") == "solid"
            return
    raise AssertionError(f"the keyboard does not reach {label}")


async def submit(tab: Tab) -> None:
    """Press Enter, and press it again as a user would if an update has just moved the button."""
    while True:
        await tab.until(SETTLED)
        await tab.press("Enter")
        if await tab.until(f"[{shows('Nothing was sent')}]") == [False]:
            return


async def release(cli: Cli, manifest: Manifest, image: str) -> None:
    await asyncio.to_thread(cli, "run", "-f", manifest.write(image, strategy=MANUAL), "--until", "paused")


async def promote_by_keyboard(tab: Tab, cli: Cli, manifest: Manifest, url: str) -> None:
    opened = queue.Queue[str]()
    with patch.dict(os.environ, DISPLAY=":0"), patch("webbrowser.open", opened.put), open_browser(url):
        await tab.open(opened.get(timeout=PATIENCE_S))  # the file that redirects to the dashboard
        await tab.until(f"{LIVE} && {shows('No rollouts yet')}")
    await tab.value("document.getElementById('filter').focus()")
    await tab.call("Input.insertText", text="sho")
    await release(cli, manifest, "shop:v1")
    await release(cli, manifest, "shop:v2")
    await tab.until("document.querySelector('#group-action li')?.innerText.includes('shop:v1 → shop:v2')")
    assert await tab.value("[document.activeElement.value, document.title]") == ["sho", "(1) Rollouts · bluegreen"]
    await tab_to(tab, "Promote")
    await submit(tab)
    await tab.until(shows("Promotion requested."))
    await tab.until("document.querySelector('#summary .badge').innerText == 'Healthy'")
    assert manifest.live() == "shop:v2"
    await tab.until(shows("No supervisor is running"))
    cli.start("serve")
    await tab.until(f"!{shows('No supervisor is running')}")
    assert await tab.value(shows("Promoted"))
    assert log_of(tab) == []


async def refuse_stale_pages(tab: Tab, cli: Cli, manifest: Manifest, page: str) -> None:
    await release(cli, manifest, "shop:v4")
    await tab.call("Emulation.setScriptExecutionDisabled", value=True)
    await tab.open(page)
    await release(cli, manifest, "shop:v5")
    before = history(cli)
    await tab.value("document.querySelector('button.primary').focus()")
    await tab.press("Enter")
    await tab.until(shows("The page was out of date, so nothing was changed"))
    assert await tab.value("performance.getEntriesByType('navigation')[0].responseStatus") == 409
    await tab.call("Emulation.setScriptExecutionDisabled", value=False)
    form = form_of(await get(page), "promote")
    assert (await post(page, {**form, "attempt": "1"}))[0] == 409
    assert (await post(page, {**form, "button": "measure"}))[0] == 409, "the same command with another meaning"
    assert (history(cli), manifest.live()) == (before, "shop:v2")


async def refuse_a_foreign_origin(tab: Tab, cli: Cli, page: str) -> None:
    fields = form_of(await get(page), "promote")
    inputs = "".join(f'<input name="{name}" value="{value}">' for name, value in fields.items())

    async def foreign(_request: web.Request) -> web.Response:
        return web.Response(text=f'<form method="post" action="{page}">{inputs}</form>', content_type="text/html")

    before = history(cli)
    application = web.Application()
    application.router.add_get("/", foreign)
    async with TestServer(application, host="127.0.0.1") as server:
        await tab.open(str(server.make_url("/")))
        await tab.value("document.forms[0].submit()")
        await tab.until(shows("Refused: the request does not come from the dashboard's own page"))
    assert history(cli) == before


async def hide_the_buttons_of_a_new_release(tab: Tab, cli: Cli, manifest: Manifest, page: str) -> None:
    await tab.open(page, width=375, scheme="dark")
    await tab_to(tab, "Promote")
    assert await tab.value(MOVES_UNGUARDED), "a button that keeps the focus can be pressed at once"
    await release(cli, manifest, HOSTILE)
    await tab.until(f"{shows('Changed to revision')} && {shows('Ready to promote')}")
    assert await tab.value("document.activeElement.id") == "summary", "Enter does not promote the new revision"
    assert not await tab.value("document.querySelector('button.primary').checkVisibility()")
    before = history(cli)
    await tab.value("performance.now = () => 0")  # a button that moves from here on has always just moved
    await tab.value("document.querySelector('.changed button').click(); document.querySelector('.primary').click()")
    assert await tab.value(shows("Nothing was sent, because the page changed"))
    assert history(cli) == before


async def abort_with_a_hostile_reason(tab: Tab, cli: Cli, url: str) -> None:
    await tab_to(tab, "Abort")
    await tab.press("Enter")
    await tab.press("Tab")
    await tab.call("Input.insertText", text=HOSTILE)
    await asyncio.to_thread(cli, "pause", "shop")
    await tab.until(shows("spec.paused is set"))
    assert await tab.value("document.activeElement.value") == HOSTILE, "an update keeps the focus and the text"
    await tab.value("trackingButtons(() => byId('summary').style.marginTop = '40px')")  # the clock is still stopped
    await tab.press("Enter")
    await tab.until("document.querySelector('#summary .badge').innerText == 'Degraded'")
    await tab.until(f"{shows('Abort requested.')} && {LIVE}")
    assert await tab.value("[7199, 3600, 59, 176460].map(duration)") == ["1 h 59 min", "1 h", "", "2 d 1 h"]
    await tab.value("byId('summary').dataset.release = 'another/9'; refresh()")
    assert not await tab.value(shows("Abort requested.")), "a result is not shown above another attempt"
    assert ("Aborted", HOSTILE) in history(cli)
    assert HOSTILE in await tab.value("all('[data-label=Reason]').map(cell => cell.textContent)")
    for address in (f"{url}rollouts/default/shop", url):
        assert log_of(tab) == []
        await tab.open(address, width=320)
        await tab.until(f"{LIVE} && {shows(HOSTILE)}")
        assert await tab.value("all('main script, main img').length") == 0
        assert await tab.value("document.documentElement.scrollWidth") == 320, "a phone does not scroll sideways"
        assert "correct-horse" not in await get(address)


async def show_failures(tab: Tab, cli: Cli, url: str) -> None:
    broken = local.place(cli.state_dir, "broken")
    broken.folder.mkdir()
    broken.database.write_text("not a database" * 100)
    try:
        await tab.until("document.querySelector('#group-unknown li')?.textContent.includes('Unreadable')")
        assert await tab.value("all('#group-degraded li').length") == 1
        assert "Unreadable" in text_of(await get(f"{url}rollouts/default/broken"))
    finally:
        broken.database.unlink()
    assert log_of(tab) == []
    dashboard = cli.started[0]
    dashboard.terminate()  # with an open stream
    await tab.until(r"/Connection lost.* at [\d-]{10} [\d:]{8} UTC,/.test(document.body.innerText)")
    assert await asyncio.to_thread(dashboard.wait, PATIENCE_S) == 0
    assert url.split("/")[3] not in dashboard.stdout.read()


async def test_an_operator_promotes_and_aborts_while_stale_and_foreign_pages_change_nothing(
    cli: Cli, manifest: Manifest, tmp_path: Path
) -> None:
    url = start_dashboard(cli)
    page = f"{url}rollouts/default/shop"
    async with chromium(tmp_path / "profile") as tab:
        await promote_by_keyboard(tab, cli, manifest, url)
        await refuse_stale_pages(tab, cli, manifest, page)
        await refuse_a_foreign_origin(tab, cli, page)
        await hide_the_buttons_of_a_new_release(tab, cli, manifest, page)
        await abort_with_a_hostile_reason(tab, cli, url)
        await show_failures(tab, cli, url)
