"""Which default policies refuse a release without the controller. A real cluster default would affect other tests."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from bluegreen.backends.kubernetes.default_policies import bypassed_approvals
from bluegreen.errors import BackendError
from bluegreen.testing import virtual_time
from tests.support.worlds import rollout


def refusals_and_notices(list_policies):
    notices = []
    api = SimpleNamespace(list=list_policies)
    return len(virtual_time.run(bypassed_approvals(api, rollout(), [], notices.append))), len(notices)


@pytest.mark.parametrize(
    ("home", "scope", "counts"),
    [("bluegreen", "cluster", (1, 0)), ("tenant", "cluster", (0, 1)), ("bluegreen", "namespace", (0, 0))],
)
def test_only_the_controllers_cluster_default_refuses_releases_in_other_namespaces(home, scope, counts):
    spec = {"defaultFor": scope, "approvals": [{"gate": "qa"}]}
    policy = {"metadata": {"name": "defaults", "namespace": home}, "spec": spec}
    assert refusals_and_notices(AsyncMock(return_value=([policy], "1"))) == counts


@pytest.mark.parametrize(
    "list_policies", [AsyncMock(side_effect=BackendError("503")), lambda *_: asyncio.sleep(6)], ids=["error", "slow"]
)
def test_policies_that_cannot_be_read_give_a_warning(list_policies):
    assert refusals_and_notices(list_policies) == (0, 1)
