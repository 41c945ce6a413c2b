"""Masks secrets in results, errors and output."""

from __future__ import annotations

import base64
import html
import json
import re
from collections.abc import Callable, Mapping
from typing import Final
from urllib.parse import quote, quote_plus, unquote

from bluegreen.core.escaping import escaped_forms
from bluegreen.core.json_values import TERMINAL_CODES
from bluegreen.core.spec import JSON
from bluegreen.ports.passwords import passwords_in

HIDDEN = "***"
_DERIVED_MIN: Final = 4
"""Minimum length, in characters, of an encoded form of a secret that is masked. Shorter strings occur everywhere.

A secret that is itself shorter is masked only as a whole word. If it were masked inside other words, it could be
inferred from what remains of them.
"""
_FRAGMENT_MIN = 8
"""Minimum length, in characters, of a fragment of a truncated secret that is masked."""
_FRAGMENTS_MAX = 24
"""Maximum number of fragments generated from each line of a secret."""
_TRUNCATION_MARK: Final = "\u2026 "
"""The mark of truncated hook output (see `hooks.command.process`). A fragment of any length is masked after it."""
_KEPT_IN_URLS: Final = "%/?:@!$'()*,=;&+"
"""The special characters that the HTTP client does not encode in a URL."""
_SETTING: Final = re.compile(r"""[:=] ++(["']?(?:[a-z._-]++|[\d.]++)["',}]*+)\s*+$""")
"""A word or a number after a field's name, as in `host: localhost`. It is a secret only if that name says so."""
_GO_JSON_ESCAPES = str.maketrans({"<": "\\u003c", ">": "\\u003e", "&": "\\u0026"})


def redacted(value: JSON, secrets: Mapping[str, str], *, public: str = "") -> JSON:
    """Return the value with each secret, in any common encoding, replaced by `***`.

    A number is masked only if it equals a whole secret (482913 or 482913.0), not if it merely contains one.
    A secret or a fragment that occurs in the text `public` is kept.
    """
    return redactor(secrets, public=public)(value)


def redactor(secrets: Mapping[str, str], *, public: str = "") -> Callable[[JSON], JSON]:
    """Return a function that does what `redacted` does. For many values, that is much faster."""
    texts = {text for secret in secrets.values() for text in (secret, *passwords_in(secret))}
    forms = {form for secret in texts for form in _forms(secret) if form not in public}
    patterns = sorted(forms, key=len, reverse=True)
    numbers = {secret.strip() for secret in texts} & forms
    return lambda value: _redacted(value, patterns, numbers, {}) if patterns else value


def in_result(value: JSON, secrets: Mapping[str, str]) -> bool:
    """Return True if a measured value contains a secret. Very short secrets are ignored, as they match by chance."""
    long = {name: secret for name, secret in secrets.items() if len(secret.strip()) >= _DERIVED_MIN}
    return bool(redacted(value, long) != value)


def _forms(secret: str) -> set[str]:
    """Return every form in which a secret could appear in a result or an error, so that each can be masked.

    The forms are: unchanged, without surrounding whitespace, as cleaned up for display in a hook's output, escaped
    for a query, escaped inside quotes, URL-encoded, base64-encoded, and as quoted in a server's error.
    """
    exact = {secret, secret.strip()} - {""}
    plain = exact | ({as_displayed(text) for text in exact} - {""})
    escaped = plain | {form for text in exact for form in (*escaped_forms(text), unquote(text))}
    quoted = {form for text in escaped for form in _quoted(text)}
    quoted |= {form for text in quoted for form in _quoted(text)}  # a JSON response that is quoted again in an error
    urls = {form for text in escaped for form in _url_encoded(text)}
    derived = escaped | quoted | urls | {form for text in plain for form in _base64(text)}
    derived |= {as_displayed(f"\x1b[{text}") for text in exact}  # an unfinished color code takes the first letter
    fragments = {fragment for text in plain | derived for fragment in _fragments(text)}
    return plain | {text for text in derived if len(text) >= _DERIVED_MIN} | fragments | _in_errors(exact, escaped)


def _in_errors(exact: set[str], escaped: set[str]) -> set[str]:
    """Return the further forms that a secret takes in the summary of a metric server's error.

    The server may remove a level of backslashes, or escape the secret for HTML. The summary then has a space in place
    of each tag and each run of whitespace.
    """
    received = escaped | {re.sub(r"""\\([\\"'/])""", r"\1", text) for text in exact}
    received |= {html.escape(text, quote=quotes) for text in received for quotes in (False, True)}
    starts = _starts(escaped)
    shown = {" ".join(re.sub(r"<[^<>]*+>", " ", text).split()) for text in received | starts}
    return starts | {text for text in received | shown if len(text) >= _FRAGMENT_MIN}


