"""What is not on this machine skips a test, and says how to get it."""

from __future__ import annotations

from collections.abc import Generator
from contextlib import contextmanager

import pytest

from tests.cluster.cache import Missing


@contextmanager
def skipping() -> Generator[None]:
    """Skips the test, or all tests that share a fixture, when something in the block is `Missing`."""
    try:
        yield
    except Missing as missing:
        pytest.skip(str(missing))
