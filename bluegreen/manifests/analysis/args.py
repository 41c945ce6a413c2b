"""Read the arguments of an analysis, which templates declare and a Rollout or the command line supplies."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping

from attrs import field, frozen

from bluegreen.core.spec import JSON, Arg, PodTemplateHash, SecretKeyRef
from bluegreen.errors import did_you_mean
from bluegreen.manifests.schema.fields import Field, Unreadable
from bluegreen.manifests.schema.readers import choice, name, or_empty, text
from bluegreen.manifests.schema.table import STRING, FieldRow, Table, instance_of, list_of, reads, reads_table
from bluegreen.manifests.syntax.scalars import repr_json

NAME_MAX = 128
"""Maximum length of an argument name, in characters."""
ARGS_MAX = 100
"""Maximum number of arguments in one `args` list."""
_NAME = re.compile(r"[A-Za-z0-9_]([A-Za-z0-9_.-]*[A-Za-z0-9_])?")
_STEP = re.compile(r"""(?:\.|^)([A-Za-z0-9_-]+)|\[(?:'([^'\]]+)'|"([^"\]]+)"|([0-9]{1,4}))\]""")
_TEMPLATE = ["spec", "template"]


@frozen(eq=False)
class DeclaredArg:
    """An analysis argument as written in a manifest.

    At most one source is set: `value` (a string), `field_path` (a path in the Rollout) or `deferred` (a value that is
    looked up only when the metric is measured, such as a secret).
    """

    at: Field
    name: str
    value: str | None = None
    field_path: str = ""
    deferred: Arg | None = None

    @property
    def source(self) -> tuple[str | None, str, Arg | None]:
        """The tuple `(value, field_path, deferred)`, used to compare two declarations of the same argument."""
        return self.value, self.field_path, self.deferred

    @property
    def given(self) -> bool:
        """Whether the argument has a value or a source for one."""
        return self.source != (None, "", None)


@frozen
class Arguments:
    """The argument values that can replace the `{{args.NAME}}` placeholders in a metric.

    `values` are already known. `deferred` arguments, such as secrets, are looked up only when the metric is measured.

    `revision` says whether the `{{revision}}` placeholder is allowed. It is false for an analysis that runs without a
    Rollout.

    `open` is used when a template is validated without a Rollout. It names the arguments that have no value yet,
    because a Rollout is expected to supply them. In all other cases it is None.
    """

    values: Mapping[str, str] = field(factory=dict[str, str])
    deferred: Mapping[str, Arg] = field(factory=dict[str, Arg])
    revision: bool = True
    open: frozenset[str] | None = None


secret_key_ref = instance_of(
    SecretKeyRef,
    FieldRow("name", name, "The name of the Secret.", required=("the name of the Secret is required", "")),
    FieldRow("key", text, "The key in the Secret.", required=("the key in the Secret is required", "")),
    description="One key of a Secret.",
)


@reads_table(FieldRow("fieldPath", text, "The path of the field, such as metadata.labels['team'].", required=True))
def _field_ref(at: Field, table: Table) -> str:
    path = table(at).get("fieldPath")
    path_field = at.child("fieldPath")
    if path_field.value is None:
        path_field.type_error("a field path in the Rollout", "for example, write fieldPath: metadata.labels['app']")
    if path is None:
        raise Unreadable
    if not _split_path(path):
        path_field.type_error(
            "a field path in the Rollout", "use a path such as metadata.labels['app'] or spec.replicas"
        )
    return str(path)


@reads_table(
    FieldRow("secretKeyRef", secret_key_ref),
    FieldRow("fieldRef", _field_ref, "A string or number from the Rollout."),
    FieldRow(
        "podTemplateHashValue",
        choice(PodTemplateHash),
        "The ID of the new revision (Latest) or of the stable revision.",
    ),
)
def _value_from(at: Field, table: Table) -> tuple[str, JSON]:
    """Read an argument's `valueFrom`. Return the one key that is set, such as `secretKeyRef`, and its parsed value."""
    values = table(at)
    if at.valid and len(values) != 1:
        message = "the value can have only one source" if values else "missing: a source for the value is required"
        at.error(message, "set one of secretKeyRef, fieldRef or podTemplateHashValue")
    if len(values) != 1:
        raise Unreadable
    return next(iter(values.items()))


@reads(STRING)
def _arg_name(at: Field) -> str:
    value = text(at)
    if len(value) > NAME_MAX or not _NAME.fullmatch(value):
        at.type_error(
            "a valid argument name", "use only letters, digits, -, _ and ., and start and end with a letter, digit or _"
        )
    return value


