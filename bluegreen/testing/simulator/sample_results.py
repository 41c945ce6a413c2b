"""Finds example values that make a metric pass or fail, so that the simulator can fake good and bad releases.

It tries candidate values against the metric's success and failure conditions.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime
from functools import lru_cache
from typing import Final, TypeAlias

from attrs import frozen

from bluegreen.core.analysis.measurement import judge
from bluegreen.core.analysis.sequential import Cusum
from bluegreen.core.conditions import ConditionError
from bluegreen.core.conditions.parser import parse
from bluegreen.core.conditions.syntax_tree import Node, walk
from bluegreen.core.runs import AnalysisPhase, ResultKind
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import JSON, Direction, Metric, RevisionId, SequentialTest
from bluegreen.testing.simulator.metric_series import BAD, GOOD
from bluegreen.testing.simulator.result_shapes import as_result

Path: TypeAlias = tuple[str | int, ...]

TRIES_MAX: Final = 4000
"""The maximum number of candidate results to try for one metric."""
_AT: Final = datetime(2026, 1, 1, tzinfo=UTC)
_KEY: Final = Key(RevisionId(""), 0, "")
_COMMON_VALUES: Final = (1.0, 0.0, 100.0, 1e6, -1.0, True, False, "")


@frozen
class SampleResults:
    """Example provider results for a metric: `good` makes a measurement Successful, and `bad` makes it Failed.

    A field is None if no such result was found. For a metric that measures both revisions, each result has the form
    `{preview: ..., active: ...}`.
    """

    good: JSON = None
    bad: JSON = None

    def at(self, badness: float) -> JSON:
        """Return a metric result between the passing example (`badness` 0) and the failing example (`badness` 1).

        Numbers are interpolated linearly. For other values, the nearer example is used.
        """
        if self.bad is None or badness <= GOOD:
            return self.good
        if self.good is None or badness >= BAD:
            return self.bad
        return _interpolate(self.good, self.bad, badness)


def sample_results_of(metric: Metric) -> SampleResults:
    """Return a passing and a failing result for the metric. The same metric always gets the same results.

    For a metric with a sequential test, they are counts at the acceptable and at the unacceptable error rate, with
    enough requests for a verdict. One such measurement does not fail, but four in a row do.
    """
    if metric.sequential_test is not None:
        return _sample_counts(metric, metric.sequential_test)
    direction = metric.comparison.direction if metric.comparison else None
    return _find_samples(metric.success_condition, metric.failure_condition, metric.both, direction)


def _sample_counts(metric: Metric, test: SequentialTest) -> SampleResults:
    """Return example counts for a sequential test. Other fields get values that pass the metric's conditions."""
    cusum = Cusum.of(test, metric.wanted)
    needed = max(cusum.requests_needed(metric.wanted) or 1, math.ceil(min(cusum.cap, 1e12)))
    passing = _find_samples(metric.success_condition, metric.failure_condition, False, None).good
    others = passing if isinstance(passing, dict) else {}

    def result(rate: float, requests: int) -> JSON:
        counts = {"errors": rate * requests, "requests": requests}
        if others.keys() & {"count", "success"}:
            counts = {"count": requests, "success": 1 - rate}
        return {**others, **as_result(metric, counts)}

    round_number = 10 ** len(str(needed))
    for rate, requests in itertools.product((test.acceptable_rate, 0.0), (round_number, round_number * 1000)):
        if judge(metric, Outcome(_KEY, _AT, _AT, result(rate, requests))).phase is AnalysisPhase.SUCCESSFUL:
            return SampleResults(result(rate, requests), result(test.unacceptable_rate, requests))
    return SampleResults(None, result(test.unacceptable_rate, round_number))


@lru_cache(maxsize=1024)
def _find_samples(success: str, failure: str, both: bool, direction: Direction | None) -> SampleResults:
    metric = Metric("tried", "none", {}, success, failure)
    by_phase: dict[AnalysisPhase, JSON] = {}
    if not (success or failure):
        return _without_conditions(both, direction)
    for result in itertools.islice(_candidate_results((success, failure), both), TRIES_MAX):
        measurement = judge(metric, Outcome(_KEY, _AT, _AT, result))
        if measurement.came is ResultKind.VALUE:
            by_phase.setdefault(measurement.phase, result)
        if {AnalysisPhase.SUCCESSFUL, AnalysisPhase.FAILED} <= by_phase.keys():
            break
    return SampleResults(by_phase.get(AnalysisPhase.SUCCESSFUL), by_phase.get(AnalysisPhase.FAILED))


def _without_conditions(both: bool, direction: Direction | None) -> SampleResults:
    """Return example results for a metric that has no success or failure condition.

    Any value passes such a metric, so there is normally no failing example. The exception is a metric that measures
    both revisions (`both`) and compares them, where `direction` says whether higher or lower is worse. In its failing
    example, the preview's value is far worse than the active revision's.
    """
    if not both:
        return SampleResults(1.0)
    worse = 0.0 if direction is Direction.LOWER else 100.0
    same: JSON = {"preview": 10.0, "active": 10.0}
    return SampleResults(same, {**same, "preview": worse} if direction else None)


