"""Waits for objects in a cluster with a watch, which sees every state. Polling would miss the short-lived ones."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from contextlib import aclosing
from typing import Any

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import Kind
from bluegreen.errors import BackendError
from tests.support.waiting import WITHIN_S

type There = Mapping[str, Any]
"""The objects of a kind, by their names."""


async def watch_until(
    api: Api, kind: Kind, namespace: str, holds: Callable[[There], Any], what: str, within_s: float = WITHIN_S
) -> There:
    """The objects of a kind in a namespace, as soon as this holds of them; fails with these words when it does not in
    time. An error that may pass is waited out: a server that has just started refuses watches for some seconds."""
    refused = ""
    try:
        async with asyncio.timeout(within_s):
            while True:
                try:
                    return await _watched(api, kind, namespace, holds)
                except BackendError as error:
                    if error.permanent:
                        raise
                    refused = f" (the server last said: {error})"
                    await asyncio.sleep(error.retry_after_s or 0.2)
    except TimeoutError:
        raise AssertionError(f"it did not come true that {what}{refused}") from None


async def _watched(api: Api, kind: Kind, namespace: str, holds: Callable[[There], Any]) -> There:
    found, version = await api.list(kind, namespace)
    there = {one["metadata"]["name"]: one for one in found}
    async with aclosing(api.watch(kind, namespace, version)) as changes:
        while not holds(there):
            change, one = await anext(changes)
            if change != "BOOKMARK":
                there[one["metadata"]["name"]] = one
            if change == "DELETED":
                del there[one["metadata"]["name"]]
    return there
