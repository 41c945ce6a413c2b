"""Reads the numbers of errors and of requests from a measured value, for the sequential test."""

from __future__ import annotations

from typing import Final

from attrs import frozen

from bluegreen.core.json_values import brief, decoded
from bluegreen.core.spec import JSON

_COUNT_MAX: Final = 1e18
"""Larger counts are rejected, so that their sums stay finite and can be stored."""


@frozen
class Counts:
    """The errors and the requests of one measurement. They may be fractional, as PromQL's `increase` is."""

    errors: float
    requests: float


def counts_of(value: JSON) -> Counts:
    """Return the counts in a measured value, which is a map with `errors` and `requests`, or the result of `load`.

    A list is summed, because it has one item for each time series. Null and an empty list are 0, because a counter for
    errors often exists only after the first error. Errors beyond the number of requests are ignored, because two
    extrapolated counters can differ slightly.

    Raises `ValueError`, with a message for the user, if the value has another form.
    """
    value = decoded(value)
    if isinstance(value, dict) and "requests" not in value and {"count", "success"} <= value.keys():
        requests = _total(value, "count")
        return Counts(requests * (1 - _success_share(value)), requests)
    if not isinstance(value, dict) or not {"errors", "requests"} <= value.keys():
        raise ValueError(f"the sequential test needs a result with `errors` and `requests`, but got {brief(value)}")
    errors = _total(value, "errors")
    requests = _total(value, "requests")
    if errors and not requests:
        raise ValueError(f"got {errors:g} errors but no requests: `requests` must count all requests, also failed ones")
    return Counts(min(errors, requests), requests)


def _success_share(value: dict[str, JSON]) -> float:
    """Return the field `success`. A count, a percentage or a sum of shares would hide the errors, so it is rejected."""
    share = _total(value, "success")
    found = value["success"]
    if share > 1 or (isinstance(found, list) and len(found) > 1):
        problem = f"the sequential test needs one share from 0 to 1 in `success`, but got {brief(found)}"
        raise ValueError(f"{problem}: return the counts as `errors` and `requests`")
    return share


def _total(value: dict[str, JSON], name: str) -> float:
    found = value[name]
    items = found if isinstance(found, list) else [] if found is None else [found]
    if not all(type(item) in (int, float) and 0 <= item <= _COUNT_MAX for item in items):
        raise ValueError(f"the sequential test needs a number of 0 or more in `{name}`, but got {brief(found)}")
    return float(sum(items))
