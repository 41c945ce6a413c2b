"""The optional abilities of adapters: what an adapter may offer beyond its port, and what happens if it does not.

    if has_ability(router, Closable):
        await router.close()

These Protocols are not public, and nothing inherits from them. Adapters outside this package rely on the names of the
members that the manual describes.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from datetime import datetime
from functools import cache
from inspect import getattr_static, isfunction
from types import MethodType
from typing import Protocol, TypeGuard

from bluegreen.core.snapshot import RouterState
from bluegreen.core.spec import JSON, Rollout, SecretKeyRef
from bluegreen.errors import Problem
from bluegreen.ports import Watched


def has_ability[A](adapter: object, ability: Callable[..., A]) -> TypeGuard[A]:
    """Return True if the adapter has every member of the Protocol `ability`. None, False or zero counts as missing.

    Do not use `isinstance` for this. It does not see the members that a wrapper forwards with `__getattr__`.
    `ability` is not annotated as `type[A]`, because mypy rejects a Protocol there.
    """
    return all(getattr(adapter, name, None) for name in _members(ability))


@cache
def _members(ability: object) -> tuple[str, ...]:
    """Return the names of a Protocol's own methods and properties. Declare an attribute as a property."""
    declared = (name for name, member in vars(ability).items() if isfunction(member) or isinstance(member, property))
    return tuple(name for name in declared if not name.startswith("__"))


# Any adapter.


def is_watched(adapter: object) -> TypeGuard[Watched]:
    """Return True if the adapter reports its changes. An adapter whose `changed` is only a flag is polled."""
    return has_ability(adapter, Watched) and callable(adapter.changed)


class SlowAdapter(Protocol):
    """An adapter whose requests have their own timeouts, and whose calls may take up to `call_timeout_s` seconds.

    All others get a short timeout, which keeps one hanging router from delaying a rollback on the rest.
    """

    @property
    def call_timeout_s(self) -> float: ...


class Closable(Protocol):
    """A router or a metric provider that holds resources."""

    async def close(self) -> None:
        """Release the resources. The code that created the adapter calls this."""


# Routers.


class RarelyPolledRouter(Protocol):
    """A router whose whole backend reports changes so reliably that polling every `resync_s` seconds is enough.

    This applies to an engine that has no timer pending, and only if all of its routers have the ability.
    """

    @property
    def resync_s(self) -> float: ...


class ProbingRouter(Protocol):
    """A router whose `observe` sends requests to the replicas."""

    async def _observe_without_probes(self) -> RouterState:
        """Observe a rollout that is scaled to zero, whose route no probe could ever confirm."""


# Workloads.


class RevisionDeclarer(Protocol):
    """Fixes the settings of a revision before its rollout is stored.

    `previous` is the stored rollout. `applied` is False if `rollout` is a modification of it.
    """

    async def declare(self, rollout: Rollout, previous: Rollout | None, *, applied: bool) -> Rollout:
        """Fix how the rollout's revision runs, and return the rollout to store. Its pod template may differ."""

    async def identify(self, rollout: Rollout, previous: Rollout | None, *, applied: bool) -> Rollout:
        """Return what `declare` would return, without fixing anything."""


class DeclaringWorkloads(Protocol):
    """Workloads whose revisions depend on more than their pod template. For others, a rollout is stored as given."""

    @property
    def declarer(self) -> RevisionDeclarer: ...


class SelectableWorkloads(Protocol):
    """Workloads that know the arguments with which a command finds their rollout. The default is its name."""

    @property
    def _cli_selector(self) -> tuple[str, ...]: ...


# Records.


class SupervisedRecords(Protocol):
    """A record store that knows about other processes. With any other store, an engine knows only about itself."""

    async def find_supervisor(self) -> int | str | None:
        """Return the process that reconciles the rollout, or None if there is none."""


# Secrets.


class WholeSecrets(Protocol):
    """A source that can read a Secret as `envFrom` does. With any other source, those values are not masked."""

    async def _read_all(self, name: str) -> Mapping[str, str]:
        """Return all values of a Secret by key."""


class CopiedSecrets(Protocol):
    """A source that keeps the values with which each revision runs. They may have been rotated since."""

    def _copied_values(self) -> set[str]:
        """Return the values in all copies."""


# Metric providers. Manifests are checked before any provider exists, so these are also looked up on a provider's class.


class CheckingProvider(Protocol):
    """A provider that validates its queries. Use `check_of` to call it."""

    def check(self, query: Mapping[str, JSON]) -> Iterable[Problem]:
        """Return the query's problems."""


class SlowProvider(Protocol):
    """A provider whose measurements take time by design. A metric's default timeout is raised to fit."""

    def takes_s(self, query: Mapping[str, JSON]) -> float:
        """Return the seconds that one measurement takes."""


class ListProvider(Protocol):
    """A provider that knows the type of its result, so that a condition such as `result > 1` can be rejected early."""

    def gives_list(self, query: Mapping[str, JSON]) -> bool:
        """Return True if the result is certain to be a list."""


class SecretReadingProvider(Protocol):
    """A provider that reads secrets that the query does not name, such as a default API token. Others may not."""

    def secret_refs(self, query: Mapping[str, JSON]) -> Mapping[SecretKeyRef, bool]:
        """Return those Secret keys. Each maps to True if it is required, and to False if it is optional."""


class DefaultSuccessCondition(Protocol):
    """A provider with a success condition for the metrics that set none."""

    @property
    def SUCCESS_CONDITION(self) -> str: ...  # noqa: N802


class DefaultFailureCondition(Protocol):
    """A provider with a failure condition for the metrics that set none."""

    @property
    def FAILURE_CONDITION(self) -> str: ...  # noqa: N802


def check_of(plugin: object) -> Callable[[Mapping[str, JSON]], Iterable[Problem]] | None:
    """Return the `check` method of a provider or of its class, or None if it has none.

    `check` should be a static or class method. If a class has it as an instance method, it is called on an instance
    whose `__init__` has not run.
    """
    method = getattr_static(plugin, "check", None)
    if isinstance(plugin, type) and isfunction(method):
        return MethodType(method, object.__new__(plugin))
    return plugin.check if has_ability(plugin, CheckingProvider) else None


def secret_refs_of(plugin: object, query: Mapping[str, JSON]) -> Mapping[SecretKeyRef, bool]:
    """Return the `secret_refs` of a provider or of its class. A provider without that method has none."""
    return plugin.secret_refs(query) if has_ability(plugin, SecretReadingProvider) else {}


# Event loops.


class SimulatedLoop(Protocol):
    """An event loop that runs in virtual time. On any other loop, the time is the system's."""

    def wall_time(self) -> datetime:
        """Return the simulated date and time."""
