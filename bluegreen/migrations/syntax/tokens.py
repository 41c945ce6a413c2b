"""Splits a script into statements, and each statement into a tree of tokens.

The tokenizer is our own because migrations are scripts for a client, not only SQL. Of the 41 scripts in
tests/migrations/tricky_scripts.py, this module reads all correctly. The tokenizer of sqlglot 30.41, split at semicolons
outside brackets, reads 27. It does not know COPY data, psql commands, DELIMITER, changesets or BEGIN ... END bodies,
and it discards MySQL's executable comments, which hides statements.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import lru_cache
from itertools import pairwise
from typing import Final, NamedTuple

from attrs import Factory, define

from bluegreen.migrations.report import Dialect, MigrationError, MigrationScript

DEPTH_MAX: Final = 100
DELIMITER_MAX: Final = 16

# The keys of tokens that are neither words nor punctuation.
STRING: Final = "'"
QUOTED: Final = '"'
NUMBER: Final = "0"
GROUP: Final = "("
COMMAND: Final = "\\"


class SqlToken(NamedTuple):
    """A word, a literal, a punctuation mark, or a pair of brackets with the tokens between them.

    `key` is a word in upper case, the mark itself, or one of the constants above. `text` has no quotes around a name.
    """

    key: str
    text: str
    is_name: bool = False
    inner: Sequence[SqlToken] = ()


@define
class SqlStatement:
    """A statement, with the comments above it, inside it and after it on its last line, each with its line number.

    A statement without tokens carries the comments at the end of a script. `allowances` has the reason for each
    allowed rule, once the comments have been read. `migration` has the names of the Liquibase changeset or the Alembic
    revision that the statement belongs to.
    """

    line: int = 0
    tokens: list[SqlToken] = Factory(list)
    comments: list[tuple[int, str]] = Factory(list)
    allowances: dict[str, str] = Factory(dict)
    is_malformed: bool = False
    migration: tuple[str, ...] = ()


# All repetitions are possessive, so that no input makes a pattern backtrack.
_PLAIN = r"'(?>[^']++|'')*+'"
_ESCAPED = r"'(?>[^'\\]++|\\.|'')*+'"
_DOUBLE = r'"(?>[^"]++|"")*+"'
_BACKTICKS = r"`(?>[^`]++|``)*+`"
# ASCII letters, the underscore and everything beyond ASCII. A negated class compiles much faster than a large range.
_LETTER = r"[^\x00-@\[-^`{-\x7f]"
_LETTER_OR_DIGIT = r"[^\x00-/:-@\[-^`{-\x7f]"
_PLACEHOLDER = r"\$\{[\w.:-]{1,200}+\}"
_OWN_PATTERNS: Final = {
    # PostgreSQL continues a string after a line break, and the continuation of E'...' has escapes too.
    Dialect.POSTGRES: rf"""(?P<comment>--[^\n]*+)|(?P<block>/\*)
        |(?P<string>[eE]{_ESCAPED}(?>[ \t]*+(?>--[^\n]*+)?+\n(?>\s++|--[^\n]*+)*+{_ESCAPED})*+
            |(?:[uU]&|[bBxXnN])?{_PLAIN})
        |(?P<quoted>{_DOUBLE})|(?P<dollar>\$(?:{_LETTER}{_LETTER_OR_DIGIT}*+)?\$)|(?P<command>\\\\|\\[^\n\\]*+)
        |(?P<open>[(\[])|(?P<close>[)\]])|(?P<unclosed>[eE]?'|")""",
    # MySQL needs a space after `--`, but migration tools remove their own comments, such as `--changeset`.
    Dialect.MYSQL: rf"""(?P<comment>(?:\#|--(?=[\s>]|\Z|changeset|rollback)|^--)[^\n]*+)
        |(?P<executable>/\*M?!(?!999999)\d*+)|(?P<block>/\*)|(?P<resume>\*/(?!\*))|(?P<string>[bBxXnN]?{_ESCAPED})
        |(?P<quoted>{_BACKTICKS}|"(?>[^"\\]++|\\.|"")*+")|(?P<open>\()|(?P<close>\))|(?P<unclosed>['"`])""",
    Dialect.SQLITE: rf"""(?P<comment>--[^\n]*+)|(?P<block>/\*)|(?P<string>[xX]?{_PLAIN})
        |(?P<quoted>{_DOUBLE}|{_BACKTICKS}|\[[^\]]*+\])|(?P<open>\()|(?P<close>\))|(?P<unclosed>['"`\[])""",
}
_COMMENT_MARK = re.compile(r"/\*|\*/")
_DELIMITER = re.compile(r"[ \t]++(\S++)")
_COPY_DATA = re.compile(r"[ \t]*+(?:--[^\n]*+)?\n")
_COPY_END = re.compile(r"^\\\.[ \t]*+$", re.MULTILINE)
_PSQL_COPY = re.compile(r"\\copy\s.*\bfrom\s++stdin\b", re.IGNORECASE)
_CHANGESET = re.compile(r"--\s*+changeset\s++([^\s:]*+:\S*+)", re.IGNORECASE)
_REVISION = re.compile(r"-- Running upgrade [^>]*+> (\S++)")
_END_DELIMITER = re.compile(r"\bendDelimiter:\"?(?:\\n)?([^\s\"]++)", re.IGNORECASE)
_TOOL_BOUNDARY = re.compile(r"--\s*+(?:\+goose StatementEnd|\+migrate StatementEnd|> statement-breakpoint)")
_ROUTINES: Final = frozenset({"TRIGGER", "FUNCTION", "PROCEDURE", "EVENT"})
_NOT_ROUTINES: Final = frozenset({"TABLE", "VIEW", "INDEX", GROUP})
_CONTROL_FLOW: Final = frozenset({"IF", "LOOP", "WHILE", "REPEAT", "CASE", "FOR"})


