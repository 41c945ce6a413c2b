"""Finds a ratio that a condition compares with a number above 1, such as `< 5` where `< 0.05` was meant."""

from __future__ import annotations

import re
from typing import Final

from bluegreen.core.conditions import VARIABLES
from bluegreen.core.conditions.parser import parse
from bluegreen.core.conditions.syntax_tree import Node, to_cel, walk
from bluegreen.core.spec import Metric
from bluegreen.manifests.analysis.query_text import STRING_OR_COMMENT

_COMPARISONS: Final = ("<", "<=", ">", ">=")
_SAME_SCALE: Final = ("asFloat", "double", "default", "min", "max", "mean", "median")
"""The functions that return a ratio if their first argument is a ratio or a list of ratios."""
_PART: Final = re.compile(
    r"err|fail|succe|\bok\b|[245]xx|\b(?:response_|status_|grpc_)?(?:code|status)\b|code_class", re.I
)
"""Matches a word which suggests that a query counts only some of the requests."""
_WHOLE: Final = re.compile(r"request|total|[_.]count\b|hits|\ball\b|_rq_", re.I)
_SCALED: Final = re.compile(
    r"\*|/\s*[0-9.]|\boffset\b|_sum\b|[_.](?:bytes|(?:milli)?seconds)(?:_total)?\b|histogram_|rollup|"
    r"\bvector\s*\(\s*100"
)
"""Matches what can make a quotient greater than 1, such as `* 100`, a mean latency or bytes per request."""
_RECORDED_RATIO: Final = re.compile(r"\s*(?:(?:max|min|avg)\s*\(\s*)?[\w:]*[_:]ratio(?:_rate\w+)?\s*(?:\{\s*\})?[\s)]*")
"""Matches a query for one series that is named as Prometheus's conventions name a ratio."""


def ratio_threshold_above_one(metric: Metric, condition: str) -> float | None:
    """Return a number above 1 with which `condition` compares a value between 0 and 1, or None if there is none.

    The query's text only suggests that a value is a ratio, so doubtful cases give None.
    """
    for node in walk(parse(condition, VARIABLES)):
        if node.op in _COMPARISONS:
            for subject, constant in (node.args, node.args[::-1]):
                is_number = constant.op == "literal" and type(constant.value) in (int, float)
                if is_number and constant.value > 1 and _is_ratio(metric, subject):
                    return float(constant.value)
    return None


def _is_ratio(metric: Metric, node: Node) -> bool:
    if node.op == "/":
        part, whole = map(to_cel, node.args)
        return _is_share(part, whole) and "*" not in part + whole
    is_side = node.op == "field" and node.value in ("preview", "active")
    if is_side or node.op == "index" or (node.op == "call" and node.value in _SAME_SCALE):
        return _is_ratio(metric, node.args[0])
    if node.op == "field":
        return metric.provider == "load" and node.value == "success"
    return node.op == "name" and node.value != "labels" and _query_gives_ratio(metric)


def _query_gives_ratio(metric: Metric) -> bool:
    text = metric.query.get("formula") or metric.query.get("query")
    if metric.provider not in ("prometheus", "datadog") or not isinstance(text, str):
        return False
    text = STRING_OR_COMMENT.sub("", text)
    part, *wholes = text.split("/")
    if not wholes:
        return len(text) < 1000 and _RECORDED_RATIO.fullmatch(re.sub(r"\{[^{}]*\}", "", text)) is not None
    return len(wholes) == 1 and _is_share(part, wholes[0]) and not _SCALED.search(text)


def _is_share(part: str, whole: str) -> bool:
    """Return True if `part` counts some of the requests that `whole` counts."""
    return bool(_PART.search(part) and _WHOLE.search(whole) and not _PART.search(whole))
