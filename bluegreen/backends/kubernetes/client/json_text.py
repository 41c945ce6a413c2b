"""Encodes and decodes the API server's JSON, with the faster orjson if it is installed.

Use it only for data that came from the server. Use `json` for anything hashed or stored: orjson writes NaN as null.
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
    """Decode JSON like `json.loads`."""
    if _FAST:
        try:
            return orjson.loads(text)
        except ValueError:  # for example an unpaired surrogate, which `json` accepts
            pass
    return json.loads(text)


def dumps(value: Any) -> str:
    """Encode compact JSON: like `json.dumps`, but with no spaces after separators and no unnecessary escapes."""
    if _FAST:
        try:
            return orjson.dumps(value).decode()
        except TypeError:  # for example more than 254 levels of nesting, which a kind without a schema allows
            pass
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)
