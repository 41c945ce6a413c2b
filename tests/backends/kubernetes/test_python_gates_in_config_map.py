"""Gates that are written in Python, with the record in a ConfigMap on a real API server."""

import pytest

from bluegreen.backends.kubernetes.configmap_records import ConfigMapRecords
from tests.support.python_gates import OPEN, STORE_CHECKS

pytestmark = [pytest.mark.real, pytest.mark.cluster]


@pytest.mark.parametrize("connected_with", [(), OPEN.gates])
@pytest.mark.parametrize("check", STORE_CHECKS)
async def test_gates_with_the_record_in_a_config_map(check, connected_with, api, caches, namespace) -> None:
    await check(ConfigMapRecords(api, caches, "shop", namespace, connected_with))
