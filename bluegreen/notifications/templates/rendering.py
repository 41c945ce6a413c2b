"""Evaluates the syntax tree of a template."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime
from enum import Enum
from typing import Final

from bluegreen.core.spec import JSON
from bluegreen.notifications.templates.errors import ExpressionFailed, TemplateError, excerpt
from bluegreen.notifications.templates.functions import FUNCTIONS, TIME_METHODS, TemplateFunction
from bluegreen.notifications.templates.limits import DEPTH_MAX, ITEM_COST, OUTPUT_MAX, RenderBudget
from bluegreen.notifications.templates.syntax import (
    Body,
    Conditional,
    Constant,
    FieldPath,
    FunctionName,
    LoopJump,
    Operand,
    Pipeline,
    PlainText,
    RangeLoop,
    Statement,
    SyntaxTree,
    TemplateCall,
    VariableName,
)
from bluegreen.notifications.templates.values import is_integer, kind_of, to_text, utf8


class _Absence(Enum):
    NO_VALUE = "<no value>"

    def __bool__(self) -> bool:
        return False


# The value of a missing key. Its fields are missing too, but a field of null (None) is an error. Functions get None.
_NO_VALUE: Final = _Absence.NO_VALUE


class Rendering:
    """One rendering of a template."""

    def __init__(self, tree: SyntaxTree, now: datetime, missing: list[str]) -> None:
        self._tree = tree
        self._now = now.astimezone(UTC)
        self._missing = missing
        self._budget = RenderBudget()
        self._output: list[str] = []
        self._length = 0
        self._depth = 0
        self._offset = 0
        self._scopes: list[dict[str, JSON]] = []

    def run(self, values: JSON) -> str:
        """Return the rendered text, which can always be encoded as UTF-8. Raises `TemplateError`."""
        self._scopes = [{".": values, "$": values}]
        try:
            self._body(self._tree.body)
        except ExpressionFailed as error:
            raise TemplateError(self._tree.text, self._offset, error.cause, error.remedy) from None
        return utf8("".join(self._output)).decode()

    @contextmanager
    def _nested(self, scopes: list[dict[str, JSON]]) -> Iterator[None]:
        """Go one level deeper, with `scopes` as the visible variables."""
        self._depth += 1
        if self._depth > DEPTH_MAX:
            raise ExpressionFailed(f"the template is nested deeper than {DEPTH_MAX} levels", "end the recursion sooner")
        outer = self._scopes
        self._scopes = scopes
        yield
        self._scopes = outer
        self._depth -= 1

    def _body(self, body: Body) -> str:
        """Render statements. Return `break` or `continue` if one of them ended the body, and otherwise ""."""
        for statement in body:
            self._offset = statement.offset
            self._budget.step()
            if jump := self._statement(statement):
                return jump
        return ""

    def _statement(self, statement: Statement) -> str:
        match statement:
            case PlainText():
                self._write(statement.text)
            case Pipeline():
                self._print(statement)
            case TemplateCall():
                self._call_template(statement)
            case LoopJump():
                return statement.keyword
            case Conditional():
                with self._nested([*self._scopes, {}]):
                    return self._conditional(statement)
            case RangeLoop():
                with self._nested([*self._scopes, {}]):
                    return self._loop(statement)
        return ""

    def _write(self, text: str) -> None:
        self._length += len(text)
        if self._length > OUTPUT_MAX:
            raise ExpressionFailed(f"the result is longer than {OUTPUT_MAX} characters", "shorten values with trunc")
        self._output.append(text)

    def _print(self, pipeline: Pipeline) -> None:
        value = self._pipeline(pipeline)
        self._offset = pipeline.offset
        if pipeline.variables:
            return
        if value is _NO_VALUE:
            value = _NO_VALUE.value
            if pipeline.source not in self._missing:
                self._missing.append(pipeline.source)
        self._budget.read(value)
        self._write(to_text(value))

    def _call_template(self, call: TemplateCall) -> None:
        if call.name not in self._tree.definitions:
            raise ExpressionFailed(f'the template "{excerpt(call.name)}" is not defined', "define it in the same text")
        value = self._pipeline(call.pipeline) if call.pipeline else _NO_VALUE
        with self._nested([{".": value, "$": value}]):
            self._body(self._tree.definitions[call.name])

    def _conditional(self, conditional: Conditional) -> str:
        for condition, body in conditional.branches:
            if value := self._pipeline(condition):
                if conditional.keyword == "with":
                    self._scopes[-1]["."] = value
                return self._body(body)
        return self._body(conditional.otherwise)

    def _loop(self, loop: RangeLoop) -> str:
        items = self._pipeline(loop.pipeline)
        self._offset = loop.pipeline.offset
        names = loop.pipeline.variables
        is_empty = True
        for key, item in self._entries(items, len(names)):
            is_empty = False
            self._budget.step()
            for name, value in zip(reversed(names), (item, key), strict=False):
                self._scope_of(name)[name] = value
            self._scopes.append({".": item})
            jump = self._body(loop.body)
            self._scopes.pop()
            if jump == "break":
                break
        # In Go, a `break` in the `else` part ends only this loop, but a `continue` applies to the enclosing one.
        return "continue" if is_empty and self._body(loop.otherwise) == "continue" else ""

    def _entries(self, items: JSON, variables: int) -> Iterable[tuple[JSON, JSON]]:
        if isinstance(items, dict):
            self._budget.spend(sum(ITEM_COST + len(key) for key in items))
            return ((key, items[key]) for key in sorted(items))
        if isinstance(items, list):
            return enumerate(items)
        if is_integer(items) and variables < 2:
            return enumerate(range(items))
        if items is _NO_VALUE:
            return ()
        raise ExpressionFailed(f"cannot range over {kind_of(items)}", "use a list or a map")

    def _scope_of(self, name: str) -> dict[str, JSON]:
        for scope in reversed(self._scopes):
            if name in scope:
                return scope
        raise ExpressionFailed(f"the variable {excerpt(name)} is not defined", "define it with := before this action")

    def _pipeline(self, pipeline: Pipeline) -> JSON:
        piped: list[JSON] = []
        for first, *arguments in pipeline.commands:
            if isinstance(first, Constant) and first.value is None:
                self._offset = first.offset
                raise ExpressionFailed("nil is not a command", "use it only as an argument")
            value = self._evaluate(first, arguments, piped)
            piped = [_NO_VALUE if value is None else value]
        for name in pipeline.variables:
            (self._scope_of(name) if pipeline.assigns else self._scopes[-1])[name] = piped[0]
        return piped[0]

    def _evaluate(self, operand: Operand, arguments: Sequence[Operand] = (), piped: Sequence[JSON] = ()) -> JSON:
        """Return the value of an operand. `piped` has the result of the previous command, if there is one."""
        self._offset = operand.offset
        self._budget.step()
        if isinstance(operand, FunctionName):
            return self._call(operand.offset, operand.name, FUNCTIONS[operand.name], arguments, piped)
        if isinstance(operand, FieldPath):
            return self._fields(operand, arguments, piped)
        if arguments or piped:
            raise ExpressionFailed("this value is not a function, but has arguments", "put the function's name first")
        if isinstance(operand, Constant):
            return operand.value
        if isinstance(operand, VariableName):
            return self._scope_of(operand.name)[operand.name]
        with self._nested(self._scopes):
            return self._pipeline(operand)

    def _call(
        self, offset: int, name: str, function: TemplateFunction, arguments: Sequence[Operand], piped: Sequence[JSON]
    ) -> JSON:
        values = []
        for argument in arguments:
            values.append(self._evaluate(argument))
            if name in ("and", "or") and bool(values[-1]) == (name == "or"):
                return values[-1]
        self._offset = offset
        try:
            given = [None if value is _NO_VALUE else value for value in (*values, *piped)]
            return function.call(given, self._budget, self._now)
        except ExpressionFailed as error:
            raise ExpressionFailed(f"{name}: {error.cause}", error.remedy) from None

    def _fields(self, path: FieldPath, arguments: Sequence[Operand], piped: Sequence[JSON]) -> JSON:
        value = self._evaluate(path.base)
        self._offset = path.offset
        self._budget.spend(len(path.names) * ITEM_COST)
        for number, name in enumerate(path.names, start=1):
            is_last = number == len(path.names)
            if value is _NO_VALUE:
                break
            if isinstance(value, datetime) and name in TIME_METHODS:
                given = (arguments, [*piped, value]) if is_last else ((), [value])
                value = self._call(path.offset, name, TIME_METHODS[name], *given)
            elif not isinstance(value, dict):
                kind = "null" if value is None else kind_of(value)
                remedy = "select an item with index or range" if isinstance(value, list) else "check the path"
                raise ExpressionFailed(f"{excerpt(path.source)}: {kind} has no field {excerpt(name)}", remedy)
            elif is_last and (arguments or piped):
                cause = f"{excerpt(path.source)} is not a function, but has arguments"
                raise ExpressionFailed(cause, "put the function's name first")
            else:
                value = value.get(name, _NO_VALUE)
        return value
