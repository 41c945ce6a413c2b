"""Searches for a result that passes a metric's conditions, and for one that fails them.

Each place that the conditions read is a slot, with candidate values near the constants that it is compared with. The
search first adjusts one slot at a time. If that is not enough, it tries combinations. The real `judge` decides.
"""

from __future__ import annotations

import itertools
import math
import re
from collections.abc import Iterable, Iterator, Mapping
from datetime import UTC, datetime
from typing import Final

from bluegreen.core.analysis.job_results import JOB
from bluegreen.core.analysis.measurement import judge
from bluegreen.core.conditions import VARIABLES, ConditionError
from bluegreen.core.conditions.engine import CelEngine
from bluegreen.core.conditions.parser import parse
from bluegreen.core.conditions.result_fields import field_use
from bluegreen.core.conditions.syntax_tree import Node, to_cel, walk
from bluegreen.core.runs import AnalysisPhase
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import JSON, Metric, RevisionId
from bluegreen.testing.simulator.result_slots import ITEMS_MAX, LENGTH, Slot, is_slot, slots_of

type _Choice = Mapping[Slot, JSON]

TRIES_MAX: Final = 4000
"""The maximum number of combinations of values to try for one metric."""
_OTHER: Final = "other"
_COMMON_VALUES: Final = (1.0, 0.0, 100.0, 1e6, -1.0, 1e15, _OTHER, True, False, "", None)
_SIMPLE: Final = frozenset({"==", "!=", "<", "<=", ">", ">=", "literal", "name", "field", "index", "isNaN", "isInf"})
FAILED_JOB: Final[dict[str, JSON]] = {"succeeded": False, "failed": True, "exitCode": 1}
_EXITS: Final[Mapping[str, tuple[dict[str, JSON], dict[str, JSON]]]] = {
    JOB: ({"succeeded": True, "failed": False, "exitCode": 0}, FAILED_JOB),
    "command": ({"exitCode": 0}, {"exitCode": 1}),
}
"""The fields of a program that succeeded and of one that failed, by provider."""
_AT: Final = datetime(2026, 1, 1, tzinfo=UTC)


def outcome_with(result: JSON) -> Outcome:
    """Return a measurement that has this result."""
    return Outcome(Key(RevisionId(""), 0, ""), _AT, _AT, result)


