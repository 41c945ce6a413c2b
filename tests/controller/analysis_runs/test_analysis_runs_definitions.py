"""The annotation from which a restarted controller reads the definition of a running analysis."""

from bluegreen.codec import load_rollout
from bluegreen.controller.analysis_runs.definitions import BYTES_MAX, DEFINITION, analysis_of, definition_annotation
from bluegreen.core.analysis.run import definition_of
from bluegreen.core.spec import Arg, Comparison, OnFailure, SecretKeyRef
from tests.support.analyses import analysis, before, metric, run_of


def test_the_stored_definition_has_the_hash_of_the_run() -> None:
    args = (Arg("token", secret=SecretKeyRef("metrics", "token")), Arg("image", field="spec.template.spec.x"))
    compared = metric(comparison=Comparison(), query={"query": "up{{revision}}"}, success_condition="", count=10)
    play = before(on_failure=OnFailure.FREEZE)
    play.apply(pre_promotion_analysis=analysis(compared, args=args))
    play.go(1)
    run = run_of(play)
    stored = load_rollout(definition_annotation(play.rollout, run)[DEFINITION])
    assert (definition_of(analysis_of(stored, run)), stored.policy.on_failure) == (run.definition, OnFailure.FREEZE)


def test_a_definition_that_would_not_fit_is_left_out() -> None:
    play = before(metric(query={"query": "x" * BYTES_MAX}))
    assert definition_annotation(play.rollout, run_of(play)) == {}
