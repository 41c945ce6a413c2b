"""The in-memory backend ignores the same empty values as a cluster."""

import pytest

from bluegreen import Engine, Healthy
from bluegreen.backends import memory
from bluegreen.testing import virtual_time
from tests.support.worlds import rollout


@pytest.mark.parametrize(("fields", "revisions"), [({"priorityClassName": ""}, 1), ({"affinity": {}}, 2)])
def test_only_an_empty_value_that_kubernetes_keeps_starts_a_release(fields, revisions):
    first = rollout()

    async def main():
        world = memory.World(first)
        async with Engine(first, memory.backend_for(world)) as engine:
            await engine.wait_for(Healthy)
            await engine.apply(first.with_template({**first.template, "spec": {**first.template["spec"], **fields}}))
            await engine.wait_for(Healthy)
        return len(world.revisions)

    assert virtual_time.run(main()) == revisions
