"""Masks secrets in the manifest lines and messages that errors quote.

The manifest may be too broken to parse, so secrets are found by pattern. Each character becomes `*`, which keeps column
positions. In case of doubt, too much is masked.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from itertools import pairwise

# An unquoted secret continues after a comma or bracket, unless a space, punctuation or the next field follows.
_VALUE = r"""(?P<secret> "(?:[^"\\]|\\.)*"? | '[^']*'?
    | [^\s,}\]"'] (?: [^,}\]]++ | [,}\]]++ (?! [\s{\["'] | (?<=,) [\w-]++ : \s | $ ) )* )"""

_SECRET_WORD = "(?: password | passwd | passphrase | pwd | secret | token | credential | api_?key | dsn(?![a-z]) )"

# Environment variable values, and fields or headers named like secrets. Misspellings of `value` count too. A reference
# to a Secret holds only its name, and is not masked.
_FIELD = re.compile(
    rf"""(?ix) (?<![\w-]) ["']?
        (?! secretName ["']? \s* : | (?: secretKeyRef | secretRef | imagePullSecrets ) ["']? \s* : \s* [{{\[] )
        (?: v[aleu]{{2,5}} | (?= [\w-]*? {_SECRET_WORD} ) [\w-]++
          | [\w-]* (?: authorization | cookie | [-_]key | -auth ) )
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
_VARIABLE = re.compile(r"(?x) (?<![\w-]) [A-Z][A-Z0-9_]*+ = (?![=~])" + _VALUE)
# Any `--name=value`, and a parameter of a URL or of a connection string, unless the value is a placeholder.
_PARAMETER = re.compile(
    r"""(?x) (?: (?<![\w.-]) - | [?&;] ) [\w.-]++ = (?! [=~] | \{\{ [\w. -]++ }} (?: [\s"'&] | $ ) )""" + _VALUE
)
# An option whose value is the next word or list item. That is masked only if the option is named like a secret.
_SECRET_OPTION = rf"""(?ix) (?<![\w-]) - (?: (?= [\w-]*? (?: {_SECRET_WORD} | key | auth | pass ) ) [\w-]++ | p )
    ["']?+ """
_OPTION_VALUE = re.compile(_SECRET_OPTION + r"[\s,]++ (?! - )" + _VALUE)
_LAST_OPTION = re.compile(_SECRET_OPTION + r"[\s,\\]*+ $")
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

_SECRET_KIND = re.compile(
    r"""\b kind ["']? : \s*+ ["']? (?: Secret | Config ) ["']? \s*+ (?: [\#,}] | $ )""", re.VERBOSE
)
_OBJECT_FIELD = re.compile(
    r"""(?: ^ [\s-]*+ | [{,] \s*+ ) ["']?
        (?: apiVersion ["']? \s*+ : | kind ["']? \s*+ : [\s"']*+ [A-Z] )""",
    re.VERBOSE,
)
# The `=` that pads base64 does not end a name.
_AFTER_FIELD_NAME = re.compile(r"^\s*+(?>[\w.-]++:(?:\s++|$)|(?:export )?[A-Z0-9_]++=(?=[\w\"']))?+(?P<secret>.*)")

_IN_MESSAGES = (_FIELD, _URL_USER, _SLASH_IN_PASSWORD, CHAT_WEBHOOK)
_IN_LINES = (*_IN_MESSAGES, _NO_SCHEME, _NO_COLON, _ASSIGNMENT, _VARIABLE, _PARAMETER, _OPTION_VALUE, _CLIENT_PASSWORD)


def masked_line(line: str) -> str:
    """Return a line of a manifest with its secrets masked."""
    return _masked(line, _IN_LINES)


def secret_lines(lines: Sequence[str]) -> set[int]:
    """Return the indexes of the lines of each Secret or kubeconfig, and of each line after an option like `--token`.

    All lines count if the file declares no object at its top level. It may be an env file, a key or a chart's values.
    """
    top_level = [line for line in lines if line[:1].isalpha() or line.startswith(('"', "'"))]
    if not any(_OBJECT_FIELD.search(line) for line in top_level or lines):
        return set(range(len(lines)))
    starts = [0, *(index for index, line in enumerate(lines) if line.startswith("---")), len(lines)]
    documents = (range(start, end) for start, end in pairwise(starts))
    secret = {index for part in documents if any(_SECRET_KIND.search(lines[at]) for at in part) for index in part}
    return secret | {index + 1 for index, line in enumerate(lines) if _LAST_OPTION.search(line)}


def notification_lines(lines: Sequence[str]) -> set[int]:
    """Return the indexes of the lines of each `notify` list, `webhook`, and service in Argo's ConfigMap."""
    found = set[int]()
    key_column: int | None = None
    for index, line in enumerate(lines):
        content = line.lstrip(" \t-")
        column = len(line) - len(content)
        if key_column is not None and (column > key_column or content.strip()[:1] in ("", "#")):
            found.add(index)
        elif _NOTIFICATION_KEY.search(line):
            found.add(index)
            key_column = column
        else:
            key_column = None
    return found


def masked_urls(text: str) -> str:
    """Return the text with the path and query of each URL masked, so that only the host and port remain."""
    return _masked(text, (_URL_PATH,))


def masked_secret_line(line: str) -> str:
    """Return a line of a Secret with everything but its leading field name masked."""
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
