"""A recursive descent parser for Go's template language."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from bluegreen.errors import did_you_mean
from bluegreen.notifications.templates.errors import TemplateError, excerpt
from bluegreen.notifications.templates.functions import FUNCTIONS
from bluegreen.notifications.templates.limits import DEPTH_MAX, TEMPLATE_MAX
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
from bluegreen.notifications.templates.tokens import TemplateToken, literal_value, tokenize

_CONSTANTS: Final = {"true": True, "false": False, "nil": None}
_KEYWORDS: Final = ("if", "with", "range", "else", "end", "break", "continue", "define", "block", "template")


class TemplateParser:
    """Parses one template. The constructor and `parse` raise `TemplateError`."""

    def __init__(self, text: str) -> None:
        self._text = text
        if len(text) > TEMPLATE_MAX:
            raise self._error(0, f"the template has {len(text)} characters", f"shorten it to {TEMPLATE_MAX}")
        self._tokens = list(tokenize(text))
        self._position = 0
        self._depth = 0
        self._in_loop = False
        self._variables = [".", "$"]
        self._definitions: dict[str, Body] = {}

    def parse(self) -> SyntaxTree:
        """Return the syntax tree."""
        body = self._body()
        if self._peek().kind != "eof":
            stray = self._peek(1)
            raise self._error(stray.offset, f"{stray.text} has no matching if, with or range", "remove it")
        return SyntaxTree(self._text, body, self._definitions)

    def _error(self, offset: int, cause: str, remedy: str) -> TemplateError:
        return TemplateError(self._text, offset, cause, remedy)

    def _unexpected(self, remedy: str) -> TemplateError:
        token = self._peek()
        return self._error(token.offset, f"unexpected {excerpt(token.text.strip())}", remedy)

    def _peek(self, ahead: int = 0) -> TemplateToken:
        return self._tokens[min(self._position + ahead, len(self._tokens) - 1)]

    def _next(self) -> TemplateToken:
        self._position += 1
        return self._peek(-1)

    def _accept(self, *texts: str) -> bool:
        """Consume the next tokens if they are exactly `texts`."""
        found = all(self._peek(ahead).text == text for ahead, text in enumerate(texts))
        self._position += len(texts) if found else 0
        return found

    def _close_action(self) -> None:
        if self._peek().kind != "end":
            raise self._unexpected("close the action with }}")
        self._next()

    def _close_block(self, keyword: TemplateToken) -> None:
        if self._peek().kind == "eof":
            raise self._error(keyword.offset, f"this {keyword.text} is not closed", "add {{end}}")
        self._next()
        if not self._accept("end"):
            raise self._unexpected(f"close the {keyword.text} with {{{{end}}}} first")
        self._close_action()

    @contextmanager
    def _nested(self, offset: int) -> Iterator[None]:
        self._depth += 1
        if self._depth > DEPTH_MAX:
            raise self._error(offset, f"the template is nested deeper than {DEPTH_MAX} levels", "simplify it")
        yield
        self._depth -= 1

    def _body(self) -> Body:
        """Parse statements up to the next `else`, `end` or the end of the text, and leave that unread."""
        statements: list[Statement] = []
        while (token := self._peek()).kind != "eof":
            if token.kind == "start" and self._peek(1).text in ("else", "end"):
                break
            self._next()
            if token.kind == "text":
                statements.append(PlainText(token.offset, token.text))
            elif self._peek().text == "define" and not self._depth:
                keyword = self._next()
                name = self._template_name()
                self._close_action()
                self._define(keyword, name)
            else:
                statements.append(self._action())
        return tuple(statements)

    def _action(self) -> Statement:
        keyword = self._peek()
        if self._accept("if") or self._accept("with") or self._accept("range"):
            known = len(self._variables)
            with self._nested(keyword.offset):
                block = self._loop(keyword) if keyword.text == "range" else self._conditional(keyword)
            del self._variables[known:]
            self._close_block(keyword)
            return block
        if self._accept("break") or self._accept("continue"):
            if not self._in_loop:
                raise self._error(keyword.offset, f"{keyword.text} is outside of a range", "remove it")
            self._close_action()
            return LoopJump(keyword.offset, keyword.text)
        if self._accept("template") or self._accept("block"):
            name = self._template_name()
            pipeline = None if keyword.text == "template" and self._peek().kind == "end" else self._pipeline()
            self._close_action()
            if keyword.text == "block":
                self._define(keyword, name)
            return TemplateCall(keyword.offset, name, pipeline)
        return self._closed_pipeline()

    def _conditional(self, keyword: TemplateToken) -> Conditional:
        branches = [(self._closed_pipeline(), self._body())]
        while self._accept("{{", "else", keyword.text):
            branches.append((self._closed_pipeline(), self._body()))
        return Conditional(keyword.offset, keyword.text, tuple(branches), self._otherwise())

    def _loop(self, keyword: TemplateToken) -> RangeLoop:
        pipeline = self._closed_pipeline(variables_max=2)
        was_in_loop = self._in_loop
        self._in_loop = True
        body = self._body()
        self._in_loop = was_in_loop
        return RangeLoop(keyword.offset, pipeline, body, self._otherwise())

    def _otherwise(self) -> Body:
        if not self._accept("{{", "else"):
            return ()
        self._close_action()
        return self._body()

    def _template_name(self) -> str:
        if self._peek().kind != "string":
            raise self._unexpected("write the template's name in double quotes")
        return str(literal_value(self._text, self._next()))

    def _define(self, keyword: TemplateToken, name: str) -> None:
        outer = (self._variables, self._in_loop)
        self._variables = [".", "$"]
        self._in_loop = False
        with self._nested(keyword.offset):
            body = self._body()
        self._variables, self._in_loop = outer
        self._close_block(keyword)
        if name not in self._definitions or _is_blank(self._definitions[name]):
            self._definitions[name] = body
        elif not _is_blank(body):
            raise self._error(keyword.offset, f'the template "{excerpt(name)}" is defined twice', "rename one")

    def _closed_pipeline(self, variables_max: int = 1) -> Pipeline:
        pipeline = self._pipeline(variables_max)
        self._close_action()
        return pipeline

    def _pipeline(self, variables_max: int = 1) -> Pipeline:
        start = self._peek().offset
        variables = self._declared(variables_max)
        assigns = bool(variables) and self._peek(-1).text == "="
        self._variables += variables
        commands = [self._command()]
        while self._accept("|") and not self._ends_pipeline():
            commands.append(self._command())
            first = commands[-1][0]
            if isinstance(first, Constant) or first == VariableName(first.offset, "."):
                raise self._error(first.offset, "a value is piped into another value", "put a function after the |")
        return Pipeline(start, tuple(commands), self._text[start : self._peek(-1).end], variables, assigns)

    def _declared(self, variables_max: int) -> tuple[str, ...]:
        """Consume `$a :=`, `$a =` or `$a, $b :=` if that is next, and return the names."""
        for count in range(1, variables_max + 1):
            if not self._peek(2 * count - 2).text.startswith("$"):
                break
            separator = self._peek(2 * count - 1).text
            if separator in (":=", "="):
                return tuple([self._next().text for _ in range(2 * count)][::2])
            if separator != ",":
                break
        return ()

    def _ends_pipeline(self) -> bool:
        return self._peek().kind == "end" or self._peek().text == ")"

    def _command(self) -> tuple[Operand, ...]:
        operands = [self._operand()]
        while not self._ends_pipeline() and self._peek().text != "|":
            if self._touches() and self._peek().text not in ("=", ":=", ","):
                raise self._unexpected("separate arguments with spaces; use index for a key that is not a plain word")
            operands.append(self._operand())
        return tuple(operands)

    def _touches(self) -> bool:
        """Return True if there is no space before the next token."""
        return self._peek(-1).end == self._peek().offset

    def _operand(self) -> Operand:
        first = self._peek()
        names = [self._next().text[1:]] if first.kind == "field" else []
        base = VariableName(first.offset, ".") if names else self._term()
        while self._peek().kind == "field" and self._touches():
            if isinstance(base, Constant) or first.text == ".":
                raise self._unexpected("only maps have fields")
            names.append(self._next().text[1:])
        if not names:
            return base
        return FieldPath(first.offset, base, tuple(names), self._text[first.offset : self._peek(-1).end])

    def _term(self) -> Operand:
        token = self._peek()
        if self._accept("("):
            with self._nested(token.offset):
                pipeline = self._pipeline()
            if not self._accept(")"):
                raise self._error(token.offset, "the parenthesis is not closed", "add )")
            return pipeline
        if token.kind in ("string", "character", "number"):
            return Constant(token.offset, literal_value(self._text, self._next()))
        if token.kind == "variable":
            if token.text not in self._variables:
                name = excerpt(token.text)
                raise self._error(token.offset, f"the variable {name} is not defined", f"define it with {name} := ...")
            return VariableName(token.offset, self._next().text)
        if token.kind == "word" and token.text not in _KEYWORDS:
            return self._word(self._next())
        raise self._unexpected("compare with eq" if token.text == "=" else "write a value or a function here")

    def _word(self, token: TemplateToken) -> Operand:
        if token.text in _CONSTANTS:
            return Constant(token.offset, _CONSTANTS[token.text])
        if token.text not in FUNCTIONS:
            remedy = "a field starts with a dot; docs/reference/notifications.md lists the functions"
            cause = f"the function {excerpt(token.text)} is not supported"
            raise self._error(token.offset, cause, did_you_mean(token.text, FUNCTIONS, remedy))
        return FunctionName(token.offset, token.text)


def _is_blank(body: Body) -> bool:
    return all(isinstance(statement, PlainText) and statement.text.isspace() for statement in body)
