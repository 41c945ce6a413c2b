"""Records the arguments and the results of `decide` in random releases, as a pickle of the version that is imported."""

import gzip
import pickle
from unittest.mock import patch

from bluegreen import decide
from bluegreen.testing import soak

SEEDS = 300


def decisions_of(seed):
    """Return `(rollout, record, snapshot, now, decision)` for each call of `decide` in one soak scenario."""
    calls = []

    def recording(*arguments):
        calls.append((*arguments, decide(*arguments)))
        return calls[-1][-1]

    with patch("bluegreen.engine.driver.decide", recording):
        soak.draw_scenario(seed).play()
    return calls


def sample():
    """Return one decision of each kind, compressed. Custom gates are left out, because their classes are not public."""
    by_kind = {}
    for seed in range(SEEDS):
        for call in decisions_of(seed):
            if not call[0].gates:
                by_kind.setdefault(_kind(call[1], call[-1]), call)
    return gzip.compress(pickle.dumps(list(by_kind.values()), protocol=4), mtime=0)


def _kind(before, decision):
    phases = [(type(one.phase), getattr(one.phase, "reason", None)) for one in (before, decision.record) if one]
    return *phases, frozenset(map(type, decision.actions)), decision.record is before
