"""Records a trace from the events of engines, and answers questions about it."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Mapping
from datetime import datetime, timedelta

from bluegreen import deprecated_names
from bluegreen.backends.memory import World
from bluegreen.core.record import Phase
from bluegreen.core.spec import RevisionId
from bluegreen.engine.events import Acted, Decided, Observer, SnapshotTaken
from bluegreen.testing.trace import queries
from bluegreen.testing.trace.events import Landed, Moment, TraceEvent, TrueLayer, TrueRevision, Truth, Turn
from bluegreen.testing.trace.queries import Promotion
from bluegreen.testing.trace.timeline import format_clock, format_moment, timeline_lines


@deprecated_names.members(dark="downtime", calm="end_faults")
class Trace:
    """A list of moments, fed by observers of any number of engines that share one world in memory.

        trace = Trace(world)
        engine = Engine(rollout, backend, observers=[trace.observer("A")])

    What changes between two moments and is no engine's accepted action was somebody else's doing.
    """

    def __init__(self, world: World, *, begins_at: datetime | None = None) -> None:
        self.begins_at = begins_at
        """What clocks showed when the world began; the time line has their times then."""
        self.moments: list[Moment] = []
        self.calm_at_s: float | None = None
        """When the faults stopped, in the world's seconds; None while they have not."""
        self.runaway: int | None = None
        """The moment at which an engine was stopped because it looped without resting."""
        self.released = 0
        """The moment at which the first release began: the very first one unless `begin` was called."""
        self.names: Mapping[RevisionId, str] = {}
        """What people call the revisions."""
        self.turned_bad: Mapping[RevisionId, float] = {}
        """When a simulated build turned bad, in the world's seconds."""
        self.listeners: list[Callable[[Moment], None]] = []
        """Called with each moment; they have to be quick, and to change nothing."""
        self._world = world
        self._truth: tuple[tuple[object, ...], Truth] | None = None
        self._looked: tuple[float, int] | None = None
        """When the world was last read, and how often it had changed by then."""

    def __str__(self) -> str:
        """The time line, below an empty line, so that it stands by itself behind `AssertionError:`."""
        lines = (
            timeline_lines(self.since_release, self.names, self.begins_at) if self.moments else ("nothing happened",)
        )
        return "\n" + "\n".join(lines)

    def __repr__(self) -> str:
        if not self.moments:
            return "<Trace: nothing happened>"
        length = format_clock(self.moments[-1].at_s - self.moments[self.released].at_s)
        return f"<Trace: {len(self.moments)} moments in {length}, {type(self.phase).__name__} in the end>"

    @property
    def since_release(self) -> list[Moment]:
        """The moments from the first release on."""
        return self.moments[self.released :]

    def observer(self, who: str) -> Observer:
        """What the engine of this name takes as an observer."""
        return lambda event: self._add(who, event)

    def note(self, what: str, who: str = "somebody") -> None:
        """Writes down what somebody else did, a crash or an edit, for whoever reads the trace."""
        self._add(who, what)

    def begin(self, names: Mapping[RevisionId, str]) -> None:
        """The first release begins now; these are the names of the revisions that will be met."""
        self.names = names
        self._add("the release", "begins")
        self.released = self.moments[-1].number

    def end_faults(self) -> None:
        """From here on nothing goes wrong any more: now the rollout has to finish, in the time the trace goes on."""
        self._add("the faults", "stop")
        self.calm_at_s = self.moments[-1].at_s

    def turns(self) -> list[Turn]:
        """Every decision, with its look, in the order in which they were made."""
        looks: dict[str, SnapshotTaken] = {}
        found: list[Turn] = []
        for moment in self.moments:
            if isinstance(moment.event, SnapshotTaken):
                looks[moment.who] = moment.event
            elif isinstance(moment.event, Decided):
                look = looks[moment.who]
                decision = moment.event.decision
                found.append(Turn(moment.number, moment.at_s, moment.who, look, decision))
        return found

    def landed(self) -> list[Landed]:
        """Every action that the world accepted, in the order in which it did."""
        found: list[Landed] = []
        turns: dict[str, list[Turn]] = {}
        for turn in self.turns():
            turns.setdefault(turn.who, []).append(turn)
        for before, moment in zip(self.moments, self.moments[1:], strict=False):
            if not isinstance(moment.event, Acted):
                continue
            action = moment.event.action
            mine = turns[moment.who]
            began = bisect_left(mine, moment.number, key=lambda one: one.number)
            turn = next(one for one in reversed(mine[:began]) if action in one.decision.actions)
            found.append(Landed(moment.number, moment.at_s, turn, action, before.truth, moment.truth))
        return found

    # For rules about a policy. All times are those of the world, whatever the clocks of engines show.

    def live(self, revision: RevisionId | None) -> timedelta:
        """How long the revision had live traffic, on any layer, all in all; nothing for None.

        It may be called as people call it (`v2`). Raises `ValueError` for one that nobody ever met.
        """
        named = {name: one for one, name in self.names.items()}
        one = named.get(str(revision), revision)
        met = {id for moment in self.moments for id in moment.truth.revisions} if one not in self.names else ()
        if one is not None and one not in self.names and one not in met:
            raise ValueError(f"no revision {revision} was met; there were: {', '.join(named or sorted(met))}")
        return queries.live(self.since_release, one)

    @property
    def bad_live(self) -> timedelta:
        """How long builds had live traffic after they had turned bad, all in all."""
        found = (queries.live(self.since_release, one, since_s=since_s) for one, since_s in self.turned_bad.items())
        return sum(found, timedelta())

    @property
    def promotions(self) -> list[Promotion]:
        """Each time that live traffic was moved forward on all layers, and the release completed."""
        return queries.promotions(self.since_release)

    @property
    def phase(self) -> Phase | None:
        """The phase in the end; None when nothing was ever saved."""
        record = self.moments[-1].truth.record if self.moments else None
        return record.phase if record else None

    @property
    def phases(self) -> list[tuple[timedelta, Phase]]:
        """Every phase, from when on it held, counted from the first release; one that only says more is left out."""
        return queries.phases(self.since_release)

    @property
    def rollback_time(self) -> timedelta | None:
        """The longest time from giving an attempt up until every layer was back on the stable revision, among those
        attempts that had traffic; None when there was none. One that has not ended counts until the end."""
        return queries.rollback_time(self.moments)

    @property
    def downtime(self) -> timedelta:
        """How long some layer that had been serving had nothing available behind it, all in all."""
        return queries.downtime(self.since_release)

    @property
    def weakest(self) -> int:
        """The fewest replicas that were available behind a layer, since each began to serve."""
        return queries.weakest(self.since_release)

    def around(self, number: int, before: int = 30, after: int = 3) -> str:
        """The moments that led to one of them and followed it, a line each; what only repeats itself is left out."""
        lines: list[tuple[int, str]] = []
        for moment in self.moments[: number + after]:
            line = format_moment(moment)
            what = line.split(" s  ", 1)[1]
            if moment.number == number or what not in {other.split(" s  ", 1)[1] for _, other in lines[-9:]}:
                lines.append((moment.number, line))
        last = next(index for index, (at, _) in enumerate(lines) if at == number)
        near = lines[max(last - before, 0) : last + after]
        return "\n".join(("> " if at == number else "  ") + line for at, line in near)

    def _add(self, who: str, event: TraceEvent) -> None:
        moment = Moment(len(self.moments), self._world.time(), who, event, self._look())
        self.moments.append(moment)
        for listener in self.listeners:
            listener(moment)

    def _look(self) -> Truth:
        world = self._world
        looked = world.time(), world.changes.total()
        if self._truth is not None and looked == self._looked:
            return self._truth[1]
        self._looked = looked
        layers = [(name, one.active, one.version) for name, one in world.layers.items()]
        revisions = [
            (name, one.wanted, len(world.available(name)), one.version) for name, one in world.revisions.items()
        ]
        key = (layers, revisions, world.stored.version)
        if self._truth is None or self._truth[0] != key:
            shown = {name: TrueLayer(active, version) for name, active, version in layers}
            run = {name: TrueRevision(wanted, there, version) for name, wanted, there, version in revisions}
            self._truth = key, Truth(shown, run, world.stored.record)
        return self._truth[1]
