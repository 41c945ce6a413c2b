"""Collects the rules that had nothing to test, for the pytest plugin.

A warning would fail the suites that treat warnings as errors, and a log record depends on their log level.
"""

from __future__ import annotations

from collections.abc import Generator
from contextlib import contextmanager
from contextvars import ContextVar

_rule = ContextVar("rule", default="")
_untested = set[tuple[str, str]]()


@contextmanager
def running(rule: str) -> Generator[None]:
    """Name the rule that `note_untested` refers to inside the block."""
    token = _rule.set(rule)
    try:
        yield
    finally:
        _rule.reset(token)


def note_untested(needs: str) -> None:
    """Note that the running rule has nothing to test. `needs` names the missing field or ability."""
    _untested.add((_rule.get(), needs))


def take_untested() -> list[tuple[str, str]]:
    """Return the rules that were noted since the last call, each with what it needs."""
    rules = sorted(_untested)
    _untested.difference_update(rules)
    return rules
