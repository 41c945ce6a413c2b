"""Finds the passwords in a secret that is a configuration file or a URL. A program may print such a password alone."""

from __future__ import annotations

import html
import json
import re
from contextlib import suppress
from typing import Final

SECRET_MIN: Final = 6
"""A shorter value in a Secret may be a setting, such as DEBUG=1. Masking it everywhere would hide exit codes too."""
SECRET_NAME: Final = r"""(?:
    (?= [\w-]*? (?: password | passwd | passphrase | pwd | secret | token | credential | dsn(?![a-z])
                  | (?: api | access | account | private ) _?key ) ) [\w-]++
    | [\w-]* (?: authorization | cookie | [-_]key | -auth ) )"""
"""A pattern for the name of a field that holds a secret. It needs the flags `(?ix)`."""

# A name such as `token_type` or `passwordFile` only describes a secret. The short names are not part of
# `SECRET_NAME`, which is also applied to sentences such as "the gate cannot pass: ...".
_FIELD: Final = rf"""(?ix) (?<![\w-]) (?= [\w-]++ (?<! type | file | path | name | host | _uri ) ["']? [ \t]*+ [:=] )
    (?: {SECRET_NAME} | [\w-]* (?: auth | pass | pw ) ) ["']? [ \t]*+ [:=] [ \t]*+ """
_PASSWORDS: Final = (
    re.compile(r"://[^\s/:@]*+:([^\s/]+)@"),
    re.compile(rf"(?ix) < {SECRET_NAME} > (?: <!\[CDATA\[ (.{{1,1000}}?) ]]> | ([^<]++) ) </"),
    re.compile(rf"""(?ix) " {SECRET_NAME} " \s++ value = " ([^"]++) " """),  # as in <add key="Token" value="..."/>
    re.compile(r"(?mx) ^ [^\s:]++ : (?: \d++ | \* ) : [^\s:]++ : [^\s:]++ : (.++)"),  # a line of .pgpass
    re.compile(r'(?x) \b login \s++ \S++ \s++ password \s++ (?: " ([^"]++) " | (\S++) )'),  # an entry of .netrc
    re.compile(_FIELD + r"""(?: " ((?: [^"\\\n] | \\. )*) " | ' ((?: [^'\n] | '' )*) ' | ([^\s{\[] .*) )"""),
    # The format is unknown, so an unquoted value may also end before a comment or the next field of its line.
    re.compile(_FIELD + r"""([^\s{\["'] (?: [^\s,;&}"'] | [ ] (?! [ \#] | \w++ = ) )*)"""),
)
_SETTINGS: Final = frozenset({"password", "required", "optional", "enabled", "disabled", "bearer"})
"""The values of fields such as `auth` and `require_password`. They are common words in error messages."""


def passwords_in(secret: str) -> set[str]:
    """Return the passwords of URLs, and the values of fields that are named like secrets, also without escapes."""
    written = {text for pattern in _PASSWORDS for match in pattern.finditer(secret) for text in match.groups("")}
    passwords = set(written)
    for text in written:
        passwords |= {text.replace("''", "'"), re.sub(r"\\(.)", r"\1", text)}
        with suppress(ValueError):
            passwords.add(html.unescape(text))
            passwords.add(json.loads(f'"{text}"').encode().decode())  # half of a surrogate pair cannot be encoded
    return {text for text in map(str.strip, passwords) if len(text) >= SECRET_MIN and text.lower() not in _SETTINGS}
