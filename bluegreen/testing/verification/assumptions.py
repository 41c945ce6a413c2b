"""The facts that `bluegreen verify` must assume because a manifest does not state them, with their defaults.

Examples are the startup time of a replica, a human's reaction time, and the length of an outage.
"""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterable, Mapping
from datetime import UTC, datetime
from typing import Any, Final

from attrs import evolve, field, fields, frozen

from bluegreen.core.spec import JSON
from bluegreen.core.units import UnitError, duration_s
from bluegreen.testing.simulator.engine_process import START
from bluegreen.testing.simulator.simulation import LONGEST_S
from bluegreen.testing.verification.phrases import span

NEVER: Final = "never"


def _plain_values(values: Mapping[str, JSON]) -> Mapping[str, JSON]:
    """Return a copy of the good or bad values. Raises `ValueError` for one that a provider could not return."""
    copied = dict[str, JSON]()
    for key, value in values.items():
        try:
            copied[key] = json.loads(json.dumps(value, allow_nan=False))
        except TypeError, ValueError, RecursionError:
            copied[key] = None
        if copied[key] in (None, {}):
            raise ValueError(f"the value for {key} must be a finite number, a string, a boolean, a list or a map")
    return copied


def parse_values(option: str, texts: Iterable[str]) -> dict[str, JSON]:
    """Parse the `METRIC=VALUE` arguments of --good or --bad. A value that is not JSON is a string."""
    values = dict[str, JSON]()
    for text in texts:
        key, _, value = text.partition("=")
        if not key or not value:
            raise ValueError(f"{option} {text}: write METRIC=VALUE or METRIC.FIELD=VALUE, as in {option} errors=0.05")
        if key in values:
            raise ValueError(f"{option} {text}: {key} already has a value; give only one")
        try:
            values[key] = json.loads(value)
        except ValueError, RecursionError:
            values[key] = _number_or_text(value)
    return values


def _number_or_text(value: str) -> float | str:
    try:
        return float(value)  # such as .05, which is not JSON
    except ValueError:
        return value


@frozen
class Assumptions:
    """The timings and limits that `bluegreen verify` assumes, such as a replica's startup time.

    Durations are in seconds. If `promote_s` is None, no operator ever promotes a release manually. If `capacity` or
    `tolerate_s` is None, the value is unknown.

    `told` holds the names of the assumptions that the user set explicitly, even if to the default value. `fitted` holds
    the names of defaults that were shortened, because every release would otherwise have hit one of the rollout's
    timeouts.

    `good` and `bad` hold what metrics measure for a good and for a bad revision, in their own units. A key is `METRIC`
    or `METRIC.FIELD`, as in `bad={"errors": 0.08, "load.p99": 900}`. Other metrics get values that are derived from
    their conditions.
    """

    ready_s: float = field(default=30.0, metadata={"help": "time until a new replica is available"})
    detect_s: float = field(
        default=30.0, metadata={"help": "time from going live until a bad revision's problems show in metrics"}
    )
    promote_s: float | None = field(
        default=300.0, metadata={"help": "time until an operator promotes a waiting release (or: never)"}
    )
    react_s: float = field(
        default=300.0, metadata={"help": "time from the first bad metrics until an operator aborts, if no gate does"}
    )
    measure_s: float = field(
        default=1.0, metadata={"help": "time for one measurement (a load test takes its own duration)"}
    )
    converge_s: float = field(default=1.0, metadata={"help": "time until a router change has propagated"})
    restart_s: float = field(default=30.0, metadata={"help": "time until a crashed engine is running again"})
    away_s: float = field(default=60.0, metadata={"help": "time for which a failing component is unreachable"})
    patience_s: float = field(default=3600.0, metadata={"help": "time after which a blocked release counts as stuck"})
    capacity: float | None = field(
        default=None, metadata={"help": "requests per second that one replica can handle (default: unknown)"}
    )
    begins: datetime = field(
        default=START, metadata={"help": "date and time at which a release starts, for time-based gates (UTC)"}
    )
    tolerate_s: float | None = field(
        default=None, metadata={"help": "longest acceptable time for a bad revision to be live (default: unknown)"}
    )
    told: frozenset[str] = field(default=frozenset(), eq=False, repr=False, kw_only=True)
    fitted: frozenset[str] = field(default=frozenset(), eq=False, repr=False, kw_only=True)
    good: Mapping[str, JSON] = field(factory=dict[str, JSON], converter=_plain_values, hash=False, kw_only=True)
    bad: Mapping[str, JSON] = field(factory=dict[str, JSON], converter=_plain_values, hash=False, kw_only=True)

    @staticmethod
    def of(*texts: str, good: Mapping[str, JSON] | None = None, bad: Mapping[str, JSON] | None = None) -> Assumptions:
        """Return the default assumptions, overridden by strings such as `ready=60s,detect=2m`.

        `good` and `bad` are the values of metrics for a good and for a bad revision, as in `bad={"errors": 0.08}`.

        Raises `ValueError` if a name or a value is invalid.
        """
        assumptions = Assumptions(good=good or {}, bad=bad or {})
        for name, value in _parse_pairs(texts):
            changed: dict[str, Any] = {
                _attribute_name(name): _parse_value(name, value),
                "told": assumptions.told | {name},
            }
            assumptions = evolve(assumptions, **changed)
        return assumptions

    def guessed(self, name: str) -> bool:
        """Return True if the assumption `name` (such as `ready`, a replica's startup time) was not set by the user."""
        explicit = name in self.told or self.written(name) != Assumptions().written(name)
        return name in self.fitted or not explicit

    def within(self, limits: Mapping[str, float]) -> Assumptions:
        """Return a copy in which default durations are shortened, so that they do not exceed the rollout's timeouts.

        `limits` maps assumption names to timeouts in seconds. A duration that reaches its timeout becomes half of that
        timeout. For example, with `{"ready": 20}` the default replica startup time of 30 s becomes 10 s. Durations that
        the user set are never changed.
        """
        assumed = self
        for name, limit_s in limits.items():
            if assumed.guessed(name) and (getattr(assumed, _attribute_name(name)) or 0.0) >= limit_s:
                changed: dict[str, Any] = {_attribute_name(name): limit_s / 2, "fitted": assumed.fitted | {name}}
                assumed = evolve(assumed, **changed)
        return assumed

    def rows(self) -> list[tuple[str, str, str]]:
        """Return the name, formatted value and description of each assumption."""
        return [(name, self.written(name), description) for name, description in _DESCRIPTIONS.items()]

    def written(self, name: str) -> str:
        """Format the assumption `name` the way a user writes it in `bluegreen verify --assume`, such as `2m`.

        An optional assumption that has no value, such as `capacity`, is formatted as `unknown`.
        """
        value = getattr(self, _attribute_name(name))
        if name in _UNKNOWN and value is None:
            return "unknown"
        if name == "capacity":
            return f"{value:g}"
        if isinstance(value, datetime):
            return value.replace(tzinfo=None).isoformat().removesuffix(":00")
        return NEVER if value is None else span(value, exactly=True)

    @property
    def flags(self) -> str:
        """The options that reproduce these assumptions, each with a leading space. Empty for the defaults."""
        defaults = Assumptions()
        overrides = [
            f"{name}={self.written(name)}" for name in _DESCRIPTIONS if self.written(name) != defaults.written(name)
        ]
        values = [
            f" --{kind} {shlex.quote(f'{key}={json.dumps(value)}')}"
            for kind, given in (("good", self.good), ("bad", self.bad))
            for key, value in given.items()
        ]
        return (f" --assume {','.join(overrides)}" if overrides else "") + "".join(values)


