"""The syntax tree of a template. Each `offset` is a position in the template's text."""

from __future__ import annotations

from collections.abc import Mapping

from attrs import frozen


@frozen
class Constant:
    """A string, a number, a boolean or `nil`."""

    offset: int
    value: str | float | bool | None


@frozen
class VariableName:
    """A variable such as `$` or `$image`. The name `.` is the current value."""

    offset: int
    name: str


@frozen
class FunctionName:
    """The name of a function."""

    offset: int
    name: str


@frozen
class FieldPath:
    """Fields that are looked up in another operand, such as `$item.metadata.name`. `source` is the whole expression."""

    offset: int
    base: Operand
    names: tuple[str, ...]
    source: str


@frozen
class Pipeline:
    """Commands joined by `|`. A command is a function and its arguments, or one operand.

    The result is stored in `variables`. They are new (`:=`), unless `assigns` is True (`=`).
    """

    offset: int
    commands: tuple[tuple[Operand, ...], ...]
    source: str
    variables: tuple[str, ...] = ()
    assigns: bool = False


@frozen
class PlainText:
    """Text outside of actions."""

    offset: int
    text: str


@frozen
class Conditional:
    """An `if` or a `with`. `branches` has a condition and a body for it, and for each `else if` or `else with`."""

    offset: int
    keyword: str
    branches: tuple[tuple[Pipeline, Body], ...]
    otherwise: Body


@frozen
class RangeLoop:
    """A `range`. `otherwise` is rendered if there are no items."""

    offset: int
    pipeline: Pipeline
    body: Body
    otherwise: Body


@frozen
class LoopJump:
    """A `break` or a `continue`."""

    offset: int
    keyword: str


@frozen
class TemplateCall:
    """A `template` action, or the call that a `block` makes."""

    offset: int
    name: str
    pipeline: Pipeline | None


@frozen
class SyntaxTree:
    """A whole template, and the named templates that it defines."""

    text: str
    body: Body
    definitions: Mapping[str, Body]


Operand = Constant | VariableName | FunctionName | FieldPath | Pipeline
Statement = PlainText | Pipeline | Conditional | RangeLoop | LoopJump | TemplateCall
type Body = tuple[Statement, ...]
