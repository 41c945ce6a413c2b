"""Reads the arguments of an analysis: declared by templates, given by a Rollout or on a command line."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping

from attrs import field, frozen

from bluegreen.core.spec import JSON, Arg, PodTemplateHash, SecretKeyRef
from bluegreen.errors import did_you_mean
from bluegreen.manifests.schema.fields import Field, Unreadable, fields, items
from bluegreen.manifests.schema.readers import choice, name, text
from bluegreen.manifests.syntax.scalars import repr_json

NAME_MAX = 128
"""The longest name of an argument."""
ARGS_MAX = 100
"""In one list."""
_NAME = re.compile(r"[A-Za-z0-9_]([A-Za-z0-9_.-]*[A-Za-z0-9_])?")
_STEP = re.compile(r"""(?:\.|^)([A-Za-z0-9_-]+)|\[(?:'([^'\]]+)'|"([^"\]]+)"|([0-9]{1,4}))\]""")
_TEMPLATE = ["spec", "template"]


@frozen(eq=False)
class DeclaredArg:
    """An argument, and its place. At most one of the others is set: a text, a path in the Rollout, or a value that is
    known only when it is measured."""

    at: Field
    name: str
    value: str | None = None
    place: str = ""
    later: Arg | None = None

    @property
    def source(self) -> tuple[str | None, str, Arg | None]:
        """Its value, or the source of it."""
        return self.value, self.place, self.later

    @property
    def given(self) -> bool:
        """Whether it has a value."""
        return self.source != (None, "", None)


@frozen
class Arguments:
    """The values of placeholders: texts, and those that are known only when a metric is measured.

    `revision`: whether `{{revision}}` is allowed, since there are revisions. `open`: those that whoever uses the
    template gives a value; None where every argument has one by now.
    """

    values: Mapping[str, str] = field(factory=dict[str, str])
    later: Mapping[str, Arg] = field(factory=dict[str, Arg])
    revision: bool = True
    open: frozenset[str] | None = None


def args(at: Field) -> tuple[DeclaredArg, ...]:
    """The arguments of a list. Raises `Unreadable` when it is none."""
    if at.is_mapping:
        at.type_error("a list", "write args: [{name: NAME, value: VALUE}]")
    at.limit(ARGS_MAX, "arguments", "leave some out")
    found = items(at, _arg)
    seen = set[str]()
    for one in found:
        if one.name in seen:
            one.at.child("name").error(f'the argument "{one.name}" is given twice', "keep one of them")
        seen.add(one.name)
    return found


def _arg(at: Field) -> DeclaredArg:
    found = fields(at, {"name": _arg_name, "value": _value, "valueFrom": _value_from})
    at.require("name", "an argument needs a name")
    if "value" in found and "valueFrom" in found:
        at.child("valueFrom").error("it has a value already", "keep one of the two", key=True)
    kind, value = found.get("valueFrom", ("", None))
    argument = str(found.get("name", ""))
    later = None
    if kind == "secretKeyRef":
        later = Arg(argument, secret=value)
    elif kind == "podTemplateHashValue":
        later = Arg(argument, pod_template_hash=value)
    return DeclaredArg(at, argument, found.get("value"), value if kind == "fieldRef" else "", later)


def _arg_name(at: Field) -> str:
    value = text(at)
    if len(value) > NAME_MAX or not _NAME.fullmatch(value):
        at.type_error(
            "an argument's name", "use letters, digits, -, _ and . only, with a letter, digit or _ at both ends"
        )
    return value


def _value(at: Field) -> str:
    return "" if at.value == "" else text(at)


def _value_from(at: Field) -> tuple[str, JSON]:
    """Which of the three sources it is, and what that says."""
    found = fields(
        at,
        {"secretKeyRef": secret_key_ref, "fieldRef": _field_ref, "podTemplateHashValue": choice(PodTemplateHash)},
    )
    if at.valid and len(found) != 1:
        what = "more than one source of a value" if found else "missing: where the value comes from"
        at.error(what, "write secretKeyRef, fieldRef or podTemplateHashValue")
    if len(found) != 1:
        raise Unreadable
    return next(iter(found.items()))


def secret_key_ref(at: Field) -> SecretKeyRef:
    """One key of a Secret."""
    required = {"name": ("the Secret is needed here", ""), "key": ("the key in the Secret is needed here", "")}
    return SecretKeyRef(**fields(at, {"name": name, "key": text}, required))


def _field_ref(at: Field) -> str:
    path = fields(at, {"fieldPath": text}).get("fieldPath")
    here = at.child("fieldPath")
    if here.value is None:
        here.type_error("a place in the Rollout", "write fieldPath: metadata.labels['app'], for instance")
    if path is None:
        raise Unreadable
    if not _steps(path):
        here.type_error("a place in the Rollout", "write it like metadata.labels['app'] or spec.replicas")
    return str(path)


def _steps(path: str) -> list[str]:
    """The steps of a path such as `metadata.labels['app']`; none if it is no path."""
    steps = list[str]()
    end = 0
    for found in _STEP.finditer(path):
        if found.start() != end:
            return []
        end = found.end()
        steps += [part for part in found.groups() if part is not None]
    return steps if end == len(path) else []


def arg_value(arg: DeclaredArg, rollout: Field | None) -> str | Arg:
    """The argument's value, or its source if it is known only later. Raises `Unreadable` after an error.

    A field below `spec.template` is read when it is measured, since the image may have changed by then.
    """
    if arg.later is not None:
        return arg.later
    if not arg.place:
        return arg.value or ""
    here = arg.at.child("valueFrom").child("fieldRef").child("fieldPath")
    if rollout is None:
        remedy = f"write its value, or give it: --arg {arg.name}=VALUE"
        here.fail("there is no Rollout here to look into", remedy)
    steps = _steps(arg.place)
    found: JSON = rollout.value
    for at, step in enumerate(steps):
        below = _below(found, step)
        if below is None and steps == ["metadata", "namespace"]:
            below = "default"
        if below is None:
            there = dict.fromkeys(found) if isinstance(found, dict) else {}
            otherwise = f"there is nothing at {'.'.join(steps[: at + 1])}"
            here.fail("no such place in the Rollout", did_you_mean(step, there, otherwise))
        found = below
    if isinstance(found, dict | list):
        here.fail("a text or a number is needed, and in the Rollout there is more", "name a place further down")
    if steps[:2] == _TEMPLATE:
        return Arg(arg.name, field=arg.place)
    return found if isinstance(found, str) else repr_json(found)


def _below(value: JSON, step: str) -> JSON:
    if isinstance(value, dict):
        return value.get(step)
    if isinstance(value, list) and step.isdecimal() and int(step) < len(value):
        return value[int(step)]
    return None


def merge_args(declared: Iterable[DeclaredArg]) -> dict[str, DeclaredArg]:
    """The arguments of several templates by name. It is an error if two of them give different values."""
    found = dict[str, DeclaredArg]()
    for one in declared:
        first = found.get(one.name)
        if first is None or not first.given:
            found[one.name] = one
        elif one.given and one.source != first.source:
            message = f'the argument "{one.name}" has another value in another template of this analysis'
            here = one.at.child("value" if one.value is not None else "valueFrom")
            here.error(message, "give it in one of them, or the same in both", key=True)
    return found