def _starts(secrets: set[str]) -> set[str]:
    """Return the starts of secrets as a PromQL parse error shows them: it quotes ten characters of a long token."""
    starts = {secret[:length] for secret in secrets for length in range(1, 11)}
    return {f'{form}"...' for start in starts for form in _quoted(start)}


def _url_encoded(secret: str) -> set[str]:
    return {encode(secret, safe=safe) for encode in (quote, quote_plus) for safe in ("", "/", _KEPT_IN_URLS)}


def as_displayed(text: str) -> str:
    """Remove colors from a program's output, and replace unprintable characters. Secrets are masked in this form."""
    lines = TERMINAL_CODES.sub("", text).replace("\r\n", "\n").replace("\r", "\n")
    return "".join(char if char.isprintable() or char in "\n\t" else "\ufffd" for char in lines)


def _quoted(secret: str) -> set[str]:
    """Return the escaped forms that a secret can take inside a JSON string (from Python or Go) or a Python `repr`."""
    short = json.dumps(secret, ensure_ascii=False)[1:-1]
    either = repr(f"{secret}'\"")[1:-4]  # if a string contains both quotes, `repr` escapes one of them
    raw = repr(secret.encode(errors="replace"))[2:-1]
    return {raw, short, short.translate(_GO_JSON_ESCAPES), json.dumps(secret)[1:-1], repr(secret)[1:-1], either}


def _base64(secret: str) -> set[str]:
    """Return the substrings by which a secret can be recognized inside base64-encoded data, so they can be masked.

    The encoding depends on the secret's byte offset modulo 3, so all three offsets are covered. Each form is also
    returned without its last characters, which depend on the bytes that follow the secret.
    """
    forms: set[str] = set()
    for before in range(3):
        data = b"\0" * before + secret.encode()
        first = -(-before * 8 // 6)
        end = len(data) * 8 // 6
        for encoded in (base64.b64encode(data).decode(), base64.urlsafe_b64encode(data).decode()):
            forms |= {encoded[first:], encoded[first:end]}
    return forms


def _fragments(secret: str) -> set[str]:
    """Return the parts of a secret that could remain in truncated output, so that they can be masked too.

    If only the end of a command's output is kept, the cut may fall inside a secret, between two lines or words. Each
    line of the secret is therefore a part, and so is each ending of a line. For example, the line `one two three` has
    the endings `two three` and `three`. A very short part or a setting counts only directly after the truncation mark.
    """
    forms: set[str] = set()
    settings: set[str] = set()
    for line in secret.splitlines():
        settings.update(_SETTING.findall(line))
        fragment = line.strip()
        for _ in range(_FRAGMENTS_MAX):
            forms.add(fragment)
            fragment = "".join(fragment.split(maxsplit=1)[1:])
    return {form for form in forms - settings if len(form) >= _FRAGMENT_MIN} | {
        f"{_TRUNCATION_MARK}{form}" for form in forms if form
    }


def _redacted(value: JSON, patterns: list[str], numbers: set[str], done: dict[int, JSON]) -> JSON:
    """Mask a value. `done` has the masked parts by their ID, because all samples of a series share their labels."""
    if id(value) not in done:
        done[id(value)] = _masked(value, patterns, numbers, lambda part: _redacted(part, patterns, numbers, done))
    return done[id(value)]


def _masked(value: JSON, patterns: list[str], numbers: set[str], mask_part: Callable[[JSON], JSON]) -> JSON:
    if isinstance(value, str):
        for pattern in patterns:
            if len(pattern) >= _DERIVED_MIN:
                value = value.replace(pattern, HIDDEN)
            elif pattern in value:
                value = re.sub(rf"(?<!\w){re.escape(pattern)}(?!\w)", HIDDEN, value)
        return value
    if isinstance(value, list):
        return [mask_part(item) for item in value]
    if isinstance(value, dict):
        return {mask_part(key): mask_part(item) for key, item in value.items()}
    if isinstance(value, int | float) and not isinstance(value, bool):
        is_integer = isinstance(value, float) and value.is_integer()
        return HIDDEN if {str(value), str(int(value)) if is_integer else str(value)} & numbers else value
    return value
