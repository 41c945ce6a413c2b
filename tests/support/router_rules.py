"""The rules for routers, for adapters whose system is slow to ask."""

import pytest

from bluegreen.testing.conformance import router


def cases(rules):
    """Return the rules as test cases. The one that makes a thousand requests is for `make nightly`."""
    return [pytest.param(rule, marks=pytest.mark.nightly) if rule.startswith("cancelled") else rule for rule in rules]


RULES = cases(router.RULES)
