"""Tells a metric provider which images the release that it measures has."""

from __future__ import annotations

from collections.abc import Mapping
from contextvars import ContextVar
from typing import Final

from bluegreen.core.spec import JSON

_RELEASE: Final[ContextVar[Mapping[str, JSON] | None]] = ContextVar("bluegreen_measured_release", default=None)


def set_measured_release(release: Mapping[str, JSON]) -> None:
    """Set the result of `measured_release` for the current asyncio task and its children."""
    _RELEASE.set(release)


def measured_release() -> Mapping[str, JSON]:
    """Return `Measure.release` of the current measurement. It is empty outside a release."""
    return _RELEASE.get() or {}