class SampleSearch:
    """The search for one metric. It ignores a comparison or a sequential test, which need several measurements."""

    def __init__(self, provider: str, success: str, failure: str, both: bool) -> None:
        self._metric = Metric("tried", provider, {"revision": "{{revision}}"} if both else {}, success, failure)
        self._success = self._parsed(success)
        self._failure = self._parsed(failure)
        self._tests = [test for root in (*self._success, *self._failure) for test in _operands(root, "&&", "||", "!")]
        self._candidates = _candidates(self._tests)
        prefixes = [("preview",), ("active",)] if both else [()]
        succeeded, failed = _EXITS.get(provider, ({}, {}))
        depth = len(prefixes[0])
        if succeeded:
            self._candidates = {slot: values for slot, values in self._candidates.items() if _is_field(slot[depth:])}
        self._failed = {(*prefixes[0], name): value for name, value in failed.items()}
        for prefix, (name, value) in itertools.product(prefixes, succeeded.items()):
            self._candidates[*prefix, name] = [value, failed[name], *self._candidates.get((*prefix, name), ())]
        for prefix in prefixes:
            if not any(slot[: len(prefix)] == prefix for slot in self._candidates):
                self._candidates[prefix] = [1.0]

    def _parsed(self, source: str) -> list[Node]:
        try:
            return [parse(field_use(source).for_map if self._metric.provider == JOB else source, VARIABLES)]
        except ConditionError:
            return []

    @property
    def is_complete(self) -> bool:
        """Whether the search finds a passing or a failing result if any exists.

        That is so if the conditions only compare a few single values with constants.
        """
        nodes = [node for test in self._tests for node in walk(test)]
        return (
            all((node.value if node.op == "call" else node.op) in _SIMPLE for node in nodes)
            and not any(node.op == "literal" and node.value is None for node in nodes)
            and not any(node.op == "name" and node.value != "result" for node in nodes)
            and all(len(slots_of(test)) <= 1 for test in self._tests)
            and math.prod(map(len, self._candidates.values())) <= TRIES_MAX
        )

    @property
    def related_fields(self) -> list[list[str]]:
        """The groups of fields that one comparison reads together, as in `result.errors < 0.05 * result.requests`."""
        depth = int(self._metric.both)
        paths = (
            [[key for key in slot[depth:] if isinstance(key, str)] for slot in slots_of(test)] for test in self._tests
        )
        groups = ([*dict.fromkeys(".".join(path) for path in group if path)] for group in paths)
        return [group for group in groups if len(group) > 1]

    def results(self) -> tuple[JSON, JSON]:
        """Return a passing and a failing result. Either is None if none was found."""
        start = self._closest_to_passing()
        good = self._first(itertools.chain([start], self._combinations({})), AnalysisPhase.SUCCESSFUL)
        # The stable revision is the same for a good and a bad new revision.
        active = {slot: value for slot, value in (good or {}).items() if self._metric.both and slot[:1] == ("active",)}
        attempts = itertools.chain(self._worsened(good or start, active), self._combinations(active))
        bad = self._first(attempts, AnalysisPhase.FAILED)
        return (self._passing_without_data() if good is None else _result(good)), None if bad is None else _result(bad)

    def _passing_without_data(self) -> JSON:
        """Return an empty list if that passes, as it does for a query of firing alerts. Otherwise return None."""
        is_read = (LENGTH,) in self._candidates and not self._metric.both
        return [] if is_read and judge(self._metric, outcome_with([])).phase is AnalysisPhase.SUCCESSFUL else None

    def _first(self, choices: Iterable[_Choice], phase: AnalysisPhase) -> _Choice | None:
        return next((choice for choice in choices if self._phase(choice) is phase), None)

    def _phase(self, choice: _Choice) -> AnalysisPhase:
        judged = judge(self._metric, outcome_with(_result(choice)))
        if judged.awaited or (judged.phase is AnalysisPhase.SUCCESSFUL and not judged.sample):
            return AnalysisPhase.ERROR
        return judged.phase

    def _combinations(self, fixed: _Choice) -> Iterator[_Choice]:
        free = {slot: values for slot, values in self._candidates.items() if slot not in fixed}
        # The likely values of every slot are tried first, or a few slots would use up the tries.
        rounds = (itertools.product(*(values[:most] for values in free.values())) for most in (3, None))
        for values in itertools.islice(itertools.chain.from_iterable(rounds), TRIES_MAX):
            yield {**fixed, **dict(zip(free, values, strict=True))}

    def _closest_to_passing(self) -> _Choice:
        """Give each slot in turn the value that meets most of the requirements that read it."""
        requirements = [
            *((part, True) for root in self._success for part in _operands(root, "&&")),
            *((part, False) for root in self._failure for part in _operands(root, "||")),
        ]
        try:
            checks = [
                (CelEngine().compile(to_cel(part), VARIABLES), holds, slots_of(part)) for part, holds in requirements
            ]
        except ConditionError:
            checks = []
        choice = {slot: values[0] for slot, values in self._candidates.items()}
        for slot, values in [*self._candidates.items()] * 2:
            concerned = [(program, holds) for program, holds, slots in checks if slot in slots]
            scores = []
            for value in values:
                variables = {"result": _result({**choice, slot: value}), "labels": {}}
                scores.append(sum(program.evaluate(variables) is holds for program, holds in concerned))
                if scores[-1] == len(concerned):
                    break
            choice[slot] = values[scores.index(max(scores))]
        return choice

    def _worsened(self, good: _Choice, fixed: _Choice) -> Iterator[_Choice]:
        """Yield results that are likely to fail: with every value changed for the worse, and then with only one."""
        worse = dict[Slot, JSON]()
        for slot, values in self._candidates.items():
            changes = [{**good, slot: value} for value in values if slot not in fixed]
            if found := self._first(changes, AnalysisPhase.FAILED) or self._first(changes, AnalysisPhase.INCONCLUSIVE):
                worse[slot] = found[slot]
        yield {**good, **{slot: value for slot, value in worse.items() if slot[-1:] != (LENGTH,)}, **self._failed}
        yield from ({**good, slot: value} for slot, value in worse.items())


def _is_field(slot: Slot) -> bool:
    return bool(slot) and isinstance(slot[0], str)


def _operands(node: Node, *operators: str) -> list[Node]:
    if node.op not in operators:
        return [node]
    return [operand for child in node.args for operand in _operands(child, *operators)]


