"""Conditions of Job metrics that are ignored load with a warning."""

import json

import pytest

from bluegreen.manifests import ManifestProblem, read_text
from tests.manifests.test_manifests_analysis import ROLLOUT
from tests.manifests.test_manifests_jobs import METRIC, below


def warnings(key: str, condition: str, provider: str = below(6)) -> list[ManifestProblem]:
    loaded = read_text(f"{ROLLOUT}{METRIC}{provider.rstrip()}\n    {key}: {json.dumps(condition)}\n")
    return [warning for warning in loaded.warnings if warning.rule == "ignored-condition"]


@pytest.mark.parametrize("key", ["successCondition", "failureCondition"])
@pytest.mark.parametrize("condition", ['result == "Succeeded"', "result >= 99", "result[0] < 1", "result != nil"])
def test_a_scalar_condition_of_a_job_gets_a_warning(key: str, condition: str) -> None:
    (warning,) = warnings(key, condition)
    assert warning.path[-1] == key


def test_the_warning_says_if_only_a_part_is_ignored() -> None:
    (warning,) = warnings("successCondition", 'result == "Succeeded" && result.p99 < 250')
    (whole,) = warnings("successCondition", 'result == "Succeeded"')
    assert warning.message != whole.message


def test_conditions_that_are_evaluated_get_no_warning() -> None:
    assert not warnings("successCondition", "result != nil and result.exitCode == 0")
    assert not warnings("successCondition", "result >= 99", " {web: {url: 'http://shop-preview/'}}")
