"""Runs the `metrics` conformance suite on a small provider. Put your own adapter in its place."""

import asyncio
from collections.abc import Mapping

import pytest

from bluegreen.errors import Problem
from bluegreen.ports import JSON, BackendError, NoData, PermanentBackendError
from bluegreen.testing.conformance import metrics


class Stock:
    """Reports how many units of an item are in stock."""

    @staticmethod
    def check(query: Mapping[str, JSON]) -> list[Problem]:
        return [] if isinstance(query.get("item"), str) else [Problem(("item",), "an item is required")]

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData:
        if self.check(query):
            raise PermanentBackendError("the query names no item", remedy="write item: shirt-7")
        await asyncio.sleep(0.001)  # A real provider queries its server here.
        if query["item"] == "offline":
            raise BackendError("the warehouse is unreachable")
        kind, _, number = query["item"].partition("-")
        return int(number) if kind == "shirt" else NoData()


@pytest.mark.parametrize("rule", metrics.RULES)
def test_conformance(rule: str) -> None:
    case = metrics.MetricsCase(
        make=Stock,
        query={"item": "shirt-7"},
        numbered=lambda number: {"item": f"shirt-{number}"},
        tells=lambda number, result: result == number,
        failing={"outage": {"item": "offline"}, "no item": {}},
        permanent={"no item"},
        passing={"outage"},
        empty={"item": "socks"},
    )
    asyncio.run(metrics.check(rule, case))
