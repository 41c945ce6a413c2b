"""Any JSON, read leniently, with its place."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from attrs import frozen

from bluegreen.core.spec import JSON


@frozen(eq=False)
class Part:
    """A value inside an object. What is missing, or of another shape than asked for, is empty: never an error.

    `path` is its place in the object, `owner` that object as it was given; None is the rollout itself.
    """

    value: JSON
    path: tuple[str | int, ...] = ()
    owner: Mapping[str, JSON] | None = None

    def at(self, *keys: str) -> Part:
        """The field at these keys, one below the other."""
        value = self.value
        for key in keys:
            value = value.get(key) if isinstance(value, dict | Mapping) else None
        return Part(value, (*self.path, *keys), self.owner)

    def items(self) -> Iterator[Part]:
        """The items of a list."""
        if isinstance(self.value, list | tuple):
            for index, value in enumerate(self.value):
                yield Part(value, (*self.path, index), self.owner)

    def fields(self) -> Iterator[tuple[str, Part]]:
        """The fields of a mapping, by their names."""
        if isinstance(self.value, Mapping):
            for key in self.value:
                if isinstance(key, str):
                    yield key, self.at(key)

    @property
    def text(self) -> str:
        """The value, if it is a text."""
        return self.value if isinstance(self.value, str) else ""

    @property
    def number(self) -> float | None:
        """The value, if it is a number."""
        value = self.value
        return value if isinstance(value, int | float) and not isinstance(value, bool) else None
