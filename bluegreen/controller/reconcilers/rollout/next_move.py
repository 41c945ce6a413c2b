"""Chooses what a reconcile does after reading the cache: wait, update the status, or run an engine step.

An engine step is one pass of observing, deciding, saving the record and acting.

`choose_move` makes the choice, without any I/O. See `cached_decision` for what may be decided from the cache.
"""

from __future__ import annotations

from enum import Enum, auto
from typing import Final

from attrs import frozen

STALE_CACHE_S: Final = 0.5
"""Seconds to wait for a cache that is behind the API server, for example behind this controller's last write."""


class CacheResult(Enum):
    """The result of trying to decide a rollout's next step from the informer cache, without API requests."""

    NOT_READ = auto()
    """The cache was not read: the last step needs a retry, or a router's state is not in the cache."""
    LAGGING = auto()
    """The cache is missing a change that this process has already seen in an API response."""
    FAILED = auto()
    """The cache could not answer for any other reason."""
    SETTLED = auto()
    """There is nothing to do at the moment."""
    SAVABLE = auto()
    """There is work to do, and the decision may be saved without waiting for an uncached read."""
    NEEDS_LIVE_READ = auto()
    """There is work to do, and it must be decided again on an uncached read."""


class Move(Enum):
    """What a reconcile does after reading the cache: wait, only update the status, or run an engine step."""

    WAIT = auto()
    """Do nothing until the cache has caught up."""
    SETTLE = auto()
    """Update the status and related objects, without an engine step."""
    CACHED_STEP = auto()
    """Save the decision from the cache. The engine confirms it with an uncached read before it moves traffic."""
    LIVE_STEP = auto()
    """Let the engine observe with uncached reads, decide, save and act."""


@frozen
class Situation:
    """The inputs from which `choose_move` decides whether a reconcile waits, updates the status or runs a step."""

    cache: CacheResult
    new_generation: bool = False
    """True if neither this process nor the status has seen the current generation of the spec."""
    unsaved_record: bool = False
    """True if the record has changes that are not saved yet, such as a client's request to abort."""
    save_conflicted: bool = False
    """True if a save has failed with a conflict since the last step, so the cached Rollout may be out of date."""
    lag_timed_out: bool = False
    """True if the cache has been lagging for `STALE_CACHE_S` or longer."""


def choose_move(situation: Situation) -> Move:
    """Decide whether the reconcile waits for the cache, only updates the status, or runs an engine step."""
    cache = situation.cache
    cannot_wait = situation.new_generation or situation.unsaved_record or situation.lag_timed_out
    if cache is CacheResult.LAGGING and not cannot_wait:
        return Move.WAIT
    # A new generation always needs a step: some fields only change ReplicaSets, and do not affect the decision.
    if cache is CacheResult.SETTLED and not situation.new_generation:
        return Move.SETTLE
    if cache is CacheResult.SAVABLE and not situation.save_conflicted:
        return Move.CACHED_STEP
    return Move.LIVE_STEP
