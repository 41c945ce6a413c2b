"""Starts the real dashboard command, and uses its pages as a browser without JavaScript does."""

from __future__ import annotations

import html
import re

import aiohttp
from yarl import URL

from tests.cli.support import Cli, read_until
from tests.support.waiting import until

LIVE = "document.getElementById('connection').textContent == 'Live'"


def start_dashboard(cli: Cli, *options: str) -> str:
    """Start the command, and return the URL that it prints."""
    return read_until(cli.start("dashboard", "--no-open", *options), "Dashboard: ").split()[-1]


def form_of(page: str, button: str) -> dict[str, str]:
    """Return the fields that the form of a button submits."""
    for form in re.findall(r"<form .*?</form>", page, re.DOTALL):
        fields = {name: html.unescape(value) for name, value in re.findall(r'name="(\w+)" value="([^"]*)"', form)}
        if fields.get("button") == button:
            return fields
    raise AssertionError(f"the page has no button {button}: {text_of(page)}")


def undo_form_of(page: str) -> dict[str, str]:
    """Return the fields that the confirmation of an undo submits."""
    return form_of(page, "".join(re.findall(r'value="(undo:[^"]*)"', page)) or "undo")


def text_of(page: str) -> str:
    """Return the text of a page's main element."""
    return " ".join(html.unescape(re.sub(r"<[^>]*>", " ", page.partition("<main>")[2].partition("</main>")[0])).split())


async def get(url: str) -> str:
    """Return a page."""
    async with aiohttp.ClientSession() as session, session.get(url) as response:
        return await response.text()


async def page_with(url: str, *texts: str) -> str:
    """Wait until the page has all these texts, and return it."""
    return await until(
        lambda: get(url), f"the page has {texts}", holds=lambda page: all(text in text_of(page) for text in texts)
    )


async def post(url: str, fields: dict[str, str]) -> tuple[int, str]:
    """Submit a form from the dashboard's own origin. Return the status and the text of the resulting page."""
    headers = {"Origin": str(URL(url).origin())}
    async with aiohttp.ClientSession() as session, session.post(url, data=fields, headers=headers) as response:
        return response.status, text_of(await response.text())