@reads_table(
    FieldRow("name", _arg_name, "The name of the argument.", required=True),
    FieldRow("value", or_empty(text), "The value. A template can omit it, so that each Rollout must supply it."),
    FieldRow("valueFrom", _value_from, "The source of the value. Set exactly one field."),
)
def _arg(at: Field, table: Table) -> DeclaredArg:
    values = table(at)
    at.require("name", "an argument needs a name")
    if "value" in values and "valueFrom" in values:
        at.child("valueFrom").error("value and valueFrom cannot both be set", "remove value or valueFrom", key=True)
    kind, value = values.get("valueFrom", ("", None))
    argument = str(values.get("name", ""))
    deferred = None
    if kind == "secretKeyRef":
        deferred = Arg(argument, secret=value)
    elif kind == "podTemplateHashValue":
        deferred = Arg(argument, pod_template_hash=value)
    return DeclaredArg(at, argument, values.get("value"), value if kind == "fieldRef" else "", deferred)


_args = list_of(_arg, limit=(ARGS_MAX, "arguments", "remove some arguments"))


@reads(_args.schema)
def args(at: Field) -> tuple[DeclaredArg, ...]:
    """Read an `args` list and report duplicate names. Raises `Unreadable` if the field is not a list."""
    if at.is_mapping:
        at.type_error("a list", "write args: [{name: NAME, value: VALUE}]")
    declared = _args(at)
    seen = set[str]()
    for arg in declared:
        if arg.name in seen:
            arg.at.child("name").error(f'duplicate argument "{arg.name}"', "rename or remove one of the two arguments")
        seen.add(arg.name)
    return declared


def _split_path(path: str) -> list[str]:
    """Split a field path such as `metadata.labels['app']` into its keys. Return an empty list if it is invalid."""
    steps = list[str]()
    end = 0
    for match in _STEP.finditer(path):
        if match.start() != end:
            return []
        end = match.end()
        steps += [part for part in match.groups() if part is not None]
    return steps if end == len(path) else []


def arg_value(arg: DeclaredArg, rollout: Field | None) -> str | Arg:
    """Return the value of an analysis argument.

    Some values, such as secrets, are looked up only when a metric is measured. For those, return an `Arg` that says
    where to find the value. This includes a `fieldRef` into `spec.template`, because the image may change before the
    measurement. Any other `fieldRef` is read from `rollout` now. Raises `Unreadable` after reporting an error.
    """
    if arg.deferred is not None:
        return arg.deferred
    if not arg.field_path:
        return arg.value or ""
    path_field = arg.at.child("valueFrom").child("fieldRef").child("fieldPath")
    if rollout is None:
        remedy = f"replace valueFrom with a value, or pass --arg {arg.name}=VALUE"
        path_field.fail("fieldRef cannot be resolved without a Rollout", remedy)
    steps = _split_path(arg.field_path)
    value: JSON = rollout.value
    for index, step in enumerate(steps):
        child = _child_value(value, step)
        if child is None and steps == ["metadata", "namespace"]:
            child = "default"
        if child is None:
            keys = dict.fromkeys(value) if isinstance(value, dict) else {}
            otherwise = f"{'.'.join(steps[: index + 1])} is not set"
            path_field.fail("field not found in the Rollout", did_you_mean(step, keys, otherwise))
        value = child
    if isinstance(value, dict | list):
        remedy = "extend the path to a single value inside that mapping or list"
        path_field.fail("the path must select a string or a number, not a mapping or a list", remedy)
    if steps[:2] == _TEMPLATE:
        return Arg(arg.name, field=arg.field_path)
    return value if isinstance(value, str) else repr_json(value)


def _child_value(value: JSON, step: str) -> JSON:
    if isinstance(value, dict):
        return value.get(step)
    if isinstance(value, list) and step.isdecimal() and int(step) < len(value):
        return value[int(step)]
    return None


def merge_args(declared: Iterable[DeclaredArg]) -> dict[str, DeclaredArg]:
    """Merge the arguments of several templates by name. Report an error if two templates set different values."""
    merged = dict[str, DeclaredArg]()
    for arg in declared:
        first = merged.get(arg.name)
        if first is None or not first.given:
            merged[arg.name] = arg
        elif arg.given and arg.source != first.source:
            message = f'the argument "{arg.name}" has a different value in another template of this analysis'
            value_field = arg.at.child("value" if arg.value is not None else "valueFrom")
            value_field.error(message, "set the argument in only one template, or use the same value in both", key=True)
    return merged
