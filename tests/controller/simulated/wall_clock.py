"""Makes `datetime.now` follow virtual time, for the clients and adapters that do not read an engine's clock."""

from __future__ import annotations

from collections.abc import Callable, Generator
from contextlib import ExitStack, contextmanager
from datetime import datetime, tzinfo
from functools import cache
from importlib import import_module
from pathlib import Path
from types import ModuleType
from unittest.mock import patch

ROOT = Path(__file__).parents[3]
PACKAGES = (
    "bluegreen/backends/kubernetes",
    "bluegreen/cli",
    "bluegreen/controller",
    "bluegreen/client",
    "bluegreen/dashboard",
    "bluegreen/engine",
    "bluegreen/operator",
    "tests/cluster/node",
)


@contextmanager
def simulated(now: Callable[[], datetime]) -> Generator[None]:
    """Let `datetime.now` return the result of `now` in `PACKAGES`, while the block lasts."""

    class Simulated(datetime):
        @classmethod
        def now(cls, tz: tzinfo | None = None) -> datetime:
            return now().astimezone(tz)

        fromisoformat = datetime.fromisoformat
        fromtimestamp = datetime.fromtimestamp

    with ExitStack() as stack:
        for module in _readers():
            stack.enter_context(patch.object(module, "datetime", Simulated))
        yield


@cache
def _readers() -> list[ModuleType]:
    paths = [path for name in PACKAGES for path in (ROOT / name).rglob("*.py") if "datetime.now(" in path.read_text()]
    return [import_module(".".join(path.relative_to(ROOT).with_suffix("").parts)) for path in paths]
