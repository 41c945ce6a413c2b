"""Masks secrets in the manifest lines and messages that errors quote.

The manifest may be too broken to parse, so secrets are found by pattern. Each character becomes `*`, which keeps column
positions. In case of doubt, too much is masked.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from itertools import pairwise

from bluegreen.ports.passwords import SECRET_NAME

# An unquoted secret continues after a comma or bracket, unless a space, punctuation or the next field follows.
_VALUE = r"""(?P<secret> "(?:[^"\\]|\\.)*"? | '[^']*'?
    | [^\s,}\]"'] (?: [^,}\]]++ | [,}\]]++ (?! [\s{\["'] | (?<=,) [\w-]++ : \s | $ ) )* )"""

# A value that only refers to a variable or an argument is no secret.
_PLACEHOLDER = r"""["']? (?: \{\{ [\w. -]++ }} | \$ [({]? [A-Z_][A-Z0-9_]*+ [)}]? ) (?: [\s"'&,\]] | $ )"""

# Environment variable values, and fields or headers named like secrets. Misspellings of `value` count too. A reference
# to a Secret holds only its name, and is not masked.
_FIELD = re.compile(
    rf"""(?ix) (?<![\w-]) ["']?
        (?! secretName ["']? \s* : | (?: secretKeyRef | secretRef | imagePullSecrets ) ["']? \s* : \s* [{{\[] )
        (?: v[aleu]{{2,5}} | {SECRET_NAME} )
        ["']? \s* [:=] \s*"""
    + _VALUE
)
_URL_USER = re.compile(r"""://(?P<secret>[^\s/@"']*)@""")
# Invalid URLs: the password contains a slash, or the scheme is missing. The length limit keeps the search linear.
_SLASH_IN_PASSWORD = re.compile(r"""://(?P<secret>[^\s/@"':]*+:[^\s@"']{0,256}+)@""")
_NO_SCHEME = re.compile(
    r"""(?ix) (?: url | address ) ["']? : \s*+ ["']? (?P<secret> [^\s/@"':]++ : (?!//) [^\s@"']{0,256}+ ) @"""
)
_NO_COLON = re.compile(r"""(?x) (?: ^ [\s-]*+ | [{,] \s*+ ) value \s++ (?! : )""" + _VALUE)
# A line of an env or properties file, as in a ConfigMap, and a variable that a command line sets.
_ASSIGNMENT = re.compile(r"^[\s-]*+(?:export\s++)?\w[\w.-]*+\s*+=(?![=~])\s*+(?P<secret>.*)")
_VARIABLE = re.compile(rf"(?x) (?<![\w-]) (?! (?:CRON_)? TZ= ) [A-Z][A-Z0-9_]*+ = (?! [=~] | {_PLACEHOLDER} ) {_VALUE}")
# Any `--name=value`, and a parameter of a URL or of a connection string.
_PARAMETER = re.compile(rf"(?x) (?: (?<![\w.-]) - | [?&;] ) [\w.-]++ = (?! [=~] | {_PLACEHOLDER} ) {_VALUE}")
# Any long option, or `-p`, whose value is the next word or list item.
_OPTION = r"""(?x) (?<![^\s,\["']) (?: --? [A-Za-z] [\w.-]++ | -[pP] ) ["']?+ """
_OPTION_VALUE = re.compile(rf"""{_OPTION} [\s,]++ (?! ["']? - | {_PLACEHOLDER} ) {_VALUE}""")
_LAST_OPTION = re.compile(_OPTION + r"[\s,\\]*+ $")
# The forms `mysql -pPASSWORD`, `curl -u user:PASSWORD` and `user:PASSWORD@tcp(host)`.
_CLIENT_PASSWORD = re.compile(
    r"""(?x) (?: (?<![\w-]) - (?: p | (?: u | -user ) ["',\s]++ [\w.@-]++ : ) | : (?= [^\s:@]++ @ \w++ \( ) )
        (?P<secret> [^\s"']++ )"""
)
CHAT_WEBHOOK = re.compile(
    r"""(?ix) (?: hooks\.slack(?:-gov)?\.com | discord(?:app)?\.com/api(?:/v\d+)?/webhooks | webhook\.office\.com
        | chat\.googleapis\.com ) / (?P<secret> [^\s"',}\]]+ )"""
)
"""The URL of a chat service's incoming webhook. Its path is the credential."""
# In the settings of a notification, the path and query of any URL may be the credential. The scheme may be missing.
_URL_PATH = re.compile(
    r"""(?x) (?: :/++ [^\s/?\#"']*+ | (?<![\w./:-]) [\w-]++ (?> [.:] [\w-]++ )++ ) [/?\#]
        (?P<secret> (?> [^\s"',}\]]++ | [,}\]]++ (?! [\s"'] | $ ) )++ )"""
)
_NOTIFICATION_KEY = re.compile(r"""(?<![\w.-]) (?: notify | webhook | service\.[\w.-]++ ) ["']? \s*+ :""", re.VERBOSE)

