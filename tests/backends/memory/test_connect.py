"""The memory backend has only the providers and hooks that it is given."""

from typing import Any

from bluegreen.backends import memory
from bluegreen.core.spec import BlueGreen, Rollout


async def test_it_has_no_real_provider_and_sees_providers_that_are_added_later() -> None:
    own: dict[str, Any] = {}
    async with memory.connect(Rollout("shop", BlueGreen("shop")), metrics=own) as backend:
        assert (list(backend.metrics), backend.hooks) == ([], None)
        own["orders"] = lambda: 12
        assert list(backend.metrics) == ["orders"]
