"""The choice between waiting, updating the status, a cached step and a live step."""

from __future__ import annotations

from itertools import product

import pytest

from bluegreen.controller.reconcilers.rollout.next_move import CacheResult, Move, Situation, choose_move

ANY = (False, True)
YES = (True,)
NO = (False,)
TABLE = [
    # cache, new generation, unsaved record, save conflicted, lag timed out, expected
    (CacheResult.NOT_READ, ANY, ANY, ANY, ANY, Move.LIVE_STEP),
    (CacheResult.LAGGING, NO, NO, ANY, NO, Move.WAIT),
    (CacheResult.LAGGING, NO, NO, ANY, YES, Move.LIVE_STEP),
    (CacheResult.LAGGING, NO, YES, ANY, ANY, Move.LIVE_STEP),
    (CacheResult.LAGGING, YES, ANY, ANY, ANY, Move.LIVE_STEP),
    (CacheResult.FAILED, ANY, ANY, ANY, ANY, Move.LIVE_STEP),
    (CacheResult.SETTLED, NO, ANY, ANY, ANY, Move.SETTLE),
    (CacheResult.SETTLED, YES, ANY, ANY, ANY, Move.LIVE_STEP),
    (CacheResult.SAVABLE, ANY, ANY, NO, ANY, Move.CACHED_STEP),
    (CacheResult.SAVABLE, ANY, ANY, YES, ANY, Move.LIVE_STEP),
    (CacheResult.NEEDS_LIVE_READ, ANY, ANY, ANY, ANY, Move.LIVE_STEP),
]


def situations(row: tuple) -> list[Situation]:
    """Return all situations that a row of the table matches."""
    cache, *flags, _ = row
    return [Situation(cache, *values) for values in product(*flags)]


@pytest.mark.parametrize("row", TABLE, ids=lambda row: f"{row[0].name}-{row[-1].name}")
def test_the_move_follows_the_table(row: tuple) -> None:
    for situation in situations(row):
        assert choose_move(situation) == row[-1], situation


def test_the_table_has_every_situation_exactly_once() -> None:
    covered = [situation for row in TABLE for situation in situations(row)]
    assert len(covered) == len(set(covered)) == len(CacheResult) * 2**4
