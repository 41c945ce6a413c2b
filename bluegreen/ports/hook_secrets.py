"""Lets a hook runner tell the engine about secrets that the runner has read itself, so that the engine masks them."""

from __future__ import annotations

from collections.abc import Mapping
from contextvars import ContextVar
from typing import Final

_MASKED: Final[ContextVar[dict[str, str] | None]] = ContextVar("bluegreen_hook_secrets", default=None)


class SecretValue(str):
    """The value of an environment variable that must be masked in a hook's output.

    String operations return a plain `str`, so wrap the finished value.
    """

    __slots__ = ()


def collect_secrets(values: dict[str, str]) -> None:
    """Add to `values` each secret that the current asyncio task or its children pass to `mask_secrets`."""
    _MASKED.set(values)


def mask_secrets(environment: Mapping[str, str]) -> None:
    """Have the engine mask each `SecretValue` of `environment` in the result of the current hook."""
    if (values := _MASKED.get()) is not None:
        values |= {f"env.{name}": str(value) for name, value in environment.items() if isinstance(value, SecretValue)}
