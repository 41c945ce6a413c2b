"""The API server's JSON, read and written by orjson where that is installed, since it is faster.

Only for what the server has sent. What is hashed or stored is written by `json`: orjson writes NaN as null.
"""

from __future__ import annotations

import json
from typing import Any

try:
    import orjson

    _FAST = True
except ImportError:
    _FAST = False


def loads(text: str | bytes) -> Any:
    """As `json.loads`."""
    if _FAST:
        try:
            return orjson.loads(text)
        except ValueError:  # half a character, for one, which `json` takes
            pass
    return json.loads(text)


def dumps(value: Any) -> str:
    """As `json.dumps`, without spaces and escapes that can be spared."""
    if _FAST:
        try:
            return orjson.dumps(value).decode()
        except TypeError:  # more than 254 levels, for one, which anybody may write where a kind has no schema
            pass
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)
