"""Finds and loads plugins, which are adapters installed as entry points."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterable
from functools import lru_cache
from typing import TYPE_CHECKING, Any

from bluegreen.core.gates import Gate
from bluegreen.core.spec import GateSpec, RolloutPolicy
from bluegreen.errors import BluegreenError, Problem, SpecError

if TYPE_CHECKING:
    from importlib.metadata import EntryPoint

METRICS = "bluegreen.metrics"
"""The entry point group of metric providers. An entry point's name is the key under `provider` in a manifest."""
ROUTERS = "bluegreen.routers"
"""The entry point group of routers. An entry point's name is the key of a router in a manifest."""
GATES = "bluegreen.gates"
"""The entry point group of gates. An entry point's name is the key of a gate in a manifest."""


class NoSuchPlugin(BluegreenError, LookupError):
    """No plugin with this name is installed, or it could not be imported. The message lists the installed ones."""


def installed(group: str) -> tuple[str, ...]:
    """Return the sorted names of the plugins installed in an entry point group."""
    return tuple(sorted({entry_point.name for entry_point in entry_points(group=group)}))


def find(group: str, name: str) -> Any:
    """Load and return the plugin with this name. Raises `NoSuchPlugin` if it is missing or cannot be imported."""
    for entry_point in entry_points(group=group):
        if entry_point.name != name:
            continue
        try:
            return entry_point.load()
        except Exception as error:
            raise NoSuchPlugin(f"plugin {name} is installed but cannot be imported: {error}") from error
    raise NoSuchPlugin(f"no plugin named {name}; installed plugins: {', '.join(installed(group)) or 'none'}")


def entry_points(*, group: str) -> Iterable[EntryPoint]:
    """Return all entry points of a group."""
    return _scan(group, tuple((folder, _modified_ns(folder)) for folder in sys.path))


def _modified_ns(folder: str) -> int:
    try:
        return os.stat(folder or ".").st_mtime_ns
    except OSError:
        return 0


@lru_cache(maxsize=8)
def _scan(group: str, _folders: tuple[tuple[str, int], ...]) -> Iterable[EntryPoint]:
    """Read the entry points of all installed packages. `_folders` renews the result when a package is installed."""
    from importlib import metadata  # slow to import, and few commands need it

    return metadata.entry_points(group=group)


def make_gate(spec: GateSpec) -> Gate:
    """Create the gate plugin that `spec`, an entry in a RolloutPolicy, describes.

    Raises `SpecError` if that fails. The field paths in the error are relative to the gate's options.
    """
    if spec.kind not in installed(GATES):
        known = ", ".join(installed(GATES)) or "none"
        raise SpecError([Problem((), f"no gate plugin named {spec.kind}", f"installed gate plugins: {known}")])
    try:
        gate: Gate = find(GATES, spec.kind)(spec.name, spec.options)
    except NoSuchPlugin as error:
        raise SpecError([Problem((), str(error), "install the plugin's dependencies")]) from error
    except KeyError as error:
        message = f"the option {error.args[0]!r} is missing"
        raise SpecError([Problem((), message, "add the missing option to this gate")]) from error
    except (TypeError, ValueError) as error:
        remedy = f"correct this gate's options, which the {spec.kind} plugin rejected"
        raise SpecError([Problem((), str(error), remedy)]) from error
    if gate.name != spec.name:
        message = f"the {spec.kind} plugin returned a gate named {gate.name!r}, but the declared name is {spec.name!r}"
        raise SpecError([Problem((), message, "report this to the plugin's authors")])
    return gate


def gates_of_policy(policy: RolloutPolicy) -> tuple[Gate, ...]:
    """Create the gates that a RolloutPolicy declares, in order. Raises `SpecError` if a gate is unknown or invalid."""
    return tuple(make_gate(spec) for spec in policy.declared_gates)
