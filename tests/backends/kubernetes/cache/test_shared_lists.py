"""Many who ask at once share a list, and each gets what a list of their own would have given."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from bluegreen.backends.kubernetes.cache.shared_lists import GATHER_S, VALUES_MAX, SharedLists
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.flow_control import urgent
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, REPLICA_SET
from bluegreen.backends.kubernetes.client.request_info import ApiRequest
from bluegreen.errors import BackendError
from bluegreen.testing import virtual_time
from tests.controller.simulated.api import SimulatedApi
from tests.controller.simulated.server import Server

TAKES_S = 0.1


class Slow(SimulatedApi):
    """Each answer is `TAKES_S` on its way. A list for `hangs` has none, one for `wrong` is refused."""

    def __init__(self) -> None:
        super().__init__(server := Server())
        self.server, self.lists, self.selectors = server, SharedLists(), list[str]()

    def make(self, name: str, owner: str, namespace: str = "shop") -> None:
        """An object with the label `owner`."""
        self.server.create(REPLICA_SET, namespace, {"metadata": {"name": name, "labels": {"owner": owner}}})

    def ask(self, owner: str, namespace: str = "shop") -> asyncio.Task[list[str]]:
        """Asks for the names of an owner's objects."""

        async def names() -> list[str]:
            found, _ = await self.lists.labelled(self, REPLICA_SET, namespace, "owner", owner)
            return [one["metadata"]["name"] for one in found]

        return asyncio.create_task(names())

    async def _call(self, ask: ApiRequest, read: Any) -> Any:
        self.selectors.append(selector := ask.query["labelSelector"])
        if "wrong" in selector:
            raise BackendError("no such value")
        found = await super()._call(ask, read)
        await asyncio.sleep(1000 if "hangs" in selector else TAKES_S)
        return found


def scene(test: Callable[[Slow], Awaitable[None]]) -> Callable[[], None]:
    """Makes a test of it, in virtual time, that leaves no task behind."""

    async def run() -> None:
        before = asyncio.all_tasks()
        await test(api := Slow())
        await api.lists.close()
        assert asyncio.all_tasks() == before

    return lambda: virtual_time.run(run())


@scene
async def test_each_gets_its_own_from_few_lists(api: Slow) -> None:
    owners = [f"o{number}" for number in range(2 * VALUES_MAX + 1)]
    for owner in owners:
        api.make(f"of-{owner}", owner)
    api.make("elsewhere", "o7", "other")
    found = await asyncio.gather(*map(api.ask, [*owners, "o7", "nobody"]), api.ask("o7", "other"))
    assert found == [*([f"of-{owner}"] for owner in owners), ["of-o7"], [], ["elsewhere"]]
    assert sorted(one.count(",") + 1 for one in api.selectors) == [1, 1, 2, VALUES_MAX, VALUES_MAX]


@scene
async def test_no_answer_is_older_than_its_question(api: Slow) -> None:
    first = api.ask("a")
    await asyncio.sleep(TAKES_S / 2)
    api.make("new", "a")
    assert await asyncio.gather(first, api.ask("a")) == [[], ["new"]]


@scene
async def test_nobody_gets_the_error_of_another(api: Slow) -> None:
    api.make("mine", "b")
    _, wrong, mine = api.ask("a"), api.ask("wrong"), api.ask("b")
    assert await mine == ["mine"]
    with pytest.raises(BackendError, match="no such value"):
        await wrong


@scene
async def test_a_list_that_hangs_holds_others_up_for_a_moment_and_an_abort_not_at_all(api: Slow) -> None:
    hangs, usual = api.ask("hangs"), api.ask("a")
    with urgent():
        abort = api.ask("b")
    await asyncio.sleep(TAKES_S + 0.01)
    assert (abort.done(), usual.done()) == (True, False)
    await asyncio.sleep(GATHER_S)
    assert usual.done()
    hangs.cancel()
    await asyncio.wait([hangs])


@scene
async def test_who_stops_waiting_takes_nobody_along(api: Slow) -> None:
    api.make("mine", "c")
    first, second, last = api.ask("a"), api.ask("b"), api.ask("c")
    for one in (first, second):
        await asyncio.sleep(TAKES_S / 4)
        one.cancel()
    assert await last == ["mine"]
    assert api.selectors == ["owner=a", "owner in (b,c)"]


@pytest.mark.real
@pytest.mark.cluster
async def test_a_real_server_takes_the_longest_shared_selector(
    api: Api, namespace: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    owners = [f"{number:063}" for number in range(1 + VALUES_MAX)]
    for owner in (*owners, "another"):
        await api.create(CONFIG_MAP, namespace, {"metadata": {"name": owner, "labels": {"owner": owner}}})
    lists, selectors, listed = SharedLists(), list[str](), api.list

    async def noted(*where: Any, labels: str) -> Any:
        selectors.append(labels)
        return await listed(*where, labels=labels)

    monkeypatch.setattr(api, "list", noted)
    answers = await asyncio.gather(*(lists.labelled(api, CONFIG_MAP, namespace, "owner", one) for one in owners))
    await lists.close()
    assert [[one["metadata"]["name"] for one in found] for found, _ in answers] == [[one] for one in owners]
    assert len(selectors) == 2