_ENV_KEY = re.compile(r"""(?x) (?<![\w.-]) "? env ["']? \s*+ : \s*+ (?= [{\[\#&|>] | $ )""")
# No list is nested in `env`, so the first `]` outside quotes ends it.
_INLINE_ENV = re.compile(_ENV_KEY.pattern + r"""(?: "(?:[^"\\]|\\.)*"? | '[^']*'? | [^\]] )*""")
# Everything in `env` is masked, except for field names and the fields that name a variable or its source.
_ENV_VALUE = re.compile(
    rf"""(?x) ["']? (?: name | key | optional | fieldPath | resource ) ["']? : \s*+ ["']? [\w.-]++ ["']?
        | -?\s | (?: [\w.-]++ : (?!\S) | "[\w.-]++": )? \s*+ (?: [{{\[] | {_VALUE} | [,}}\]] | $ )"""
)

_SECRET_KIND = re.compile(
    r"""\b kind ["']? : \s*+ ["']? (?: Secret | Config ) ["']? \s*+ (?: [\#,}] | $ )""", re.VERBOSE
)
_OBJECT_FIELD = re.compile(
    r"""(?: ^ [\s-]*+ | [{,] \s*+ ) ["']?
        (?: apiVersion ["']? \s*+ : | kind ["']? \s*+ : [\s"']*+ [A-Z] )""",
    re.VERBOSE,
)
# Any other key may itself be a secret. The `=` that pads base64 does not end a name.
_AFTER_FIELD_NAME = re.compile(
    r"""(?x) ^ \s*+ (?> (?: apiVersion | kind | metadata | name | spec | data | stringData ) : (?: \s++ | $ )
        | (?: export\s )? [A-Z0-9_]++ = (?=[\w"']) )?+ (?P<secret> .* )"""
)

_IN_MESSAGES = (_FIELD, _URL_USER, _SLASH_IN_PASSWORD, CHAT_WEBHOOK)
_IN_LINES = (*_IN_MESSAGES, _NO_SCHEME, _NO_COLON, _ASSIGNMENT, _VARIABLE, _PARAMETER, _OPTION_VALUE, _CLIENT_PASSWORD)


def masked_line(line: str, *, in_env: bool = False) -> str:
    """Return a line of a manifest with its secrets masked. `in_env` says that it is one of the `env_lines`."""
    text = _masked(line, _IN_LINES)
    if in_env:
        return _masked(text, (_ENV_VALUE,))
    return _INLINE_ENV.sub(lambda env: _masked(env[0], (_ENV_VALUE,)), text)


def secret_lines(lines: Sequence[str]) -> set[int]:
    """Return the indexes of the lines of each Secret or kubeconfig, and of each line that is an option's value.

    All lines count if the file declares no object at its top level. It may be an env file, a key or a chart's values.
    """
    top_level = [line for line in lines if line[:1].isalpha() or line.startswith(('"', "'"))]
    if not any(_OBJECT_FIELD.search(line) for line in top_level or lines):
        return set(range(len(lines)))
    starts = [0, *(index for index, line in enumerate(lines) if line.startswith("---")), len(lines)]
    documents = (range(start, end) for start, end in pairwise(starts))
    secret = {index for part in documents if any(_SECRET_KIND.search(lines[at]) for at in part) for index in part}
    after_option = (index for index in range(1, len(lines)) if _LAST_OPTION.search(lines[index - 1]))
    return secret | {index for index in after_option if _indent(lines[index]) >= _indent(lines[index - 1])}


def env_lines(lines: Sequence[str]) -> set[int]:
    """Return the indexes of the lines that are nested in an `env` field."""
    return {index for index in _block_lines(lines, _ENV_KEY) if not _ENV_KEY.search(lines[index])}


def notification_lines(lines: Sequence[str]) -> set[int]:
    """Return the indexes of the lines of each `notify` list, `webhook`, and service in Argo's ConfigMap."""
    return _block_lines(lines, _NOTIFICATION_KEY)


def _indent(line: str) -> int:
    return len(line) - len(re.sub(r"^(?:-?\s)*", "", line))


def _block_lines(lines: Sequence[str], key: re.Pattern[str]) -> set[int]:
    found = set[int]()
    key_column: int | None = None
    for index, line in enumerate(lines):
        column = _indent(line)
        if key_column is not None and (column > key_column or line[column:][:1] in ("", "#", "-")):
            found.add(index)
        elif key.search(line):
            found.add(index)
            key_column = column
        else:
            key_column = None
    return found


def masked_urls(text: str) -> str:
    """Return the text with the path and query of each URL masked, so that only the host and port remain."""
    return _masked(text, (_URL_PATH,))


def masked_secret_line(line: str) -> str:
    """Return a line of a Secret with everything masked but a standard field's name or a variable's name."""
    return _masked(line, (_AFTER_FIELD_NAME,))


def masked_message(message: str) -> str:
    """Return an error message with its secrets masked."""
    return _masked(message, _IN_MESSAGES)


def _masked(text: str, patterns: Iterable[re.Pattern[str]]) -> str:
    pieces = list[str]()
    done = 0
    for start, end in sorted(match.span("secret") for pattern in patterns for match in pattern.finditer(text)):
        if end > done:
            pieces += text[done:start], "*" * (end - max(start, done))
            done = end
    return "".join([*pieces, text[done:]])
