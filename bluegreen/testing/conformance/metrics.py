"""The rules for metric providers.

    await metrics.check(rule, case)      one of `RULES`: a test for each, by `pytest.mark.parametrize`
    await metrics.check_all(case)        all of them

Each rule makes providers of its own and closes them. Run them against the real server, not against a fake of it.
"""

from __future__ import annotations

import asyncio
import copy
from collections.abc import Awaitable, Callable, Mapping, Set
from typing import TYPE_CHECKING, Any, Final

from attrs import field, frozen

from bluegreen import deprecated_names
from bluegreen.core.spec import JSON
from bluegreen.errors import BackendError, PermanentBackendError, Problem
from bluegreen.plugins import check_of
from bluegreen.ports import MetricProvider, NoData, Reading
from bluegreen.testing.conformance.calls import Calls, ConformanceError, fails_in_words, must, must_be_storable
from bluegreen.testing.conformance.cancellation import (
    AWAITS_MAX,
    MOMENTS_S,
    SLACK,
    Baseline,
    cancelled_after,
    cancelled_at,
)
from bluegreen.testing.conformance.query_mutations import broken_queries, with_placeholders

AT_ONCE: Final = 50
"""So many measurements run at the same time."""


@frozen
class MetricsCase:
    """A provider, and what the rules may ask it.

    `make` makes one. `query` has a value for an answer. `numbered(n)` are queries whose answers differ, and
    `tells(n, answer)` says whether an answer (the result alone) is that of number n. `failing` are queries that end in
    an error, by a few words for each: a server that refuses, answers garbage, answers 401, does not answer. Those that
    can hold a secret hold `secret`. Of their names, `permanent` are those where only a person can help (a 401), and
    `passing` those that may end well another time (a 503); of the rest nothing is said. `empty` finds nothing to see;
    None where there is always something. Each measurement is done within `limit_s` seconds, whatever happens. A
    `plugin` is named in manifests, which ask its class to check their queries; others are only made in programs.
    """

    make: Callable[[], MetricProvider]
    query: Mapping[str, JSON]
    numbered: Callable[[int], Mapping[str, JSON]]
    tells: Callable[[int, JSON], bool]
    failing: Mapping[str, Mapping[str, JSON]] = field(factory=dict[str, Mapping[str, JSON]])
    permanent: Set[str] = frozenset()
    passing: Set[str] = frozenset()
    secret: str = ""
    empty: Mapping[str, JSON] | None = None
    limit_s: float = 10
    plugin: bool = True

    def __attrs_post_init__(self) -> None:
        if unknown := (self.permanent | self.passing) - set(self.failing):
            raise ValueError(f"these are named, and no failing query is called so: {', '.join(sorted(unknown))}")


async def check(rule: str, case: MetricsCase) -> None:
    """Raises `ConformanceError` when the provider breaks this rule, whose name is a key of `RULES`."""
    await RULES[rule](case)


async def check_all(case: MetricsCase) -> None:
    """Raises `ConformanceError` at the first rule that the provider breaks."""
    for rule in RULES:
        await check(rule, case)


async def _answers_can_be_kept(case: MetricsCase) -> None:
    async with _OpenProvider(case) as provider:
        answer = await provider.answer(case.query)
        must(not isinstance(answer, NoData), f"{_text(case.query)} has an answer, and NoData came")
        _must_be_storable(answer, case.query)


async def _nothing_is_no_data(case: MetricsCase) -> None:
    if case.empty is None:
        return
    async with _OpenProvider(case) as provider:
        answer = await provider.answer(case.empty)
        found = f"{_text(case.empty)} finds nothing to see, and that is NoData; {answer!r} came"
        must(isinstance(answer, NoData), found)
        _must_be_storable(answer, case.empty)


async def _asking_twice_is_harmless(case: MetricsCase) -> None:
    async with _OpenProvider(case) as provider:
        query = copy.deepcopy(dict(case.query))
        for time in ("first", "second"):
            answer = await provider.answer(query)
            must(not isinstance(answer, NoData), f"{_text(case.query)}, asked the {time} time, gave NoData")
            must(query == case.query, f"measuring changed the query from {case.query!r} to {query!r}")


async def _answers_are_not_mixed(case: MetricsCase) -> None:
    async with _OpenProvider(case) as provider:
        queries = [case.numbered(number) for number in range(AT_ONCE)]
        answers = await asyncio.gather(*(provider.answer(one) for one in queries))
        for number, answer in enumerate(answers):
            result = answer.result if isinstance(answer, Reading) else answer
            right = not isinstance(answer, NoData) and case.tells(number, result)
            must(right, f"{AT_ONCE} at once: number {number}, {queries[number]!r}, was answered {answer!r}")


