"""Plugins: adapters that are installed as entry points."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from inspect import getattr_static, isfunction
from types import MethodType
from typing import TYPE_CHECKING, Any

from bluegreen.core.gates import Gate
from bluegreen.core.spec import GateSpec, RolloutPolicy, SecretKeyRef
from bluegreen.errors import BluegreenError, Problem, SpecError

if TYPE_CHECKING:
    from importlib.metadata import EntryPoint

METRICS = "bluegreen.metrics"
"""The entry points of metric providers; their names are the words under `provider` in a manifest."""
ROUTERS = "bluegreen.routers"
"""The entry points of traffic layers; their names are the keys of a router in a manifest."""


GATES = "bluegreen.gates"
"""The entry points of gates; their names are the keys of a gate in a manifest."""


class NoSuchPlugin(BluegreenError, LookupError):
    """Nothing of this name is installed, or it could not be imported; the message says what there is."""


def installed(group: str) -> tuple[str, ...]:
    """The names that are installed, sorted."""
    return tuple(sorted({one.name for one in entry_points(group=group)}))


def check_of(plugin: Any) -> Callable[[Mapping[str, Any]], Iterable[Any]] | None:
    """A metric provider's check of a query, if it has one. It is asked of the class alone, before there is a provider.

    A static or class method is meant for that; one that takes `self` is given an instance that was never initialized.
    """
    method = getattr_static(plugin, "check", None)
    if isinstance(plugin, type) and isfunction(method):
        return MethodType(method, object.__new__(plugin))
    return getattr(plugin, "check", None)


def secret_refs_of(plugin: Any, query: Mapping[str, Any]) -> Mapping[SecretKeyRef, bool]:
    """The keys of Secrets that a metric provider reads for a query which does not name them as `secretKeyRef`, and
    whether each has to be there."""
    refs = getattr(plugin, "secret_refs", None)
    return refs(query) if refs else {}


def find(group: str, name: str) -> Any:
    """What is installed under this name. Raises `NoSuchPlugin`."""
    for one in entry_points(group=group):
        if one.name != name:
            continue
        try:
            return one.load()
        except Exception as error:
            raise NoSuchPlugin(f"{name} is installed, and cannot be imported: {error}") from error
    raise NoSuchPlugin(f"there is no {name}; there are: {', '.join(installed(group)) or 'none'}")


def entry_points(*, group: str) -> Iterable[EntryPoint]:
    """All of a group."""
    from importlib import metadata  # it takes long to import, and few commands need it

    return metadata.entry_points(group=group)


def make_gate(spec: GateSpec) -> Gate:
    """The gate that a policy names. Raises `SpecError`; its problems' paths begin inside the gate's options."""
    if spec.kind not in installed(GATES):
        known = ", ".join(installed(GATES)) or "none"
        raise SpecError([Problem((), f"no gate is called {spec.kind}", f"installed are: {known}")])
    try:
        gate: Gate = find(GATES, spec.kind)(spec.name, spec.options)
    except NoSuchPlugin as error:
        raise SpecError([Problem((), str(error), "install what it needs")]) from error
    except KeyError as error:
        raise SpecError([Problem((), f"{error.args[0]!r} is missing", "see what this gate takes")]) from error
    except (TypeError, ValueError) as error:
        raise SpecError([Problem((), str(error), "see what this gate takes")]) from error
    if gate.name != spec.name:
        raise SpecError([Problem((), f"it calls itself {gate.name!r}, not {spec.name!r}", "tell those who made it")])
    return gate


def gates_of_policy(policy: RolloutPolicy) -> tuple[Gate, ...]:
    """The gates that a policy names, in its order. Raises as `make_gate` does."""
    return tuple(make_gate(one) for one in policy.declared_gates)
