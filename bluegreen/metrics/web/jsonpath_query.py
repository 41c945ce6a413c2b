"""Paths as Argo writes them, for client-go's JSONPath, and as RFC 9535 has them: one library follows both.

A path that is of RFC 9535 once its braces are gone means what it means there. What only client-go's parser takes is
translated: keys as they stand (`{.codes.5xx}`, `{.labels.app/name}`), escaped dots, `['a.b']` for `.a.b`, several pairs
of braces, and `{range}`. The first value counts, as in Argo.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import lru_cache
from typing import Final

from jsonpath import JSONPath, JSONPathEnvironment, JSONPathError

LENGTH_MAX: Final = 1000
_QUERIES_MAX: Final = 20
"""A path may stand for so many: each key with a dot in it, in a choice of keys, makes another."""
_QUOTED: Final = r"""'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*\""""
_BRACES: Final = re.compile(rf"\{{((?:\\.|{_QUOTED}|[^{{}}'\"\\])*)\}}")
_STEP: Final = re.compile(
    rf"""(?P<here>[\s@$]+)
    | (?P<deep>\.\.)
    | \.?(?P<key>(?:\\.|[^\s.,\[\]$@{{}}\\])+)
    | \.?\[\?\((?P<filter>(?:{_QUOTED}|[^'"\]])*)\)\]
    | \.?\[(?P<inside>(?:{_QUOTED}|[^'"\]])*)\]""",
    re.VERBOSE,
)
_COMPARISON: Final = re.compile(r"([^!<>=]+)([!<>=~]+)(.+)")
_COMPARISONS: Final = ("==", "!=", "<=", ">=", "<", ">")
_LITERAL: Final = re.compile(rf"{_QUOTED}|[+-]?[0-9][0-9.]*|true|false")
_CHOICE: Final = re.compile(rf"(?:{_QUOTED}|[^'\",])+")
_ESCAPED: Final = re.compile(r"\\(.)")
_NESTED_KEY: Final = re.compile(r"[\[,]\s*'[^'\]]*\.")
_UNESCAPED_DOT: Final = re.compile(r"(?<!\\)\.")


@lru_cache(maxsize=256)
def compiled(path: str) -> tuple[JSONPath, ...]:
    """The queries that a path stands for: the first value of the first that finds any is meant.

    Raises `ValueError`, in words.
    """
    if len(path) > LENGTH_MAX:
        raise ValueError(f"it is longer than {LENGTH_MAX} characters")
    plain = path.strip()
    if plain.startswith("{") and plain.endswith("}"):
        plain = plain[1:-1].strip()
    if "}" in plain or plain.startswith("range "):
        return _translated(path, "")
    try:
        standard = _query(_from_root(plain))
    except JSONPathError as error:
        return _translated(path, str(error).splitlines()[0])
    if _NESTED_KEY.search(plain):
        with suppress(ValueError):
            return (*_translated(path, ""), standard)
    return (standard,)


def _translated(path: str, refusal: str) -> tuple[JSONPath, ...]:
    """The queries of a path that client-go's parser takes. `refusal`: what the library says of it."""
    found = list[JSONPath]()
    queries = [*_queries(path if "{" in path else f"{{{path}}}")]
    if len(queries) > _QUERIES_MAX or sum(".." in one for one in queries) > 1:
        raise ValueError("it stands for too many paths, or has more than one ..")
    try:
        for one in queries:
            found.append(_query(one))
            if found[-1].singular_query():
                break  # where it finds nothing, client-go looks no further
    except JSONPathError as error:
        raise ValueError(refusal or str(error).splitlines()[0]) from error
    if not found:
        raise ValueError("there is no path in it")
    return tuple(found)


def _from_root(plain: str) -> str:
    plain = plain.removeprefix("@")
    if plain.startswith("$"):
        return plain
    return f"${plain}" if plain[:1] in (".", "[", "") else f"$.{plain}"


def _query(plain: str) -> JSONPath:
    """A path of RFC 9535, without its regular expressions, which can be made to take for ever."""
    _, _, filters = plain.partition("?")
    if plain.count("..") > 1 or ".." in filters or "$" in filters:
        # Each would look at everything for everything: minutes, in an answer of the largest size.
        raise ValueError("one .. is enough, and a filter has none and no $")
    environment = JSONPathEnvironment(strict=True)
    for name in ("match", "search"):
        del environment.function_extensions[name]
    found = environment.compile(plain)
    assert isinstance(found, JSONPath), "RFC 9535 has no other"
    return found


def _queries(template: str) -> Iterator[str]:
    """The queries of each pair of braces, one after the other."""
    before, *_ = template.partition("{")
    if before.strip():
        raise ValueError("a text before the path would be the value: begin with {")
    ranges = [["$"]]
    for pair in _BRACES.finditer(template):
        words = pair[1].strip()
        if words.startswith("range "):
            ranges.append(_paths(ranges[-1], words.removeprefix("range ")))
        elif words == "end":
            if len(ranges) == 1:
                raise ValueError("there is an {end} without its {range}")
            ranges.pop()
        elif not _LITERAL.fullmatch(words):
            yield from _paths(ranges[-1], words)
    if re.search(r"[{}]", _BRACES.sub("", template)):
        raise ValueError("a brace is missing, or one too many")


def _paths(bases: Sequence[str], words: str) -> list[str]:
    """Each of these paths, continued by these words."""
    paths = list(bases)
    at = 0
    deep = ""
    while at < len(words):
        step = _STEP.match(words, at)
        if step is None or (step["key"] and at and not deep and words[at] != "."):
            raise ValueError(f"{words[at : at + 20]!r} is no step of a path")
        at = step.end()
        if step["deep"]:
            deep = ".."
        elif step["here"] is None:
            paths = [f"{path}{deep}{one}" for one in _segments(step) for path in paths]
            deep = ""
            if len(paths) > _QUERIES_MAX:
                raise ValueError("it stands for too many paths")
    return paths


def _segments(step: re.Match[str]) -> list[str]:
    """What a step chooses, in RFC 9535's words; several choices where it is one of several."""
    if step["key"] is not None:
        return ["[*]"] if step["key"] == "*" else [_key(step["key"])]
    if step["filter"] is not None:
        return [f"[?{_condition(step['filter'].strip())}]"]
    choices = [one.strip() for one in _CHOICE.findall(step["inside"])]
    return ["".join(map(_key, _UNESCAPED_DOT.split(one[1:-1]))) if one[:1] in "'\"" else f"[{one}]" for one in choices]


def _key(words: str) -> str:
    plain = _ESCAPED.sub(r"\1", words)
    return f"[{json.dumps(plain)}]"


def _condition(words: str) -> str:
    compared = _COMPARISON.fullmatch(words)
    if compared and compared[2] not in _COMPARISONS:
        raise ValueError(f"a filter compares with {', '.join(_COMPARISONS)}")
    return f"{_side(compared[1])}{compared[2]}{_side(compared[3])}" if compared else _side(words)


def _side(words: str) -> str:
    """A value, or a path from the item that is looked at."""
    words = words.strip()
    if _LITERAL.fullmatch(words):
        return words
    if "$" in words:
        raise ValueError("a filter begins with the item, @, and has no $")
    return _paths(["@"], words)[0]