async def _cancelling_leaves_it_usable(case: MetricsCase) -> None:
    async with _OpenProvider(case) as warm:
        await warm.answer(case.query)
    async with _OpenProvider(case) as provider:
        await provider.answer(case.query)
        before = Baseline.now()
        for number in range(1, AWAITS_MAX + 1):
            if not await cancelled_at(provider.answer(case.query), number, case.limit_s):
                break
        for after_s in MOMENTS_S:
            await cancelled_after(provider.answer(case.query), after_s, case.limit_s)
        usable = not isinstance(await provider.answer(case.query), NoData)
        must(usable, "after it was cancelled it gives NoData for what has an answer")
        await before.must_hold_again("after it was cancelled", SLACK)


async def _closing_leaves_nothing(case: MetricsCase) -> None:
    async with _OpenProvider(case) as warm:
        await warm.answer(case.query)
    await asyncio.sleep(0.05)
    before = Baseline.now()
    async with _OpenProvider(case) as provider:
        await asyncio.gather(*(provider.answer(case.query) for _ in range(5)))
        await provider.close()  # and once more at the end of the block
    await before.must_hold_again("once closed")


async def _errors_are_in_words(case: MetricsCase) -> None:
    async with _OpenProvider(case) as provider:
        for words, query in case.failing.items():
            await fails_in_words(provider.measure(query), words, case.secret)
        for query in broken_queries(case.query):
            if provider.problems(query):
                await fails_in_words(provider.measure(query), f"{query!r:.200}, which check refuses", "")


async def _says_whether_it_may_pass(case: MetricsCase) -> None:
    async with _OpenProvider(case) as provider:
        for words in sorted(case.permanent | case.passing):
            error = await fails_in_words(provider.measure(case.failing[words]), words, case.secret)
            final = isinstance(error, PermanentBackendError)
            said = f"{words}: only a person can help, and {error!r} says that another try may"
            must(final or words not in case.permanent, said)
            said = f"{words}: another try may help, and {error!r} says that only a person can"
            must(not final or words not in case.passing, said)


async def _check_never_raises(case: MetricsCase) -> None:
    async with _OpenProvider(case) as provider:
        known = [case.query, case.numbered(1), *([case.empty] if case.empty is not None else [])]
        for query in (*known, *(left for one in known for left in with_placeholders(one))):
            problems = provider.problems(query)
            must(not problems, f"check refuses {query!r}, which is right: {'; '.join(map(str, problems))}")
        for query in broken_queries(case.query):
            provider.problems(query)


RULES: Final[dict[str, Callable[[MetricsCase], Awaitable[None]]]] = {
    "its answers can be kept": _answers_can_be_kept,
    "nothing to see is NoData, neither zero nor an error": _nothing_is_no_data,
    "asking the same twice is harmless": _asking_twice_is_harmless,
    "fifty measurements at once do not mix their answers": _answers_are_not_mixed,
    "cancelled at any await it stays usable and leaks nothing": _cancelling_leaves_it_usable,
    "closed, it leaves nothing behind": _closing_leaves_nothing,
    "errors are BackendErrors in words, in time, without the secret": _errors_are_in_words,
    "an error says whether another try may help": _says_whether_it_may_pass,
    "check never raises, and lets placeholders be": _check_never_raises,
}
"""Each rule's name, in a sentence, and its check."""


class _OpenProvider:
    """A provider of the case, closed at the end of the block."""

    def __init__(self, case: MetricsCase) -> None:
        self._calls = Calls(case.limit_s)
        self._provider: Any = case.make()
        self._plugin = case.plugin

    async def __aenter__(self) -> _OpenProvider:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        if hasattr(self._provider, "close"):
            await self._provider.close()

    async def answer(self, query: Mapping[str, JSON]) -> JSON | NoData | Reading:
        """What it answers to a query that is right; `ConformanceError` when it does not."""
        try:
            return await self.measure(query)
        except BackendError as error:
            raise ConformanceError(f"{_text(query)} is right, and it raised {error!r}") from error

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData | Reading:
        """What it answers; `ConformanceError` when that takes longer than it may."""
        return await self._calls.in_time(self._provider.measure(query), f"{_text(query)} was not answered")

    def problems(self, query: Mapping[str, JSON]) -> list[Problem]:
        """What its check, if it has one, says of the query: asked of the class, as manifests are checked."""
        check = check_of(type(self._provider) if self._plugin else self._provider)
        if check is None:
            return []
        try:
            found = list(check(query))
        except Exception as error:
            raise ConformanceError(f"check raised {error!r} on {query!r:.200}") from error
        right = all(isinstance(one, Problem) for one in found)
        must(right, f"check gives Problems, and on {query!r:.200} it gave {found!r:.200}")
        return found


def _text(query: Mapping[str, JSON]) -> str:
    return f"{dict(query)!r:.300}"


def _must_be_storable(answer: JSON | NoData | Reading, query: Mapping[str, JSON]) -> None:
    parts = [answer.result] if isinstance(answer, Reading | NoData) else [answer]
    parts += [answer.labels] if isinstance(answer, Reading) else []
    must_be_storable(parts, f"the answer to {_text(query)}")


if not TYPE_CHECKING:
    __getattr__ = deprecated_names.attributes(__name__)
