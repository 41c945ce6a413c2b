"""What a router (the adapter for a traffic layer) is made from, whatever the backend.

A router is made by a callable that takes a `RouterContext` and returns a `Router`, registered as an entry point of the
group `bluegreen.routers`; its name is the key under `routers` in a manifest. Making one does no I/O: it checks the
options, and raises `SpecError` with a problem for each that is wrong, whose path begins inside them. One that has a
`close` is closed at the end.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TypeAlias

from attrs import field, frozen

from bluegreen.core.spec import JSON, Rollout
from bluegreen.ports import Router, Secrets


@frozen
class RouterContext:
    """One declared layer: its name, what the manifest says under the adapter's key, and the rollout it is for.

    `secrets` reads what the options refer to; None where there is nothing to read from.
    """

    name: str
    rollout: Rollout
    options: Mapping[str, JSON] = field(factory=dict[str, JSON])
    secrets: Secrets | None = None


RouterFactory: TypeAlias = Callable[[RouterContext], Router]