_DESCRIPTIONS: Final = {
    attribute.name.removesuffix("_s"): str(attribute.metadata["help"])
    for attribute in fields(Assumptions)
    if "help" in attribute.metadata
}


_UNKNOWN: Final = ("capacity", "tolerate")
"""The names of the assumptions whose value may be unknown."""


def _attribute_name(name: str) -> str:
    return name if name in ("capacity", "begins") else f"{name}_s"


def _parse_pairs(texts: Iterable[str]) -> Iterable[tuple[str, str]]:
    for text in ",".join(texts).split(","):
        name, sign, value = text.strip().partition("=")
        if not text.strip():
            continue
        if name not in _DESCRIPTIONS:
            raise ValueError(f"unknown assumption {name!r}; choose from: {', '.join(_DESCRIPTIONS)}")
        if not sign or not value:
            raise ValueError(f"{name} needs a value: write {name}={_EXAMPLES.get(name, '60s')}")
        yield name, value


_EXAMPLES: Final = {"capacity": "50", "begins": "2026-12-24T23:30"}
_POSITIVE: Final = ("capacity", "patience", "away")
"""The names of the assumptions that must be greater than 0."""


def moment(text: str) -> datetime:
    """Parse an ISO 8601 date and time and return it in UTC. A value without a time zone is read as UTC.

    Raises `ValueError` if the string is malformed or the year is not between 2000 and 2999.
    """
    try:
        parsed = datetime.fromisoformat(text)
        parsed = parsed.astimezone(UTC) if parsed.tzinfo else parsed.replace(tzinfo=UTC)
    except ValueError, OverflowError:
        parsed = None
    if parsed is None or not 2000 <= parsed.year < 3000:
        raise ValueError(f"{text} is not a date and time that can be simulated; use a value like {_EXAMPLES['begins']}")
    return parsed


def _parse_value(name: str, value: str) -> float | datetime | None:
    if name == "promote" and value == NEVER:
        return None
    if name == "begins":
        return moment(value)
    try:
        number = _parse_capacity(value) if name == "capacity" else duration_s(value)
    except UnitError as error:
        raise ValueError(f"{name}: {error}; {error.remedy}") from error
    if number < 0 or (number == 0 and name in _POSITIVE):
        minimum = "must be greater than 0" if name in _POSITIVE else "must not be negative"
        raise ValueError(f"{name}: {value} is too small; the value {minimum}")
    if name != "capacity" and number > LONGEST_S:
        raise ValueError(f"{name}: {value} is too long; the maximum is {span(LONGEST_S, exactly=True)}")
    return number


def _parse_capacity(value: str) -> float:
    try:
        number = float(value)
    except ValueError:
        raise ValueError(f"capacity: {value} is not a number; give requests per second, as in capacity=50") from None
    if not number < float("inf"):
        raise ValueError(f"capacity: {value} is not a finite number; give requests per second, as in capacity=50")
    return number
