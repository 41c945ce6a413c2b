"""A condition that reads a field which the provider never returns gets a warning."""

import pytest

from tests.manifests.problems import mentions
from tests.manifests.test_statistics_warnings import LOAD, warnings_of

SERIES = {"errors": {"rate": "errors_total"}}
SCRAPE = {"scrape": {"revision": "abc", "series": SERIES}}
BOTH = {"scrape": {"revision": "{{revision}}", "series": SERIES}}


@pytest.mark.parametrize(
    ("provider", "condition", "wrong", "right"),
    [
        (LOAD, "result.success > 0.99 && result.FIELD < 250", "p95", "p99"),
        (LOAD, 'default(result["FIELD"]["500"], 0) == 0', "status", "statuses"),
        (SCRAPE, "default(result.FIELD, 0) < 1", "error", "errors"),
        (BOTH, "result.preview.errors <= result.active.FIELD", "error", "errors"),
        ({"command": {"argv": ["true"]}}, "result.FIELD == 0", "exitcode", "exitCode"),
    ],
)
def test_only_a_field_that_the_result_lacks_is_reported(provider, condition, wrong, right):
    warning = warnings_of(provider, successCondition=condition.replace("FIELD", wrong))["unknown-result-field"]
    assert mentions(warning.message, f'"{wrong}"')
    assert right in warning.remedy
    assert "unknown-result-field" not in warnings_of(provider, successCondition=condition.replace("FIELD", right))
