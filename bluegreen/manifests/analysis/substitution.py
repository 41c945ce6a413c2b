"""Substitutes arguments for the placeholders in a metric. A value is not searched for placeholders again."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import islice, product

from attrs import define, evolve, field, frozen

from bluegreen.core.conditions import ConditionError, compiled
from bluegreen.core.placeholders import PlaceholderError, placeholders
from bluegreen.core.spec import JSON
from bluegreen.errors import did_you_mean, nearest
from bluegreen.manifests.analysis.args import Arguments
from bluegreen.manifests.schema.fields import Field, Unreadable
from bluegreen.manifests.syntax.problems import Path, shortened

CONDITIONS = ("successCondition", "failureCondition")
_WRITE = "write {{args.NAME}}, with the name of an argument"
_SAMPLES = ("1", "true", "1h", "==")
"""What an argument in a condition may be: a number, a condition, a length of time, a sign."""
_TRIES = 16
"""So many choices of samples are tried in one condition: all of two arguments."""


@frozen
class SubstitutedText:
    """A text after substitution. `parts`: index in it, index in the original, and whether it was substituted.

    `guessed`: the arguments in it whose values are not known; samples stand for them.
    """

    text: str
    parts: tuple[tuple[int, int, bool], ...]
    guessed: frozenset[str] = frozenset()

    def origin(self, index: int) -> int:
        """The index in the original of a character; in a substituted value that of the placeholder."""
        begin, original, foreign = max(part for part in self.parts if part[0] <= max(index, 0))
        return original if foreign else original + index - begin


@define(eq=False)
class Substitution:
    """Substitutes in one metric. `texts`: those that changed, by path; `used`: arguments that are known only later;
    `open`: the fields whose values are not known, since one of their arguments has none yet."""

    arguments: Arguments
    texts: dict[Path, SubstitutedText] = field(factory=dict[Path, SubstitutedText])
    used: set[str] = field(factory=set[str])
    open: set[str] = field(factory=set[str])
    _samples: Mapping[str, str] = field(factory=dict[str, str])

    def metric(self, at: Field) -> Field:
        """The metric after substitution. An unknown placeholder is reported, and left as it is.

        A condition that is not known has samples in it with which it can be used, if there are such; the name is as it
        was written, and any other field that is not known is left out.
        """
        return evolve(at, value={key: self._field(at.child(key)) for key in at.value})

    def _field(self, at: Field) -> JSON:
        key = str(at.path[-1])
        found = self._substitute(at, later=key == "provider")
        if (text := self.texts.get(at.path)) is None or not text.guessed:
            return found
        if key not in CONDITIONS:
            self.open.add(key)
            return at.value if key == "name" else None
        for samples in islice(product(_SAMPLES, repeat=len(text.guessed)), _TRIES):
            self._samples = dict(zip(text.guessed, samples, strict=True))
            if _usable(tried := self._substitute(at, later=False)):
                return tried
        self._samples = {}
        return self._substitute(at, later=False)

    def _substitute(self, at: Field, *, later: bool) -> JSON:
        if isinstance(at.value, str):
            return self._text(at, at.value, later=later) if "{{" in at.value else at.value
        if at.is_mapping:
            for key in at.value:
                if "{{" in key:
                    at.child(key).error("the name of a field cannot hold a placeholder", "write it out", key=True)
            return {key: self._substitute(at.child(key), later=later) for key in at.value}
        return [self._substitute(one, later=later) for one in at.children()] if at.is_list else at.value

    def _text(self, at: Field, original: str, *, later: bool) -> str:
        parts = [(0, 0, False)]
        shown = ""
        end = 0
        left = list[str]()
        guessed = set[str]()
        try:
            for one in placeholders(original):
                value = self._value(at, one.name, one.begin, later=later)
                if value is None and later:
                    left.append(one.name)
                    continue
                if value is None:
                    value = self._samples.get(one.name, _SAMPLES[0])
                    guessed.add(one.name)
                shown += original[end : one.begin]
                parts += [(len(shown), one.begin, True), (len(shown) + len(value), one.end, False)]
                shown = shown + value
                end = one.end
        except PlaceholderError as error:
            at.error(str(error), _WRITE, index=error.index)
            return original
        except Unreadable:
            return original
        text = SubstitutedText(shown + original[end:], tuple(parts), frozenset(guessed))
        self.texts[at.path] = text
        if later and _remaining_placeholders(text.text) != left:
            at.error("an argument's value makes a placeholder of this text", "a value cannot hold {{ here")
        return text.text

    def _value(self, at: Field, name: str, index: int, *, later: bool) -> str | None:
        """The value of a placeholder; None if it is not known yet. Raises `Unreadable` after an error."""
        argument = name.removeprefix("args.")
        known = self.arguments
        if at.problems.full:
            raise Unreadable
        if name == "revision":
            if later and known.revision:
                return None
            remedy = "remove it" if known.revision else "give the revision's name as an argument"
            message = "{{revision}} stands for what is measured: it can stand in provider only"
            at.error(message if known.revision else "there are no revisions here", remedy, index=index)
        elif argument in known.values:
            return known.values[argument]
        elif argument in (known.open or ()):
            return None
        elif argument not in known.later:
            names = dict.fromkeys((*known.values, *known.later, *(known.open or ())))
            if known.open is not None and not nearest(argument, names):
                message = f'no argument "{shortened(argument)}" is declared here'
                at.warn(message, "declare it in args", rule="not-in-files")
                return None
            remedy = did_you_mean(argument, names, "declare it in args")
            at.error(f'there is no argument "{shortened(argument)}"', remedy, index=index)
        elif later:
            self.used.add(argument)
            return None
        else:
            message = f"{{{{{shortened(name)}}}}} is known only when it is measured: it can stand in provider only"
            at.error(message, "write the value itself, or give the argument a value", index=index)
        raise Unreadable


def _usable(condition: JSON) -> bool:
    try:
        compiled(str(condition).rstrip())
    except ConditionError:
        return False
    return True


def _remaining_placeholders(text: str) -> list[str] | None:
    """The placeholders of a text; None if it has something that is none."""
    try:
        return [one.name for one in placeholders(text)]
    except PlaceholderError:
        return None


def placeholder_names(value: JSON) -> Iterator[str]:
    """The names of the arguments in a value's placeholders, as far as they can be read."""
    if isinstance(value, str) and "{{" in value:
        yield from (one.removeprefix("args.") for one in _remaining_placeholders(value) or () if one != "revision")
    elif isinstance(value, Mapping):
        for one in value.values():
            yield from placeholder_names(one)
    elif isinstance(value, list):
        for one in value:
            yield from placeholder_names(one)
