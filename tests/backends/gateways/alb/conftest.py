"""A load balancer, and three revisions."""

from collections.abc import AsyncGenerator

import pytest

from bluegreen.core.snapshot import Target
from tests.backends.gateways.alb.load_balancer import LoadBalancer, load_balancer, replicas
from tests.metrics.servers.running import free_port


@pytest.fixture(autouse=True)
def no_other_credentials(monkeypatch: pytest.MonkeyPatch) -> None:
    """Nobody looks for any elsewhere."""
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    for name in ("AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"):
        monkeypatch.setenv(name, "/nowhere")


@pytest.fixture
async def edge() -> AsyncGenerator[LoadBalancer]:
    """One whose targets are healthy at once."""
    async with load_balancer() as made:
        yield made


@pytest.fixture
async def targets() -> AsyncGenerator[tuple[Target, ...]]:
    """Three revisions, of one replica each."""
    async with replicas((11, 12, 13), free_port()) as made:
        yield made
