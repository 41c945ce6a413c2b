"""What the rules read: a rollout, and the objects around it."""

from __future__ import annotations

import re
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from typing import Final

from attrs import field, frozen

from bluegreen.core.spec import JSON, Rollout
from bluegreen.lint.part import Part

_WORD: Final = re.compile(r"[\w-]+")


@frozen(eq=False)
class Surroundings:
    """A rollout and the objects that were found beside it, of whatever kind, as they are written.

    `complete`: there are no others, so that what is missing among them is missing. `cluster`: the pods run in a
    cluster, and not on one machine.
    """

    rollout: Rollout
    objects: Sequence[JSON] = field(default=(), repr=False)
    complete: bool = False
    cluster: bool = True

    def of_kind(self, *kinds: str) -> Iterator[Part]:
        """The objects of these kinds, in any version and any namespace."""
        for one in self.objects:
            if isinstance(one, Mapping) and one.get("kind") in kinds:
                yield Part(one, (), one)

    def beside(self, *kinds: str) -> Iterator[Part]:
        """Those in the rollout's namespace. What names none is in it."""
        return (one for one in self.of_kind(*kinds) if self.namespace_of(one) == self.rollout.namespace)

    def namespace_of(self, one: Part) -> str:
        """The namespace of an object."""
        return one.at("metadata", "namespace").text or self.rollout.namespace

    def service(self, host: str, namespace: str = "") -> str:
        """The Service of the rollout's namespace that a host means in an object of this one; else nothing.

        A host is `name`, `name.namespace`, or that with `.svc` and the cluster's domain.
        """
        name, _, rest = host.partition(".")
        there = rest.partition(".")[0] or namespace or self.rollout.namespace
        if there != self.rollout.namespace or rest.partition(".")[2].partition(".")[0] not in ("", "svc"):
            return ""
        return name

    @property
    def pod(self) -> Part:
        """The pod template: the rollout's own, or that of the workload it refers to."""
        if (reference := self.rollout.workload_ref) is None or self.rollout.template:
            return Part(self.rollout.template, ("spec", "template"))
        for one in self.beside(reference.kind):
            if name_of(one) == reference.name:
                return one.at("template") if reference.kind == "PodTemplate" else one.at("spec", "template")
        return Part(None)

    def containers(self) -> list[Part]:
        """The containers of the pod template."""
        return list(self.pod.at("spec", "containers").items())


class ObjectIndex:
    """Finds the objects that name something, so that the rules need not look at all objects for each rollout."""

    def __init__(self, objects: Iterable[JSON], kinds: Container[str]) -> None:
        self._objects = [one for one in objects if isinstance(one, dict | Mapping) and one.get("kind") in kinds]
        self._by_word: dict[str, set[int]] = {}
        for index, one in enumerate(self._objects):
            for word in _words(one):
                self._by_word.setdefault(word, set()).add(index)

    def around(self, rollout: Rollout) -> list[JSON]:
        """The objects that may have to do with a rollout, in their order."""
        strategy = rollout.strategy
        reference = rollout.workload_ref
        names = {rollout.name, strategy.active_service, strategy.preview_service, reference.name if reference else ""}
        names.update(_words([one.options for one in rollout.policy.routers]))
        near = Surroundings(rollout, self._naming(names))
        images = (one.at("image").text.rpartition("/")[2].partition(":")[0] for one in near.containers())
        return self._naming(names.union(images))

    def _naming(self, words: Iterable[str]) -> list[JSON]:
        found = {index for word in words for index in self._by_word.get(word, ())}
        return [self._objects[index] for index in sorted(found)]


def _words(value: JSON) -> Iterator[str]:
    """The words of all texts in a value; names of Services, for instance, also where they are part of a host."""
    if isinstance(value, str):
        yield from _WORD.findall(value)
    elif isinstance(value, dict | Mapping):
        value = list(value.values())
    if isinstance(value, list | tuple):
        for one in value:
            yield from _words(one)


def name_of(one: Part) -> str:
    """The name of an object."""
    return one.at("metadata", "name").text
