"""The shape of a router's options: which fields there are, and what each has to be."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator, Mapping
from difflib import get_close_matches
from typing import Final

from attrs import frozen

from bluegreen.core.spec import JSON
from bluegreen.errors import Problem


@frozen
class Value:
    """What a value has to be, and the words for that."""

    fits: Callable[[JSON], bool]
    words: str


def number(value: JSON, least: float, most: float) -> bool:
    """Whether it is a number between these."""
    return isinstance(value, int | float) and not isinstance(value, bool) and least <= value <= most


OBJECT_NAME: Final = Value(
    lambda value: isinstance(value, str) and re.fullmatch(r"[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?", value) is not None,
    "the name of an object is needed, in the rollout's namespace",
)
TEXT: Final = Value(lambda value: isinstance(value, str) and bool(value), "a text is needed")
PORT: Final = Value(lambda value: isinstance(value, int) and number(value, 1, 65535), "a port number is needed")
PERCENTAGE: Final = Value(lambda value: number(value, 0, 100), "a number from 0 to 100 is needed")
SECONDS: Final = Value(lambda value: number(value, 0, 3600), "a number of seconds is needed, 3600 at most")


def shape_problems(
    value: JSON, shape: JSON, needed: Collection[str] = (), path: tuple[str | int, ...] = ()
) -> Iterator[Problem]:
    """What does not have this shape: mappings of fields, lists of one kind, `Value`s. A null is as good as absent.

    `needed`: the fields that may not be left out where they belong.
    """
    if isinstance(shape, Value):
        if not shape.fits(value):
            yield Problem(path, shape.words)
    elif isinstance(shape, list):
        if not isinstance(value, list | tuple):
            yield Problem(path, "a list is needed")
            return
        for index, one in enumerate(value):
            yield from shape_problems(one, shape[0], needed, (*path, index))
    elif not isinstance(value, Mapping):
        yield Problem(path, "a mapping is needed")
    else:
        given = {key: one for key, one in value.items() if one is not None}
        for key, one in given.items():
            if key in shape:
                yield from shape_problems(one, shape[key], needed, (*path, key))
            else:
                near = get_close_matches(str(key), shape, n=1)
                remedy = f"did you mean {near[0]}?" if near else f"there are: {', '.join(shape)}"
                yield Problem((*path, str(key)), "unknown field", remedy)
        yield from (Problem((*path, key), "it is missing") for key in shape if key in needed and key not in given)
