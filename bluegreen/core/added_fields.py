"""Declares the fields that a stored class has gained since record schema 1."""

from __future__ import annotations

from typing import Any, Final, TypeVar

_Class = TypeVar("_Class", bound=type)

SINCE_SCHEMA_2: Final = {"schema": 2}
"""The `metadata` of a field that schema 1 lacks. The codec leaves such a field out of a record of schema 1."""


def opens_old_pickles(cls: _Class) -> _Class:
    """Make an attrs class unpickle through its constructor, which supplies the fields that an older version lacked."""

    def set_state(self: Any, state: dict[str, Any]) -> None:
        self.__init__(**state)

    cls.__setstate__ = set_state  # type: ignore[attr-defined]
    return cls
