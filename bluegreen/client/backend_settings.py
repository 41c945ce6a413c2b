"""Tells a supervisor when a changed rollout needs a new backend."""

from __future__ import annotations

from bluegreen.core.spec import Rollout


def backend_settings(rollout: Rollout) -> object:
    """Return the parts of a rollout that a backend may read only once, when it is opened.

    That is the whole policy, and not only its routers: a router's probe also keeps the settle time, for example.
    """
    strategy = rollout.strategy
    return rollout.policy, rollout.services, strategy.active_service, strategy.preview_service
