"""Reads the YAML in a key of the ConfigMap or in an annotation, as leniently as Argo does."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from itertools import count
from typing import Any, Final

import yaml

from bluegreen.core.spec import JSON
from bluegreen.errors import BluegreenError
from bluegreen.notifications.services.fields import field_of

VALUES_MAX: Final = 10_000
"""Maximum number of values in one key or annotation, after YAML aliases are expanded."""
CHARACTERS_MAX: Final = 256 * 1024
"""Maximum number of characters in one ConfigMap, or in a Rollout's annotations, with aliases and secrets expanded."""
SUBSCRIPTIONS_MAX: Final = 100
"""Maximum number of a Rollout's subscriptions in one configuration. Each pair of a trigger and a recipient is one."""


class InvalidEntry(BluegreenError):
    """A key of the ConfigMap, or an annotation, cannot be used. The message never quotes a service's options."""

    def __init__(self, message: str, remedy: str = "") -> None:
        super().__init__(message)
        self.remedy = remedy


class SizeBudget:
    """The characters that the remaining keys of one ConfigMap, or annotations of one Rollout, may expand to."""

    def __init__(self) -> None:
        self._left = CHARACTERS_MAX

    def spend(self, characters: int) -> None:
        """Count characters. Raises `InvalidEntry` if they do not fit, and then leaves the rest to other keys."""
        if characters > self._left:
            message = f"all keys together exceed {CHARACTERS_MAX:,} characters, after aliases and secrets are expanded"
            raise InvalidEntry(message, "use fewer YAML aliases, or remove unused keys")
        self._left -= characters


def load_yaml(text: str, budget: SizeBudget) -> JSON:
    """Parse YAML to JSON values. Raises `InvalidEntry`, without quoting the text."""
    try:
        # Count before constructing: merge keys (`<<`) are expanded during construction, and can double at each level.
        node = yaml.compose(text, yaml.SafeLoader)
        budget.spend(_expanded_length(node, count(1), budget))
        return None if node is None else _as_json(yaml.SafeLoader("").construct_document(node))
    except (yaml.YAMLError, ValueError, LookupError, AttributeError, RecursionError) as error:
        mark = getattr(error, "problem_mark", None)
        place = f" at line {mark.line + 1}, column {mark.column + 1} of the value" if mark else ""
        raise InvalidEntry(f"invalid YAML{place}", "correct the YAML; quote a text that starts with {{") from None


def _expanded_length(node: yaml.Node | None, counter: Iterator[int], budget: SizeBudget) -> int:
    budget.spend(1)  # counting takes time, even if the key is then refused
    if next(counter) > VALUES_MAX:
        raise InvalidEntry(f"more than {VALUES_MAX:,} values, after YAML aliases are expanded", "use fewer aliases")
    if isinstance(node, yaml.SequenceNode):
        return sum(_expanded_length(item, counter, budget) for item in node.value)
    length = len(node.value) if isinstance(node, yaml.ScalarNode) else 0
    for key, item in node.value if isinstance(node, yaml.MappingNode) else ():
        length += len(key.value) if isinstance(key, yaml.ScalarNode) else _expanded_length(key, counter, budget)
        length += _expanded_length(item, counter, budget)
    return length


def _as_json(value: Any) -> JSON:
    if isinstance(value, dict):
        return {str(key): _as_json(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_as_json(item) for item in value]
    text = str(value)  # an integer that is too long to print raises ValueError here, and not where it is used
    return value if value is None or isinstance(value, int | float) else text


def mappings(value: JSON, example: str) -> list[Mapping[str, JSON]]:
    """Return a list of mappings, or [] for None. Raises `InvalidEntry` with `example` as the remedy."""
    if value is None:
        return []
    if not isinstance(value, list) or not all(isinstance(item, dict) for item in value):
        raise InvalidEntry("expected a list of mappings", f"write it as in: {example}")
    return value


def names(value: JSON, what: str) -> tuple[str, ...]:
    """Return a list of scalars as strings, or () for None. Raises `InvalidEntry` for any other value."""
    if value is None:
        return ()
    if not isinstance(value, list) or any(isinstance(item, dict | list) for item in value):
        raise InvalidEntry(f"{what} must be a list of names", "write it as [FIRST, SECOND]")
    return tuple("" if item is None else str(item) for item in value)


def names_at(mapping: Mapping[str, JSON], name: str) -> tuple[str, ...]:
    """Return the list of names in a field. The case of the field's name does not matter."""
    return names(field_of(mapping, name), name)


def map_strings(value: JSON, change: Callable[[str], str]) -> JSON:
    """Return a copy of `value` in which `change` has been applied to each string. Keys are not changed."""
    if isinstance(value, Mapping):
        return {key: map_strings(item, change) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [map_strings(item, change) for item in value]
    return change(value) if isinstance(value, str) else value
