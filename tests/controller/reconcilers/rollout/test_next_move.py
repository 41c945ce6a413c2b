"""The choice between waiting, updating the status, a cached step and a live step."""

from __future__ import annotations

from itertools import product

import pytest

from bluegreen.controller.reconcilers.rollout.next_move import CacheResult, Move, NextMove, Situation, choose_move

ANY = (False, True)
YES = (True,)
NO = (False,)
TABLE = [
    # cache, new generation, unsaved record, save conflicted, lag timed out, expected
    (CacheResult.NOT_READ, ANY, ANY, ANY, ANY, NextMove(Move.LIVE_STEP)),
    (CacheResult.LAGGING, NO, NO, ANY, NO, NextMove(Move.WAIT, 0.5)),
    (CacheResult.LAGGING, NO, NO, ANY, YES, NextMove(Move.LIVE_STEP)),
    (CacheResult.LAGGING, NO, YES, ANY, ANY, NextMove(Move.LIVE_STEP)),
    (CacheResult.LAGGING, YES, ANY, ANY, ANY, NextMove(Move.LIVE_STEP, 0.0)),
    (CacheResult.FAILED, NO, ANY, ANY, ANY, NextMove(Move.LIVE_STEP)),
    (CacheResult.FAILED, YES, ANY, ANY, ANY, NextMove(Move.LIVE_STEP, 0.0)),
    (CacheResult.SETTLED, NO, ANY, ANY, ANY, NextMove(Move.SETTLE)),
    (CacheResult.SETTLED, YES, ANY, ANY, ANY, NextMove(Move.LIVE_STEP, 2.0)),
    (CacheResult.SAVABLE, ANY, ANY, NO, ANY, NextMove(Move.CACHED_STEP, 2.0)),
    (CacheResult.SAVABLE, ANY, ANY, YES, ANY, NextMove(Move.LIVE_STEP, 2.0)),
    (CacheResult.NEEDS_LIVE_READ, ANY, ANY, ANY, ANY, NextMove(Move.LIVE_STEP, 2.0)),
]


def situations(row: tuple) -> list[Situation]:
    """Return all situations that a row of the table matches."""
    cache, *flags, _ = row
    return [Situation(cache, *values) for values in product(*flags)]


@pytest.mark.parametrize("row", TABLE, ids=lambda row: f"{row[0].name}-{row[-1].move.name}")
def test_the_move_follows_the_table(row: tuple) -> None:
    for situation in situations(row):
        assert choose_move(situation) == row[-1], situation


def test_the_table_has_every_situation_exactly_once() -> None:
    covered = [situation for row in TABLE for situation in situations(row)]
    assert len(covered) == len(set(covered)) == len(CacheResult) * 2**4