def _candidates(tests: list[Node]) -> dict[Slot, list[JSON]]:
    """Return the values to try in each slot, the most likely first. `tests` are the parts of the conditions."""
    readers = dict[Slot, list[Node]]()
    for test in tests:
        for slot in slots_of(test):
            readers.setdefault(slot, []).append(test)
    lengths = [slot for slot in readers if slot[-1:] == (LENGTH,)]
    for length in lengths:
        if not any(slot[: len(length) - 1] == length[:-1] and slot not in lengths for slot in readers):
            readers[*length[:-1], 0] = []
    values = [slot for slot in readers if slot not in lengths]
    parents = {slot[:depth] for slot in values for depth in range(len(slot))}
    candidates = {slot: _distinct(_values_for(readers[slot])) for slot in values if slot not in parents}
    for slot in lengths:
        numbers = [int(value) for value in _constants(readers[slot]) if _is_number(value) and 0 <= value < ITEMS_MAX]
        candidates[slot] = _distinct([None, *(number + more for number in numbers for more in (0, 1)), 0])
    return candidates


def _constants(tests: list[Node]) -> list[JSON]:
    """Return the constants that the tests compare with. Keys, default values and patterns are left out."""
    nodes = [node for test in tests for node in walk(test)]
    operators = ((node.value if node.op == "call" else node.op, node) for node in nodes)
    others = {node.args[1] for operator, node in operators if operator in ("index", "lookup", "default", "matches")}
    return [node.value for node in nodes if node.op == "literal" and node.value is not None and node not in others]


def _values_for(tests: list[Node]) -> Iterator[JSON]:
    """Yield values that are likely to make the tests true or false."""
    constants = _constants(tests)
    nodes = [node for test in tests for node in walk(test)]
    numbers = [value for value in constants if _is_number(value)]
    strings = [value for value in constants if isinstance(value, str)]
    if any(node.op == "in" and slots_of(node.args[1]) for node in nodes):
        yield from (constants, *([value] for value in constants), [_OTHER])
    for node in nodes:
        if node.op in ("==", "!=") and (listed := [child for child in node.args if child.op == "list"]):
            yield from (_constants(listed), [_OTHER])
        if (node.op, node.value) == ("call", "matches"):
            yield from (*_matching(node.args[1].value), _OTHER)
    is_flag = any(is_slot(test) for test in tests)
    if is_flag or any(isinstance(value, bool) for value in constants):
        yield from (True, False)
    if strings:
        yield from (*strings, _OTHER, " ".join(strings))
    nearby = [value for number in numbers for value in _near(number)]
    yield from sorted(nearby, key=lambda value: value < 0 <= min(numbers))  # most metrics are never negative
    yield from (low / 2 + high / 2 for low, high in itertools.pairwise(sorted(numbers)))
    yield from _COMMON_VALUES


def _near(number: float) -> list[float]:
    is_ratio = 0 < number < 1  # probably a share of requests, so nearby values stay between 0 and 1
    delta = min(number, 1 - number) / 2 if is_ratio else max(abs(number) * 0.1, 0.01)
    return [float(f"{number + delta:.12g}"), float(f"{number - delta:.12g}"), float(number)]


def _matching(pattern: str) -> list[str]:
    """Guess strings that a simple regular expression matches."""
    text = re.sub(r"\(\?\w*[:)]|\[(\w)[^]]*\]", lambda match: match[1] or "", pattern).replace(r"\d", "0")
    text = re.sub(r"(.)\{(\d{1,2})[,\d]*\}", lambda match: match[1] * int(match[2]), text)
    return re.sub(r"\.\*|[\\^$()+*?]", "", text).split("|")


def _is_number(value: JSON) -> bool:
    return type(value) in (int, float)


def _distinct(values: Iterable[JSON]) -> list[JSON]:
    return list({repr(value): value for value in values}.values())


def _result(choice: _Choice) -> JSON:
    result: JSON = None
    for slot in sorted(choice, key=lambda slot: slot[-1:] == (LENGTH,)):
        result = _with_value_at(result, slot, choice[slot])
    if isinstance(result, dict) and all(value == [] for value in result.values()):
        return {**result, _OTHER: True}  # a real response has more fields, and without them it would count as no data
    return result


def _with_value_at(result: JSON, slot: Slot, value: JSON) -> JSON:
    """Return a copy of the JSON data `result` with `value` in the slot."""
    if not slot:
        return value
    key = slot[0]
    if key == LENGTH:
        is_resized = isinstance(result, list) and value is not None
        return list(itertools.islice(itertools.cycle(result), value)) if is_resized else result
    if isinstance(key, int):
        items = list(result) if isinstance(result, list) else []
        items += [None] * (key + 1 - len(items))
        items[key] = _with_value_at(items[key], slot[1:], value)
        return [items[key] if item is None else item for item in items]
    fields = dict(result) if isinstance(result, Mapping) else {}
    return {**fields, key: _with_value_at(fields.get(key), slot[1:], value)}
