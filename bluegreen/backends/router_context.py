"""The input from which every router is created, on any backend.

A router factory is a callable that takes a `RouterContext` and returns a `Router`. It is registered as an entry point
in the group `bluegreen.routers`, and the entry point's name is the router's key under `routers` in a manifest.

A factory does no I/O. It validates the options and raises `SpecError` with one problem for each invalid option. The
paths of those problems are relative to the options. If the router has a `close` method, it is called on shutdown.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from attrs import field, frozen

from bluegreen.core.spec import JSON, Rollout
from bluegreen.ports import Router, Secrets


@frozen
class RouterContext:
    """A router as declared in a manifest: its name, the rollout that it serves, and its options.

    `secrets` reads the Secrets that the options refer to. It is None if no source of secrets is configured.
    """

    name: str
    rollout: Rollout
    options: Mapping[str, JSON] = field(factory=dict[str, JSON])
    secrets: Secrets | None = None


type RouterFactory = Callable[[RouterContext], Router]
