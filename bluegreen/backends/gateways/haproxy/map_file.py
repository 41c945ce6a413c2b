"""The routing map: its one entry says where each slot leads, and which backend has which revision.

HAProxy has no compare-and-swap, and its maps have something as good. A map has generations: one is in force, later
ones are filled beside it, and `commit` puts one in force, unless a newer one is. So whoever read generation 7 adds an
entry to generation 8. There may be several then, of which HAProxy heeds the first, and that one has won: everybody can
see which it is. Then anybody commits generation 8, also for a writer that died before it could. What comes late lands
behind the first entry, or in a generation that is over, and does nothing.

A `set map` of somebody else's is no part of this. It is seen, since the entry differs. But one that falls between the
look and the commit of a write of ours, a millisecond, is lost; and one that restores an entry to the letter was never
there.
"""

from __future__ import annotations

import hashlib
import re
import secrets
from collections.abc import Mapping
from typing import Final

from attrs import evolve, field, frozen

from bluegreen.backends.gateways.haproxy.runtime import RuntimeConnection
from bluegreen.core.snapshot import NOTHING, Foreign, Nothing, Shown, Slot
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, Conflict, PermanentBackendError

KEY: Final = "slots"
DEFAULT: Final = "-"
"""Stands where no backend is named: HAProxy goes to its default one, if there is one."""
_REVISION: Final = re.compile(r"[A-Za-z0-9_.-]+")


@frozen
class MapRoutes:
    """What the entry says, as `ACTIVE/PREVIEW/NONCE/REVISION=BACKEND,...`: the slots name backends.

    `nonce` is new in each entry that is ever written. What a person writes may end anywhere.
    """

    active: str = DEFAULT
    preview: str = ""
    nonce: str = ""
    pools: Mapping[RevisionId, str] = field(factory=dict[RevisionId, str])

    @staticmethod
    def read(word: str) -> MapRoutes:
        """The entry's value as routes; any text is one."""
        active, preview, nonce, pools = (*word.split("/", 3), "", "", "")[:4]
        pairs = (one.partition("=") for one in pools.split(","))
        return MapRoutes(active, preview, nonce, {RevisionId(revision): name for revision, _, name in pairs if name})

    def __str__(self) -> str:
        pools = ",".join(f"{revision}={name}" for revision, name in sorted(self.pools.items()))
        return f"{self.active}/{self.preview}/{self.nonce}/{pools}"

    def backend(self, slot: Slot) -> str:
        """The backend that the slot leads to."""
        return self.active if slot is Slot.ACTIVE else self.preview

    def shown(self, slot: Slot) -> Shown:
        """What the slot shows."""
        name = self.backend(slot)
        if not name:
            return NOTHING
        if name == DEFAULT:
            return Foreign("HAProxy's default backend")
        return next((one for one, at in self.pools.items() if at == name), Foreign(f"HAProxy's backend {name}"))

    def pointed(self, slot: Slot, revision: RevisionId | Nothing) -> MapRoutes:
        """The same with this slot elsewhere."""
        name = "" if isinstance(revision, Nothing) else self.pools[revision]
        return evolve(self, active=name) if slot is Slot.ACTIVE else evolve(self, preview=name)


@frozen
class MapEntry:
    """The entry as it was found. `version` differs for every process, generation and text."""

    routes: MapRoutes
    version: str
    generation: int


@frozen
class RoutingMap:
    """The map called `name`, as the configuration names it; all of it is this rollout's."""

    name: str

    @property
    def _id(self) -> str:
        """What commands call it: HAProxy 3 takes `file@` and `opt@` in its configuration, and lists the map without."""
        return re.sub("^(file|opt)@", "", self.name)

    async def read(self, haproxy: RuntimeConnection) -> MapEntry:
        """What is in force. A write that was begun and not finished is finished first: it may land at any time."""
        process = "".join(re.findall(r"^(?:Pid|Start_time_sec): \d+", await haproxy.run("show info"), re.MULTILINE))
        while True:
            generation, newest = await self._generations(haproxy)
            if newest > generation and await self._words(haproxy, generation + 1):
                await haproxy.run(f"commit map @{generation + 1} {self._id}")
                continue
            words = await self._words(haproxy, generation)
            if words or generation == (await self._generations(haproxy))[0]:
                break  # else it was over before it was read
        routes = MapRoutes.read(words[0]) if words else MapRoutes()
        text = f"{process} {generation} {words[:1]}"
        return MapEntry(routes, hashlib.sha256(text.encode()).hexdigest()[:20], generation)

    async def write(self, haproxy: RuntimeConnection, seen: MapEntry, routes: MapRoutes) -> None:
        """Puts other routes in force, if nobody wrote since the entry was seen on this connection; else `Conflict`."""
        if bad := next((one for one in routes.pools if not _REVISION.fullmatch(one)), None):
            raise PermanentBackendError(f"{bad!r} is no name for HAProxy", remedy="use letters, digits, - _ and .")
        word = str(evolve(routes, nonce=secrets.token_hex(8)))
        mine = seen.generation + 1
        if (await self._generations(haproxy))[1] < mine:
            await haproxy.run(f"prepare map {self._id}")
        await haproxy.change(f"add map @{mine} {self._id} {KEY} {word}")
        won = (await self._words(haproxy, mine))[:1] == [word]
        over = await haproxy.run(f"commit map @{mine} {self._id}")
        if won and over:  # somebody committed it for us, or it came too late
            won = (await self._generations(haproxy))[0] == mine
        if not won:
            raise Conflict(f"HAProxy's map {self.name} changed since it was read")

    async def _generations(self, haproxy: RuntimeConnection) -> tuple[int, int]:
        """The one in force, and the newest there is."""
        for line in (await haproxy.run("show map")).splitlines():
            found = re.search(r"curr_ver=(\d+) next_ver=(\d+)", line)
            if found and f"({self._id})" in line:
                return int(found[1]), int(found[2])
        raise PermanentBackendError(
            f"HAProxy has no map {self.name}",
            remedy=f"name it in a frontend: use_backend %[str({KEY}),map({self.name}),field(1,/)]",
        )

    async def _words(self, haproxy: RuntimeConnection, generation: int) -> list[str]:
        """The values of the entry in a generation, of which the first counts."""
        lines = [line.split(" ", 2) for line in (await haproxy.run(f"show map @{generation} {self._id}")).splitlines()]
        if any(not line[0].startswith("0x") for line in lines):
            raise BackendError(f"HAProxy cannot show its map {self.name}: {' '.join(lines[0])}")
        if others := {line[1] for line in lines} - {KEY}:
            raise PermanentBackendError(
                f"HAProxy's map {self.name} has an entry {min(others)!r}, and would lose it",
                remedy=f"give the rollout a map of its own, whose only entry is {KEY}",
            )
        return [line[2] if len(line) > 2 else "" for line in lines]
