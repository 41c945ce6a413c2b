"""`decide` gives the actions and the phase that a released version gave. The arguments are that version's pickles."""

import gzip
import pickle

import pytest

from bluegreen import decide
from bluegreen.core.record import SCHEMA
from tests.compat.releases import RELEASED
from tests.support.sentences import scrambled

CORRECTED = {
    ("09603f7", 199): ["Cancel"],  # an onAbort hook no longer starts beside the hook that is being cancelled
}
"""The actions of the decisions that differ on purpose."""


@pytest.mark.parametrize("path", sorted(RELEASED.glob("*/decisions.pickle.gz")), ids=lambda path: path.parent.name)
def test_a_recorded_decision_is_made_again(path):
    calls = pickle.loads(gzip.decompress(path.read_bytes()))
    assert len(calls) > 100
    for number, (rollout, record, snapshot, now, recorded) in enumerate(calls):
        decision = decide(rollout, record, snapshot, now)
        if corrected := CORRECTED.get((path.parent.name, number)):
            assert [type(action).__name__ for action in decision.actions] == corrected, number
            continue
        assert decision.actions == recorded.actions, number
        assert scrambled(decision.record.phase) == scrambled(recorded.record.phase), number
        has_news = decision.record.hold is not None or decision.record.phase != recorded.record.phase
        if recorded.record is record and not has_news:  # an older supervisor would refuse a newer schema
            assert decision.record is record, number
        elif record is not None:
            assert decision.record.schema == SCHEMA, number
