"""Engines that also decide on a followed cache, as the controller's do (`Scope.drafts`).

A cache is followed from a look that saw everything until another engine saves. Each part of it is as new as that look
at least, and may lag behind the world for as long as it likes, behind the engine's own writes too.

More is allowed here than the controller does: any decision is saved from the cache, and acted on unconfirmed. So the
rule holds whichever of them it lets stand.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product

from bluegreen.testing.explorer.decisions import DecisionInput, DecisionResult
from bluegreen.testing.explorer.engine_transitions import EngineTransitions
from bluegreen.testing.explorer.states import WORKLOADS, EngineState, ObservedPart, WorldState, WorldTransition

DRAFT = "{} saves a draft from its cache of "
"""The names of the parts that lag follow."""
_Parts = tuple[ObservedPart | None, ...]


class DraftTransitions(EngineTransitions):
    """All that an engine can do on live looks, and all that it can do on its cache."""

    def _decide(self, world: WorldState, engine: EngineState) -> Iterator[WorldTransition]:
        yield from super()._decide(world, engine)
        if engine.cache is None or engine.observed is not None:
            return
        names = ("workloads", *self._scope.layers)
        for look in _lagging_looks(engine.cache, world.hidden):
            label = DRAFT + " and ".join(name for name, part in zip(names, look, strict=True) if part)
            for step in super()._decide(world, engine._replace(observed=look)):
                yield step._replace(label=label)
                if (after := self._space.engines.values[step.engine]).pending:  # a live look does not confirm it
                    unconfirmed = self._space.engines.intern(after._replace(pending=()))
                    yield step._replace(label=f"{label}, and does not act on it", engine=unconfirmed)

    def _save(
        self,
        world: WorldState,
        engine: EngineState,
        result: DecisionResult,
        given: DecisionInput,
        fresh: tuple[bool, ...],
    ) -> Iterator[WorldTransition]:
        steps = list(super()._save(world, engine, result, given, fresh))
        if not steps and engine.cache is None:  # a look that finds nothing to do is followed, too
            steps = [self._step("{} saves", world, engine._replace(observed=None))]
        cache = self._cache_of(engine, result) if given.workloads is not None and None not in given.layers else None
        for step in steps:
            after = self._space.engines.values[step.engine]._replace(cache=cache)
            yield step._replace(engine=self._space.engines.intern(after))

    def _cache_of(self, engine: EngineState, result: DecisionResult) -> _Parts:
        """The oldest cache that there may be: the look itself, with what is outstanding now by its tokens."""

        def outstanding(part: int) -> tuple[int, ...]:
            return result.outstanding[self._layers :] if part == WORKLOADS else result.outstanding[part - 1 : part]

        parts = enumerate(engine.observed or (None,) * self._space.parts)
        return tuple(one and one._replace(outstanding=outstanding(part)) for part, one in parts)

    def _act(self, world: WorldState, engine: EngineState) -> Iterator[WorldTransition]:
        for step in super()._act(world, engine):
            for after in self._space.lagging(self._space.engines.values[step.engine], step.change):
                yield step._replace(engine=self._space.engines.intern(after))


def _lagging_looks(cache: _Parts, hidden: int) -> Iterator[_Parts]:
    """Each part has caught up, unless it is hidden, or not. A look at which all have is a live one."""
    each = [(one,) if one is None or hidden >> part & 1 else (one, None) for part, one in enumerate(cache)]
    return (look for look in product(*each) if any(look))