def _candidate_results(sources: tuple[str, ...], both: bool) -> Iterator[JSON]:
    """Yield made-up metric results, among which the simulator looks for one that passes and one that fails.

    `sources` are the metric's success and failure conditions. Each result has the fields that they read, with numbers
    close to their thresholds. `both` means that the metric measures two revisions, so each result has the keys
    `preview` and `active`.
    """
    nodes = [node for source in sources if source for node in _nodes(source)]
    unique_paths = {path for node in nodes if (path := _result_path(node)) is not None}
    paths: list[Path] = sorted(unique_paths, key=str)
    leaves: list[Path] = [leaf for leaf in paths if not any(_is_below(other, leaf) for other in paths)] or [()]
    shapes: list[list[Path]] = [leaves, [(0,)]] if leaves == [()] and not both else [leaves]
    values = _candidate_values(nodes, few=len(leaves) > 2)
    for shape in shapes:
        for chosen in itertools.product(values, repeat=min(len(shape), 4)):
            result: JSON = None
            for index, path in enumerate(shape):
                result = _with_value_at(result, path, chosen[index] if index < len(chosen) else values[0])
            yield {"preview": None, "active": None, **result} if both and isinstance(result, dict) else result


def _is_below(path: Path, other: Path) -> bool:
    return path != other and path[: len(other)] == other


def _nodes(source: str) -> list[Node]:
    try:
        return list(walk(parse(source, ("result", "labels"))))
    except ConditionError:
        return []


def _result_path(node: Node) -> Path | None:
    """Return the keys through which an expression reads the metric result, or None if it does not read it.

    For example, `result.errors[0]` gives `("errors", 0)`. A loop over a list counts as reading its first item.
    """
    if node.op == "name":
        return () if node.value == "result" else None
    if node.op == "loop":
        list_path = _result_path(node.args[0])
        return (*list_path, 0) if list_path is not None else None
    if node.op == "call" and node.value == "default":  # its first argument is the value that may be missing
        return _result_path(node.args[0])
    is_lookup = node.op == "index" or (node.op == "call" and node.value == "lookup")
    if not is_lookup and node.op not in ("field", "has"):
        return None
    parent = _result_path(node.args[0])
    if parent is None:
        return None
    key = node.value if not is_lookup else node.args[1].value if node.args[1].op == "literal" else 0
    return (*parent, key if isinstance(key, str | int) else 0)


def _candidate_values(nodes: list[Node], *, few: bool) -> list[JSON]:
    """Return values that are likely to make a metric condition pass or fail. `nodes` is the parsed condition.

    The constants in the condition come first, with numbers just above and below them. Common values such as 0 and 1
    follow. If `few` is set, fewer of the common values are included.
    """
    literals: list[JSON] = []
    subscripts = [node.args[1] for node in nodes if node.op == "index" or node.value == "lookup"]
    for node in nodes:
        if node.op != "literal" or node.value is None or any(node is subscript for subscript in subscripts):
            continue
        if isinstance(node.value, bool | str):
            literals.append(node.value)
        elif isinstance(node.value, int | float):
            is_ratio = 0 < node.value < 1  # probably a share of requests, so nearby values stay between 0 and 1
            delta = min(node.value, 1 - node.value) / 2 if is_ratio else max(abs(node.value) * 0.1, 0.01)
            literals += [node.value + delta, node.value - delta, float(node.value)]
    common = _COMMON_VALUES[:4] if few else _COMMON_VALUES
    values = [*literals, *common]
    return [
        value
        for index, value in enumerate(values)
        if (type(value), value) not in [(type(earlier), earlier) for earlier in values[:index]]
    ]


def _with_value_at(result: JSON, path: Path, value: JSON) -> JSON:
    """Return a copy of the JSON data `result` with `value` set at `path`, a sequence of keys and list indexes."""
    if not path:
        return value
    first = path[0]
    rest = path[1:]
    if isinstance(first, int):
        items = list(result) if isinstance(result, list) else []
        items += [None] * (first + 1 - len(items))
        items[first] = _with_value_at(items[first], rest, value)
        return [item if item is not None else value for item in items]
    fields = dict(result) if isinstance(result, Mapping) else {}
    return {**fields, first: _with_value_at(fields.get(first), rest, value)}


def _interpolate(good: JSON, bad: JSON, share: float) -> JSON:
    if isinstance(good, dict) and isinstance(bad, dict) and good.keys() == bad.keys():
        return {key: _interpolate(good[key], bad[key], share) for key in good}
    if isinstance(good, list) and isinstance(bad, list) and len(good) == len(bad):
        return [_interpolate(good_item, bad_item, share) for good_item, bad_item in zip(good, bad, strict=True)]
    low = _as_number(good)
    high = _as_number(bad)
    if low is not None and high is not None:
        return low + (high - low) * share
    return good if share < 0.5 else bad


def with_numbers(value: JSON, number: float) -> JSON:
    """Return a copy of the JSON data `value` in which every finite number is replaced by `number`, such as NaN."""
    if isinstance(value, dict):
        return {key: with_numbers(item, number) for key, item in value.items()}
    if isinstance(value, list):
        return [with_numbers(item, number) for item in value]
    original = _as_number(value)
    return number if original is not None and math.isfinite(original) else value


def _as_number(value: JSON) -> float | None:
    """Return the value as a float, or None if it is not a number."""
    return float(value) if isinstance(value, int | float) and not isinstance(value, bool) else None
