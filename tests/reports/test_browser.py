"""The HTML report in a real browser."""

from __future__ import annotations

from pathlib import Path

import pytest
from attrs import evolve

from bluegreen import reports
from tests.reports.browser import Tab, chromium
from tests.reports.releases import HOSTILE, NOISE, content_of, hostile, shop

pytestmark = [pytest.mark.real, pytest.mark.servers, pytest.mark.timeout(180)]
INJECT = """
const script = document.createElement("script");
script.textContent = "document.title = 'owned'";
document.body.append(script);
document.title
"""


async def middles(tab: Tab, selector: str) -> list[float]:
    """Return the height on the page of the middle of each matching element in the first chart."""
    elements = f"[...document.querySelector('.chart').querySelectorAll('{selector}')]"
    return await tab.value(f"{elements}.map(e => e.getBoundingClientRect()).map(box => box.y + box.height / 2)")


async def test_a_browser_draws_the_chart_and_shows_hostile_text_as_text(tmp_path: Path) -> None:
    reports.write(content_of(shop(good=False)), tmp_path / "failed.html")
    reports.write(evolve(content_of(hostile()), name=HOSTILE, why=NOISE), tmp_path / "hostile.html")
    async with chromium(tmp_path / "profile") as tab:
        await tab.open(tmp_path / "failed.html")
        assert await tab.value("document.querySelector('h1').innerText") == "shop: release failed"
        (threshold,) = await middles(tab, ".threshold")
        assert max(await middles(tab, ".good path")) < threshold < min(await middles(tab, ".bad path"))
        assert await tab.value("getComputedStyle(document.body).backgroundColor") == "rgb(244, 245, 247)"

        await tab.open(tmp_path / "hostile.html", width=360, scheme="dark")
        assert await tab.value("getComputedStyle(document.body).backgroundColor") == "rgb(16, 19, 24)"
        assert await tab.value("document.querySelector('[data-label=Image]').textContent") == HOSTILE
        assert await tab.value("document.querySelectorAll('script, img, a').length") == 0
        await tab.value("document.querySelector('details').open = true")
        assert await tab.value("document.documentElement.scrollWidth") == 360, "a phone does not scroll sideways"
        methods = [event["method"] for event in tab.events]
        assert (methods.count("Network.requestWillBeSent"), methods.count("Log.entryAdded")) == (1, 0)
        assert (await tab.value(INJECT)).endswith(": release failed"), "the policy blocks scripts"
