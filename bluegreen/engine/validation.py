"""Validates a rollout before it is applied."""

from __future__ import annotations

from bluegreen.core.spec import Rollout
from bluegreen.ports import Backend


def validate(rollout: Rollout, backend: Backend, *, running: bool) -> None:
    """Raise `SpecError` if the rollout is invalid. `running` is True if this process reconciles the rollout."""
