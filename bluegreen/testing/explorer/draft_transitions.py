"""Extends the model checker with engines that decide from a watch cache, as in the Kubernetes controller.

The setting `Scope.drafts` enables this. A draft is a decision that was made from cached, possibly stale, reads.

An engine may use its cache after it has taken a complete snapshot, until another engine saves the record. The cache is
never older than that snapshot. Apart from that it may lag by any amount, and may even miss the engine's own writes.

The model allows more than the real controller does: an engine may save any draft, and act on it without confirming it
by an uncached read. So if the model is safe, the controller is safe too.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product

from bluegreen.testing.explorer.decisions import DecisionInput, DecisionResult
from bluegreen.testing.explorer.engine_transitions import SAVES, EngineTransitions
from bluegreen.testing.explorer.states import WORKLOADS, EngineState, ObservedPart, WorldState, WorldTransition

DRAFT = "{} saves a decision based on its stale cache of "
"""The start of the description of a step in which an engine saves a decision that it made from its watch cache.

`{}` is replaced by the engine's name. The names of the components that were stale in the cache are appended.
"""
_Parts = tuple[ObservedPart | None, ...]


class DraftTransitions(EngineTransitions):
    """Generates the model checker's steps for an engine that may decide from fresh reads or a lagging cache."""

    def _decide(self, world: WorldState, engine: EngineState) -> Iterator[WorldTransition]:
        yield from super()._decide(world, engine)
        if engine.cache is None or engine.observed is not None:
            return
        names = ("workloads", *self._scope.layers)
        for observation in _lagging_observations(engine.cache, world.hidden):
            label = DRAFT + " and ".join(name for name, part in zip(names, observation, strict=True) if part)
            for step in super()._decide(world, engine._replace(observed=observation)):
                yield step._replace(label=label)
                if (after := self._space.engines.values[step.engine]).pending:  # an uncached read may not confirm it
                    unconfirmed = self._space.engines.intern(after._replace(pending=()))
                    yield step._replace(label=f"{label}, and does not act on that decision", engine=unconfirmed)

    def _save(
        self,
        world: WorldState,
        engine: EngineState,
        result: DecisionResult,
        inputs: DecisionInput,
        fresh: tuple[bool, ...],
    ) -> Iterator[WorldTransition]:
        steps = list(super()._save(world, engine, result, inputs, fresh))
        if not steps and engine.cache is None:  # an observation that leads to no change also starts a cache
            steps = [self._step(SAVES, world, engine._replace(observed=None))]
        cache = self._cache_of(engine, result) if inputs.workloads is not None and None not in inputs.layers else None
        for step in steps:
            after = self._space.engines.values[step.engine]._replace(cache=cache)
            yield step._replace(engine=self._space.engines.intern(after))

    def _cache_of(self, engine: EngineState, result: DecisionResult) -> _Parts:
        """Return the most outdated contents that the engine's watch cache can have after the decision `result`.

        The cache cannot be older than the snapshot that the decision was based on, so that snapshot is returned. It is
        annotated with the writes that are still unconfirmed after the decision.
        """

        def outstanding(part: int) -> tuple[int, ...]:
            return result.outstanding[self._layers :] if part == WORKLOADS else result.outstanding[part - 1 : part]

        parts = enumerate(engine.observed or (None,) * self._space.parts)
        return tuple(cached and cached._replace(outstanding=outstanding(part)) for part, cached in parts)

    def _act(self, world: WorldState, engine: EngineState) -> Iterator[WorldTransition]:
        for step in super()._act(world, engine):
            for after in self._space.lagging(self._space.engines.values[step.engine], step.change):
                yield step._replace(engine=self._space.engines.intern(after))


def _lagging_observations(cache: _Parts, hidden: int) -> Iterator[_Parts]:
    """Yield every combination of stale and current reads that an engine's watch cache could return.

    Each component (the workloads or a router) is either its stale value from `cache`, or None if it has caught up. At
    least one is stale. Components in the bit mask `hidden` are unreachable and cannot catch up.
    """
    options = [
        (cached,) if cached is None or hidden >> part & 1 else (cached, None) for part, cached in enumerate(cache)
    ]
    return (observation for observation in product(*options) if any(observation))
