"""Checks the `after` lists of the rollouts that are read together: cycles, names and versions."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from graphlib import CycleError, TopologicalSorter
from itertools import pairwise

from attrs import frozen

from bluegreen.core.spec import JSON, Dependency, Rollout
from bluegreen.core.spec.dependencies import VERSION_LABEL, is_at_least
from bluegreen.errors import nearest
from bluegreen.lint import Part, Surroundings
from bluegreen.manifests.schema.fields import Field

type RolloutKey = tuple[str, str]
"""A rollout's namespace and name."""


def key_of(rollout: Rollout) -> RolloutKey:
    """Return the rollout's namespace and name."""
    return rollout.namespace, rollout.name


def dependencies_of(rollout: Rollout) -> dict[RolloutKey, Dependency]:
    """Return the entries of the rollout's `after` list, in order, by the rollout that each one names."""
    return {(entry.namespace or rollout.namespace, entry.name): entry for entry in rollout.policy.after}


def find_cycle(rollouts: Iterable[Rollout]) -> list[RolloutKey]:
    """Return rollouts that each wait for the next, with the first one repeated at the end, or [] if there are none."""
    try:
        TopologicalSorter({key_of(rollout): dependencies_of(rollout) for rollout in rollouts}).prepare()
    except CycleError as error:
        return list(reversed(error.args[1]))
    return []


def cycle_text(cycle: Sequence[RolloutKey]) -> str:
    """Describe a cycle that `find_cycle` returned."""
    has_one_namespace = len({namespace for namespace, _ in cycle}) == 1
    names = (name if has_one_namespace else f"{namespace}/{name}" for namespace, name in cycle)
    return f"the rollouts wait for each other in a cycle: {' after '.join(names)}"


def version_obstacle(dependency: Dependency, rollout: Rollout, objects: Sequence[JSON]) -> str:
    """Return why `rollout` as declared cannot satisfy the version of `dependency`, or "" if it can or that is unknown.

    `objects` may include the workload that has the rollout's pod template.
    """
    pod = Surroundings(rollout, objects).pod if dependency.version else Part(None)
    version = pod.at("metadata", "labels", VERSION_LABEL).text
    is_enough = is_at_least(version, dependency.version)
    if not pod.value or is_enough:
        return ""
    if not version:
        return f"the pod template of {rollout.name} has no label {VERSION_LABEL}"
    if is_enough is None:
        return f"the label {VERSION_LABEL} of {rollout.name} is {version!r}, which is not a version"
    return f"{rollout.name} has version {version}, which is lower than {dependency.version}"


@frozen(eq=False)
class _RolloutFields:
    rollout: Rollout
    at: Field
    after: Field | None


class DependencyCheck:
    """The rollouts of some manifests. Each is given with the fields of its Rollout object and of its `after` list."""

    def __init__(self, rollouts: Iterable[tuple[Rollout, Field, Field | None]]) -> None:
        self._entries = {key_of(rollout): _RolloutFields(rollout, at, after) for rollout, at, after in rollouts}

    def report_cycles(self) -> None:
        """Report an error for each cycle that shares no rollout with a cycle that is already reported."""
        waiting = {key: entry.rollout for key, entry in self._entries.items() if entry.rollout.policy.after}
        while cycle := find_cycle(waiting.values()):
            edges = [self._fields(key)[target].child("name") for key, target in pairwise(cycle)]
            places = (f"{at.document.source.name}:{at.document.mark(at.path).line + 1}" for at in edges)
            edges[0].error(cycle_text(cycle), f"remove one of these after entries: {', '.join(places)}")
            if not edges[0].problems.may_search():
                return
            for key in cycle[1:]:
                del waiting[key]

    def report_warnings(self, rollout: Rollout, objects_of: Callable[[Rollout], Sequence[JSON]]) -> None:
        """Warn about each of the rollout's dependencies whose gate cannot pass, as far as the manifests show."""
        fields = self._fields(key_of(rollout))
        for key, dependency in dependencies_of(rollout).items():
            target = self._entries.get(key)
            if target is None:
                self._report_missing(rollout, key, fields[key])
            elif obstacle := version_obstacle(dependency, target.rollout, objects_of(target.rollout)):
                remedy = f"correct the version, or set {VERSION_LABEL} in the pod template of {dependency.name}"
                if target.at.descend(("metadata", "labels", VERSION_LABEL)).value is not None:
                    remedy += "; the label in the Rollout's own metadata does not count"
                fields[key].child("version").warn(f"the gate cannot pass: {obstacle}", remedy, rule="after-version")

    def _fields(self, key: RolloutKey) -> Mapping[RolloutKey, Field]:
        entry = self._entries[key]
        after = entry.after or entry.at
        return {target: after.child(index) for index, target in enumerate(dependencies_of(entry.rollout))}

    def _report_missing(self, rollout: Rollout, key: RolloutKey, at: Field) -> None:
        """Warn if the name resembles that of another rollout. Otherwise the dependency is probably in other files."""
        namespace, name = key
        if remedy := self._suggestion(rollout, key) if at.problems.may_search() else "":
            message = f"these files have no rollout {name} in namespace {namespace}, but they have a similar one"
            at.child("name").warn(message, remedy, rule="after-unknown")
        else:
            message = f"{rollout.name} waits for {name}, which is not in these files and was not checked"
            at.problems.note(at.document.source.name, message)

    def _suggestion(self, rollout: Rollout, key: RolloutKey) -> str:
        taken = {key_of(rollout), *dependencies_of(rollout)}
        others = [other for other in self._entries if other not in taken]
        if elsewhere := next((namespace for namespace, name in others if name == key[1]), ""):
            return f"did you mean namespace: {elsewhere}?"
        names = {name: None for namespace, name in others if namespace == key[0]}
        swapped = (name for name in names if sorted(name) == sorted(key[1]))  # `nearest` misses this in short names
        near = nearest(key[1], names) or next(swapped, "")
        return f"did you mean {near}?" if near else ""
