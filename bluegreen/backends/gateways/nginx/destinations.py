"""Finds the places in an nginx configuration at which a name can refer to an upstream."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

_TOKEN: Final = re.compile(r""""[^"\n]*"|'[^'\n]*'|[;{}]|(?:\$\{\w+\}|[^\s;{}])+""")
_BEFORE_NAME: Final = re.compile(r"""^["']?(?:\w+://)?""")


def destination_offsets(text: str) -> Iterator[int]:
    """Yield the offset of the name in each `proxy_pass` or similar, `set`, and map value. `text` has no comments."""
    words = list[re.Match[str]]()
    is_in_map = False
    for token in _TOKEN.finditer(text):
        if token[0] not in ";{}":
            words.append(token)
            continue
        directive = words[0][0] if words else ""
        has_destination = is_in_map or directive == "set" or directive.endswith("_pass")
        if token[0] != ";":
            is_in_map = directive in ("map", "split_clients")
        elif words and has_destination:
            yield words[-1].end() - len(_BEFORE_NAME.sub("", words[-1][0]))
        words.clear()
