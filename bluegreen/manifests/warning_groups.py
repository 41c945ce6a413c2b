"""Format warnings as text, so that a lint rule is explained once however often it applies."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from bluegreen.manifests.syntax.problems import ManifestProblem, place_of

_WIDTH: Final = 110
"""The number of characters after which a list of places continues on the next line."""


def grouped_warnings(warnings: Iterable[ManifestProblem]) -> Iterator[str]:
    """Yield one text for each lint rule: its first warning in full, and the place of each further one.

    A further warning also shows its message and its remedy, if they differ from those of the first.
    """
    groups = dict[str, list[ManifestProblem]]()
    for warning in warnings:
        groups.setdefault(warning.rule or warning.message, []).append(warning)
    for first, *others in groups.values():
        yield "\n".join([str(first), *_further(first, others)])


def _further(first: ManifestProblem, others: Sequence[ManifestProblem]) -> Iterator[str]:
    places = {(first.message, first.remedy): list[str]()}
    for warning in others:
        places.setdefault((warning.message, warning.remedy), []).append(place_of(warning))
    for (message, remedy), listed in places.items():
        if listed:
            yield _wrapped(listed) + ("" if message == first.message else f": {message}")
        if remedy and remedy != first.remedy:
            yield f"        {remedy}"


def _wrapped(places: Sequence[str]) -> str:
    lines = [f"    also at {places[0]}"]
    for place in places[1:]:
        if len(lines[-1]) + len(place) < _WIDTH:
            lines[-1] += f", {place}"
        else:
            lines.append(f"            {place}")
    return ",\n".join(lines)