@lru_cache(maxsize=32)
def _pattern(dialect: Dialect, delimiter: str) -> re.Pattern[str]:
    """Compile the pattern of one token. `delimiter` is the pattern of a custom end of statement, or empty."""
    first = f"(?P<delimiter>{delimiter})|" if delimiter else ""
    guard = f"(?!{delimiter})" if delimiter else ""
    word = rf"(?:{_PLACEHOLDER}|{_LETTER})(?>{guard}(?:{_PLACEHOLDER}|{_LETTER_OR_DIGIT}|\$))*+"
    # A MySQL name may start with digits.
    digits = r"\d*+" if dialect is Dialect.MYSQL else ""
    return re.compile(
        rf"""[ \t\n\f\v]*+(?:{first}{_OWN_PATTERNS[dialect]}|(?P<word>{digits}{word})
            |(?P<number>\d++(?>\.\d*+)?+(?>[eE][-+]?\d++)?+)|(?P<semicolon>;)|(?P<mark>::|.)|(?P<end>\Z))""",
        re.VERBOSE | re.DOTALL | re.MULTILINE,
    )


@lru_cache(maxsize=1024)
def _word(text: str) -> SqlToken:
    return SqlToken(text.upper() if text.isascii() else text, text, True)


def read_statements(script: MigrationScript, dialect: Dialect) -> list[SqlStatement]:
    """Split a script into statements. Raise `MigrationError` if it is unclear where one of them ends."""
    return _ScriptReader(script, dialect).read()


def _is_routine(tokens: Sequence[SqlToken]) -> bool:
    """Return True if the statement defines something that can have a body with semicolons."""
    if tokens[0].key != "CREATE":
        return False
    for index, token in enumerate(tokens[1:14]):
        if token.key in _ROUTINES:
            return True
        if token.key in _NOT_ROUTINES and tokens[index].key != "CURRENT_USER":
            break
    return False


