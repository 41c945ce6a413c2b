"""Splits a template into tokens, and decodes its string and number literals."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator
from typing import Final

from attrs import frozen

from bluegreen.notifications.templates.errors import TemplateError, excerpt
from bluegreen.notifications.templates.values import INT_MAX, utf8

_SPACE: Final = " \t\r\n"
_OPEN: Final = re.compile(r"\{\{(-[ \t\r\n])?")
_CLOSE: Final = re.compile(r"([ \t\r\n]-)?\}\}")
_TOKEN: Final = re.compile(
    r"""(?P<end>[ \t\r\n]-\}\}[ \t\r\n]*|\}\})
    |(?P<space>[ \t\r\n])
    |(?P<string>"(?:[^"\\\n]|\\.)*"|`[^`]*`)
    |(?P<character>'(?:[^'\\\n]|\\.)*')
    |(?P<number>[+-]?\.?[0-9](?:[eE][+-]|[\w.])*)
    |(?P<field>\.\w+)
    |(?P<variable>\$\w*|\.)
    |(?P<word>\w+)
    |(?P<symbol>:=|[=|(),])""",
    re.VERBOSE,
)
_OPERAND_START: Final = re.compile(r"""[$"'`+-]""")
_ESCAPE: Final = re.compile(rb"\\(x[0-9a-fA-F]{2}|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8}|[0-3][0-7]{2}|.)")
_ESCAPED: Final = dict(zip(b"abfnrtv\\", b"\a\b\f\n\r\t\v\\", strict=True))
_REMEDIES: Final = {
    "[": "use index, as in (index .containers 0).image",
    "-": 'use index for a key with a dash, as in index .labels "my-key"; to trim space, write {{- and -}}',
    "/": 'use index for a key with a slash, as in index .annotations "example.com/key"',
    '"': "close the string on the same line",
    "`": "close the string",
    "'": "write strings in double quotes",
    "}": "close the action with }}",
    "{": "close the previous action with }}",
}


@frozen
class TemplateToken:
    """One token. `kind` is `text`, `start`, `eof`, or the name of a group in `_TOKEN`."""

    kind: str
    text: str
    offset: int

    @property
    def end(self) -> int:
        """Return the offset after the token."""
        return self.offset + len(self.text)


def tokenize(text: str) -> Iterator[TemplateToken]:
    """Yield the tokens of a template, without comments and spaces in actions. The last token is `eof`."""
    offset = 0
    while opening := _OPEN.search(text, offset):
        plain = text[offset : opening.start()]
        if plain := plain.rstrip(_SPACE) if opening[1] else plain:
            yield TemplateToken("text", plain, offset)
        if text.startswith("/*", opening.end()):
            offset = _skip_comment(text, opening.end())
            continue
        yield TemplateToken("start", "{{", opening.start())
        for token in _action(text, opening.start(), opening.end()):
            offset = token.end
            yield token
    if offset < len(text):
        yield TemplateToken("text", text[offset:], offset)
    yield TemplateToken("eof", "", len(text))


def _skip_comment(text: str, start: int) -> int:
    end = text.find("*/", start + 2)
    closing = _CLOSE.match(text, end + 2) if end >= 0 else None
    if not closing:
        raise TemplateError(text, start, "the comment is not closed", "end it with */}}")
    return len(text) - len(text[closing.end() :].lstrip(_SPACE)) if closing[1] else closing.end()


def _action(text: str, start: int, offset: int) -> Iterator[TemplateToken]:
    while found := _TOKEN.match(text, offset):
        kind = str(found.lastgroup)
        if kind != "space":
            yield TemplateToken(kind, found[0], offset)
        if kind == "end":
            return
        offset = found.end()
        if kind == "word" and _OPERAND_START.match(text, offset):
            raise TemplateError(text, offset, f"unexpected character {text[offset]!r}", "put a space before it")
    if offset == len(text):
        raise TemplateError(text, start, "the action is not closed", "end it with }}")
    remedy = _REMEDIES.get(text[offset], "Go templates have no operators; use functions such as eq, and, add")
    raise TemplateError(text, offset, f"unexpected character {text[offset]!r}", remedy)


def literal_value(text: str, token: TemplateToken) -> str | float:
    """Return the value of a string, character or number token of the template `text`."""
    try:
        if token.kind == "number":
            return _number(token.text)
        string = _unquote(token.text)
        return string if token.kind == "string" else ord(string)
    except ValueError, TypeError, OverflowError:
        remedy = {
            "number": "write a number that fits in 64 bits, such as 42 or 1.5",
            "string": "double each backslash, or write the string in backquotes",
            "character": "write strings in double quotes",
        }[token.kind]
        raise TemplateError(text, token.offset, f"invalid {token.kind} {excerpt(token.text)}", remedy) from None


def _number(source: str) -> float:
    if not source.isascii():
        raise ValueError(source)
    if re.fullmatch(r"[+-]?0[0-7_]+", source):
        number: float = int(source, 8)
    elif re.fullmatch(r"[+-]?(0[xXoObB]\w+|[0-9_]+)", source):
        number = int(source, 0)
    else:
        number = float(source)
    if not (-INT_MAX - 1 <= number <= INT_MAX if isinstance(number, int) else math.isfinite(number)):
        raise ValueError(source)
    return number


def _unquote(source: str) -> str:
    if source[0] == "`":
        return source[1:-1].replace("\r", "")

    def unescape(found: re.Match[bytes]) -> bytes:
        code = found[1]
        if len(code) == 1:
            if code[0] not in _ESCAPED and code != source[0].encode():
                raise ValueError(source)
            return bytes([_ESCAPED.get(code[0], code[0])])
        if code[:1] in b"uU":
            return chr(int(code[1:], 16)).encode()
        return bytes([int(code[1:], 16) if code[:1] == b"x" else int(code, 8)])

    return _ESCAPE.sub(unescape, utf8(source[1:-1])).decode(errors="replace")
