"""Replace the `{{args.NAME}}` placeholders in a metric with argument values. Inserted values are not expanded again."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import islice, product

from attrs import define, evolve, field, frozen

from bluegreen.core.conditions import ConditionError, compiled
from bluegreen.core.escaping import Syntax, syntax_of
from bluegreen.core.placeholders import PlaceholderError, escapes, placeholders
from bluegreen.core.spec import JSON
from bluegreen.errors import did_you_mean, nearest
from bluegreen.manifests.analysis.args import Arguments
from bluegreen.manifests.analysis.provider import PLUGIN_PREFIX
from bluegreen.manifests.schema.fields import Field, Unreadable
from bluegreen.manifests.syntax.problems import Path, shortened

CONDITIONS = ("successCondition", "failureCondition")
_PLACEHOLDER_REMEDY = "write {{args.NAME}}, where NAME is the name of an argument"
_REVISION_MISPLACED = (
    "{{revision}} is the revision being measured, so it can only be used under `provider`",
    "remove {{revision}} from this field",
)
_REVISION_WITHOUT_ROLLOUT = (
    "{{revision}} has no value, because this analysis runs without a Rollout",
    "use {{args.NAME}} instead, and pass the revision's name as that argument",
)
_SAMPLES = ("1", "true", "1h", "==")
"""Sample values for an unknown argument in a condition: a number, a boolean, a duration and an operator."""
_TRIES = 16
"""Maximum combinations of sample values to try in one condition. This covers all combinations for two arguments."""


@frozen
class SubstitutedText:
    """A string whose placeholders were replaced, with a map that lets errors point into the original string.

    `text` is the result, made of copied segments and inserted values. `parts` has one tuple for each of these:
    (offset in `text`, offset in the original, True for an inserted value).

    `guessed` names the arguments that have no value yet and were replaced with dummy values.
    """

    text: str
    parts: tuple[tuple[int, int, bool], ...]
    guessed: frozenset[str] = frozenset()

    def origin(self, index: int) -> int:
        """Convert an offset in the substituted string to the offset in the original string, for error positions.

        An offset inside an inserted value gives the start of the placeholder that the value replaced.
        """
        begin, original, substituted = max(part for part in self.parts if part[0] <= max(index, 0))
        return original if substituted else original + index - begin


@define(eq=False)
class Substitution:
    """Replaces the `{{args.NAME}}` placeholders in one metric, and keeps track of what it replaced.

    - `texts`: each changed string, keyed by its field path.
    - `used`: the names of the arguments that are looked up later, when the metric is measured, such as secrets. Only
      arguments that this metric refers to are listed.
    - `open`: the names of the metric's fields that cannot be read yet, because they use an argument that has no value.
    """

    arguments: Arguments
    texts: dict[Path, SubstitutedText] = field(factory=dict[Path, SubstitutedText])
    used: set[str] = field(factory=set[str])
    open: set[str] = field(factory=set[str])
    _samples: Mapping[str, str] = field(factory=dict[str, str])
    _provider: Field = field(init=False)

    def metric(self, at: Field) -> Field:
        """Return the metric with its arguments substituted. An unknown placeholder is reported and left unchanged.

        When a template is validated without a Rollout, an argument may have no value yet. What happens then depends on
        the field that uses the argument:

        - A success or failure condition gets dummy values. Several are tried, until the condition compiles.
        - `name` and `provider` keep the placeholder.
        - Any other field is treated as absent.
        """
        self._provider = at.child("provider")
        return evolve(at, value={key: self._field(at.child(key)) for key in at.value})

    def _field(self, at: Field) -> JSON:
        key = str(at.path[-1])
        value = self._substitute(at, allow_deferred=key == "provider")
        if (text := self.texts.get(at.path)) is None or not text.guessed:
            return value
        if key not in CONDITIONS:
            self.open.add(key)
            return at.value if key == "name" else None
        for samples in islice(product(_SAMPLES, repeat=len(text.guessed)), _TRIES):
            self._samples = dict(zip(text.guessed, samples, strict=True))
            if _compiles(tried := self._substitute(at, allow_deferred=False)):
                return tried
        self._samples = {}
        return self._substitute(at, allow_deferred=False)

    def _substitute(self, at: Field, *, allow_deferred: bool) -> JSON:
        if isinstance(at.value, str):
            return self._text(at, at.value, allow_deferred=allow_deferred) if "{{" in at.value else at.value
        if at.is_mapping:
            for key in at.value:
                if "{{" in key:
                    at.child(key).error(
                        "a field name cannot contain a placeholder", "write the name without {{...}}", key=True
                    )
            return {key: self._substitute(at.child(key), allow_deferred=allow_deferred) for key in at.value}
        return (
            [self._substitute(item, allow_deferred=allow_deferred) for item in at.children()]
            if at.is_list
            else at.value
        )

    def _text(self, at: Field, original: str, *, allow_deferred: bool) -> str:
        parts = [(0, 0, False)]
        output = ""
        end = 0
        remaining = list[str]()
        guessed = set[str]()
        escape_at = escapes(original, self._syntax(at) if allow_deferred else None)
        try:
            for placeholder in placeholders(original):
                value = self._value(at, placeholder.name, placeholder.begin, allow_deferred=allow_deferred)
                if value is None and allow_deferred:
                    remaining.append(placeholder.name)
                    continue
                if value is None:
                    value = self._samples.get(placeholder.name, _SAMPLES[0])
                    guessed.add(placeholder.name)
                value = escape_at[placeholder](value)
                output += original[end : placeholder.begin]
                parts += [(len(output), placeholder.begin, True), (len(output) + len(value), placeholder.end, False)]
                output = output + value
                end = placeholder.end
        except PlaceholderError as error:
            at.error(str(error), _PLACEHOLDER_REMEDY, index=error.index)
            return original
        except Unreadable:
            return original
        text = SubstitutedText(output + original[end:], tuple(parts), frozenset(guessed))
        self.texts[at.path] = text
        if allow_deferred and _remaining_placeholders(text.text) != remaining:
            message = "an argument's value would create a new {{...}} placeholder in this field"
            at.error(message, "remove {{ from the argument's value")
        return text.text

    def _syntax(self, at: Field) -> Syntax | None:
        """Return the syntax of a string under the metric's `provider`, by which the values in it are escaped."""
        path = at.path[len(self._provider.path) :]
        depth = 2 if path[:1] == ("plugin",) else 1
        query = self._provider.descend(path[:depth])
        return syntax_of(str(query.path[-1]).removeprefix(PLUGIN_PREFIX), query.value, path[depth:])

    def _value(self, at: Field, name: str, index: int, *, allow_deferred: bool) -> str | None:
        """Return a placeholder's value, or None if it is not known yet. Raises `Unreadable` after an error."""
        argument = name.removeprefix("args.")
        known = self.arguments
        if at.problems.full:
            raise Unreadable
        if name == "revision":
            if allow_deferred and known.revision:
                return None
            at.error(*(_REVISION_MISPLACED if known.revision else _REVISION_WITHOUT_ROLLOUT), index=index)
        elif argument in known.values:
            return known.values[argument]
        elif argument in (known.open or ()):
            return None
        elif argument not in known.deferred:
            names = dict.fromkeys((*known.values, *known.deferred, *(known.open or ())))
            if known.open is not None and not nearest(argument, names):
                message = f'the argument "{shortened(argument)}" is not declared in this template'
                at.warn(message, "declare the argument in the template's `args`", rule="not-in-files")
                return None
            remedy = did_you_mean(argument, names, "declare the argument in `args`")
            at.error(f'unknown argument "{shortened(argument)}"', remedy, index=index)
        elif allow_deferred:
            self.used.add(argument)
            return None
        else:
            message = (
                f"{{{{{shortened(name)}}}}} has no value until the metric is measured, so it can only be used under "
                "`provider`"
            )
            remedy = "replace the placeholder with a fixed value, or give the argument a `value` instead of `valueFrom`"
            at.error(message, remedy, index=index)
        raise Unreadable


def _compiles(condition: JSON) -> bool:
    try:
        compiled(str(condition).rstrip())
    except ConditionError:
        return False
    return True


def _remaining_placeholders(text: str) -> list[str] | None:
    """Return the names of the placeholders in a string, or None if a placeholder is malformed."""
    try:
        return [placeholder.name for placeholder in placeholders(text)]
    except PlaceholderError:
        return None


def placeholder_names(value: JSON) -> Iterator[str]:
    """Yield the argument names used in the placeholders of a JSON value. Malformed strings are skipped."""
    if isinstance(value, str) and "{{" in value:
        yield from (name.removeprefix("args.") for name in _remaining_placeholders(value) or () if name != "revision")
    elif isinstance(value, Mapping):
        for child in value.values():
            yield from placeholder_names(child)
    elif isinstance(value, list):
        for child in value:
            yield from placeholder_names(child)
