"""Whoever looked, and waits for a change since, is woken by each one that matters: whatever the watch went through."""

import asyncio
from collections.abc import AsyncGenerator, Callable
from copy import deepcopy
from typing import Any, cast

from hypothesis import example, given
from hypothesis import strategies as st

from bluegreen.backends.kubernetes.cache.entry import is_newer
from bluegreen.backends.kubernetes.cache.informer import Informer, Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Gone
from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET, ROLLOUT_LABEL, Kind, Object
from bluegreen.errors import BackendError
from bluegreen.testing.virtual_time import run

WAKING_S = 30


class History:
    """As much of an API server as a cache needs: objects with a label, what became of them, and watches that break."""

    def __init__(self) -> None:
        self.version = 0
        self.there: dict[str, dict[str, Any]] = {}
        self.events: list[tuple[int, str, dict[str, Any], set[str]]] = []
        """Which version, what, the object, and the labels that it had before or after."""
        self.lists = 0
        """How often everything was listed."""
        self.oldest = 0
        """Watches may begin from here on."""
        self.broken: type[Exception] | None = None
        """How the watches that are open end now."""
        self.news = asyncio.Event()

    def change(self, name: str, label: str | None) -> None:
        """Writes the object; without a label it is deleted, if it is there."""
        before = self.there.pop(name, None)
        if label is None and before is None:
            return
        self.version += 1
        one = (
            {"metadata": {"name": name, "namespace": "default", "labels": {ROLLOUT_LABEL: label}}}
            if label
            else deepcopy(cast("Any", before))
        )
        one["metadata"]["resourceVersion"] = str(self.version)
        if label:
            self.there[name] = one
        labels = {labels_of(one)} | ({labels_of(before)} if before else set())
        self.events.append((self.version, "MODIFIED" if label else "DELETED", one, labels))
        self.wake()

    def labelled(self, label: str) -> set[str]:
        """The versions of all that have it now."""
        return {one["metadata"]["resourceVersion"] for one in self.there.values() if labels_of(one) == label}

    def wake(self) -> None:
        """Tells the watches that there is something new."""
        self.news.set()
        self.news = asyncio.Event()

    def cut(self, how: type[Exception]) -> None:
        """Breaks the watches: by an error, or (Gone) so that what happened so far is not told to the next ones."""
        self.broken = how
        if how is Gone:
            self.oldest = self.version
        self.wake()

    async def list(
        self, _kind: Kind, _namespace: str, *, labels: str, fields: str, keep: Callable[[Object], Any]
    ) -> tuple[list[Any], str]:
        """All that is there."""
        assert not labels, "a cache wants all"
        await asyncio.sleep(0.01)
        self.lists += 1
        return [keep(deepcopy(one)) for one in self.there.values()], str(self.version)

    async def watch(
        self, _kind: Kind, _namespace: str, version: str, *, labels: str, fields: str
    ) -> AsyncGenerator[tuple[str, Object]]:
        """What happens after a version."""
        assert not labels, "a cache wants all"
        if int(version) < self.oldest:
            raise Gone("too old")
        at, self.broken = int(version), None
        while not (how := self.ends()):
            for number, what, one, _ in self.events[:]:
                if number > at:
                    at = number
                    yield what, deepcopy(one)
            if at == self.version and not self.ends():
                await self.news.wait()
        if how is not StopAsyncIteration:
            raise how("cut")

    def ends(self) -> type[Exception] | None:
        """Whether the watches end, and how."""
        return self.broken


def labels_of(one: Object) -> str:
    """Its one label."""
    return str(one["metadata"]["labels"][ROLLOUT_LABEL])


NAMES, LABELS, PAUSES_S = st.sampled_from("xy"), st.sampled_from("ab"), st.sampled_from([0, 0.05, 3])
STEPS = st.one_of(
    st.tuples(st.just("change"), NAMES, st.none() | LABELS),
    st.tuples(st.just("look"), LABELS, PAUSES_S),
    st.tuples(st.just("cut"), st.sampled_from([BackendError, Gone, StopAsyncIteration])),
)


@example([(("change", "x", "a"), 0), (("look", "a", 0), 0), (("change", "x", None), 0)], 0)
@example([(("change", "x", "a"), 0), (("look", "a", 3), 0), (("change", "x", None), 0)], 1)
@given(st.lists(st.tuples(STEPS, PAUSES_S), max_size=20), st.sampled_from([0, 1]))
def test_no_change_after_a_look_is_missed_and_none_before_it_wakes(
    steps: list[tuple[tuple[Any, ...], float]], first_s: float
) -> None:
    """Who waits begins some time after the look. Where the watch broke they may also be woken in vain; and where all
    was listed anew between the look and the wait, what went meanwhile is left to the engine's clock."""

    async def wait(history: History, sets: Informer, version: int, lists: int, label: str, after_s: float) -> None:
        await asyncio.sleep(after_s)
        if history.lists == lists:
            await sets.newer(str(version), "default", labels=f"{ROLLOUT_LABEL}={label}")

    async def live() -> None:
        history = History()
        looks: list[tuple[int, str, set[str], asyncio.Task[None]]] = []
        async with Informers(cast("Api", history)) as caches:
            sets = caches.of(REPLICA_SET, "default")
            await asyncio.sleep(first_s)
            for (what, *how), pause_s in steps:
                match what:
                    case "change":
                        history.change(*how)
                    case "cut":
                        history.cut(*how)
                    case _:
                        label, after_s = how
                        waiting = asyncio.create_task(
                            wait(history, sets, history.version, history.lists, label, after_s)
                        )
                        looks.append((history.version, label, history.labelled(label), waiting))
                await asyncio.sleep(pause_s)
            await asyncio.sleep(WAKING_S)
            calm = first_s and all(what != "cut" for (what, *_), _ in steps)
            for version, label, saw, waiting in looks:
                assert waiting.done() or saw == history.labelled(label)
                touched = any(number > version and label in labels for number, _, _, labels in history.events)
                assert touched or not waiting.done() or not calm
                waiting.cancel()
            await asyncio.gather(*(waiting for *_, waiting in looks), return_exceptions=True)

    run(live())


def test_versions_are_numbers_where_they_can_be() -> None:
    assert is_newer("10", "9")
    assert is_newer("1", "")
    assert not is_newer("9", "10")
    assert not is_newer("9", "9")
    assert is_newer("b", "a")
    assert is_newer("a", "b")
    assert not is_newer("a", "a")
