"""Three revisions, and a gateway before them."""

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from pathlib import Path

import pytest

from bluegreen.core.snapshot import Target
from tests.backends.gateways.haproxy.gateway import Gateway, gateway, replicas


@pytest.fixture
async def targets() -> AsyncIterator[tuple[Target, Target, Target]]:
    """Three revisions, of two replicas each."""
    async with AsyncExitStack() as stack:
        a, b, c = [await stack.enter_async_context(replicas(name * 10, 2)) for name in "abc"]
        yield a, b, c


@pytest.fixture
async def haproxy(tmp_path: Path) -> AsyncIterator[Gateway]:
    """A HAProxy that has just begun."""
    async with gateway(tmp_path) as made:
        yield made