class _ScriptReader:
    """The state of reading one script. Each `_on_` method handles the group of the pattern with the same name."""

    def __init__(self, script: MigrationScript, dialect: Dialect) -> None:
        self._name = script.name
        self._text = script.text.removeprefix("\ufeff").replace("\r\n", "\n").replace("\r", "\n")
        self._dialect = dialect
        self._delimiter = ""
        self._pattern = _pattern(dialect, "")
        self._start = 0
        self._position = 0
        self._counted = 0
        self._line_number = 1
        self._done: list[SqlStatement] = []
        self._last_end_line = 0
        self._statement = SqlStatement()
        self._tokens = self._statement.tokens
        self._outer: list[tuple[list[SqlToken], int]] = []
        self._blocks = 0
        self._segment = 0
        self._executable_line = 0
        self._migration: tuple[str, ...] = ()

    def read(self) -> list[SqlStatement]:
        handlers = {name[4:]: getattr(self, name) for name in vars(_ScriptReader) if name.startswith("_on_")}
        while (match := self._pattern.match(self._text, self._position)) and (kind := match.lastgroup) != "end":
            assert kind is not None
            self._start, self._position = match.span(kind)
            if kind == "word" and self._statement.line:  # Most tokens take this shortcut.
                self._tokens.append(_word(match[kind]))
            else:
                handlers[kind](match[kind])
        if self._executable_line:
            raise self._error("a comment is never closed", "add the missing */", self._executable_line)
        self._finish()
        if self._statement.comments:
            self._statement.migration = self._migration
            self._done.append(self._statement)
        return self._done

    def _line(self) -> int:
        self._line_number += self._text.count("\n", self._counted, self._start)
        self._counted = self._start
        return self._line_number

    def _error(self, message: str, remedy: str, line: int = 0) -> MigrationError:
        remedy = f"{remedy}, or check that the dialect is {self._dialect}"
        return MigrationError(message, remedy=remedy, file=self._name, line=line or self._line())

    def _add(self, token: SqlToken) -> None:
        if not self._statement.line:
            self._statement.line = self._line()
        self._tokens.append(token)

    def _on_word(self, text: str) -> None:
        """Handle the first word of a statement."""
        is_directive = _word(text).key == "DELIMITER" and self._dialect is Dialect.MYSQL
        if is_directive and (match := _DELIMITER.match(self._text, self._position)):
            self._position = match.end()
            self._set_delimiter(match[1].strip("'\"`"))
        else:
            self._add(_word(text))

    def _set_delimiter(self, delimiter: str, suffix: str = "") -> None:
        if len(delimiter) > DELIMITER_MAX:
            raise self._error(f"the delimiter has more than {DELIMITER_MAX} characters", "use a shorter one")
        self._delimiter = "" if delimiter in ("", ";") else re.escape(delimiter) + suffix
        self._pattern = _pattern(self._dialect, self._delimiter)

    def _on_quoted(self, text: str) -> None:
        self._add(SqlToken(QUOTED, text[1:-1].replace(text[-1] * 2, text[-1]), True))

    def _on_string(self, text: str) -> None:
        self._add(SqlToken(STRING, text[text.index("'") + 1 : -1]))

    def _on_number(self, text: str) -> None:
        self._add(SqlToken(NUMBER, text))

    def _on_mark(self, text: str) -> None:
        if text == COMMAND:
            self._statement.is_malformed = True
        self._add(SqlToken(text, text))

    def _on_dollar(self, tag: str) -> None:
        end = self._text.find(tag, self._position)
        if end < 0:
            raise self._error("a dollar quote is never closed", "add the closing tag")
        self._add(SqlToken(STRING, self._text[self._position : end]))
        self._position = end + len(tag)

    def _on_unclosed(self, _text: str) -> None:
        raise self._error("a quote is never closed", "add the closing quote")

    def _on_open(self, text: str) -> None:
        if len(self._outer) == DEPTH_MAX:
            raise self._error(f"brackets are nested more than {DEPTH_MAX} deep", "simplify the statement")
        inner: list[SqlToken] = []
        self._add(SqlToken(text, text, False, inner))
        self._outer.append((self._tokens, self._line()))
        self._tokens = inner

    def _on_close(self, text: str) -> None:
        if self._outer:
            self._tokens = self._outer.pop()[0]
            if self._tokens[-1].key + text in ("()", "[]"):
                return
        self._add(SqlToken(text, text))
        self._statement.is_malformed = True

    def _on_comment(self, text: str) -> None:
        if changeset := _CHANGESET.match(text):
            # A Liquibase changeset needs no final semicolon, and its delimiter counts only at the end of a line.
            self._finish()
            # A changelog writes AUTHOR:ID, and `update-sql` writes FILE::ID::AUTHOR.
            self._migration = (changeset[1], ":".join(changeset[1].split("::")[:0:-1]))
            custom = _END_DELIMITER.search(text)
            self._set_delimiter(custom[1] if custom else "", r"(?=[ \t]*+$)")
        elif revision := _REVISION.match(text):
            self._finish()
            self._migration = (revision[1],)
        elif _TOOL_BOUNDARY.match(text):
            self._finish()
        else:
            self._keep_comment(text)

    def _keep_comment(self, text: str) -> None:
        line = self._line()
        is_trailing = line == self._last_end_line and not self._statement.line
        (self._done[-1] if is_trailing else self._statement).comments.append((line, text))

    def _on_block(self, _text: str) -> None:
        depth = 1
        while depth:
            if self._dialect is Dialect.POSTGRES:
                mark = _COMMENT_MARK.search(self._text, self._position)
                found = mark.start() if mark else -1
            else:
                found = self._text.find("*/", self._position)
            if found < 0:
                raise self._error("a comment is never closed", "add the missing */")
            depth += 1 if self._text[found] == "/" else -1
            self._position = found + 2
        self._keep_comment(self._text[self._start : self._position])

    def _on_executable(self, _text: str) -> None:
        self._executable_line = self._line()

    def _on_resume(self, text: str) -> None:
        if not self._executable_line:
            self._on_mark(text)
        self._executable_line = 0

    def _on_command(self, text: str) -> None:
        self._finish()
        self._add(SqlToken(COMMAND, text))
        self._finish()
        if _PSQL_COPY.match(text):
            self._skip_copy_data()

    def _on_delimiter(self, _text: str) -> None:
        self._count_blocks()
        self._blocks = 0
        self._finish()

    def _on_semicolon(self, text: str) -> None:
        tokens = self._statement.tokens
        if self._outer:
            self._statement.is_malformed |= not any(token.key == "RULE" for token in tokens[1:4])
            self._add(SqlToken(text, text))
            return
        self._count_blocks()
        if self._blocks:
            self._add(SqlToken(text, text))
            self._segment = len(tokens)
            return
        self._finish()
        is_copy = self._dialect is Dialect.POSTGRES and tokens and tokens[0].key == "COPY"
        if is_copy and ("FROM", "STDIN") in pairwise(token.key for token in tokens):
            self._skip_copy_data()

    def _count_blocks(self) -> None:
        """Count the BEGIN ... END blocks that a routine has opened and closed since its last semicolon."""
        tokens = self._statement.tokens
        if not tokens or not _is_routine(tokens):
            return
        keys = [";", *(token.key for token in tokens[self._segment :]), ";"]
        self._segment = len(tokens)
        for before, key, after in zip(keys, keys[1:], keys[2:], strict=False):
            if key == "BEGIN" and self._opens_block(before, after):
                self._blocks += 1
            elif key == "END" and before in (";", "BEGIN", "ATOMIC") and after not in _CONTROL_FLOW:
                self._blocks = max(0, self._blocks - 1)
        if self._delimiter and "BEGIN" not in keys and ("ROW", "IF") in pairwise(keys):
            self._blocks += 1

    def _opens_block(self, before: str, after: str) -> bool:
        if self._dialect is Dialect.POSTGRES:
            return after == "ATOMIC"
        if self._dialect is Dialect.SQLITE and self._blocks:
            return False
        # `begin` can also be the name of a column.
        return before not in (".", ",", "SET", "SELECT", "=") and after not in ("=", ",", ";", "FROM")

    def _skip_copy_data(self) -> None:
        data = _COPY_DATA.match(self._text, self._position)
        end = _COPY_END.search(self._text, data.end()) if data else None
        if end is None:
            raise self._error("the rows of COPY have no end", r"start them on the next line, and end them with \.")
        self._position = end.end()

    def _finish(self) -> None:
        if self._outer:
            raise self._error("a bracket is never closed", "add the closing bracket", self._outer[0][1])
        if self._blocks:
            self._count_blocks()
        if self._blocks:
            raise self._error("a BEGIN has no END", "add the missing END", self._statement.line)
        self._segment = 0
        if self._statement.tokens:
            self._statement.migration = self._migration
            self._done.append(self._statement)
            self._last_end_line = self._line()
            self._statement = SqlStatement()
            self._tokens = self._statement.tokens
