"""Two controllers with different Leases reconcile the same Rollout."""

import asyncio

from tests.controller.reconcilers.test_service_cleanup import NAME, play
from tests.controller.simulated.life import Process


def test_only_a_promotion_or_a_rollback_moves_traffic():
    async def scene(cluster):
        team = cluster.team
        cluster.strategy(scaleDownDelaySeconds=600)
        second = Process.start(cluster.server, lease="other/lease")
        for command, phase, image in (
            (team.release, "Paused", "shop:v0"),
            (team.abort, "Degraded", "shop:v0"),
            (team.release, "Paused", "shop:v0"),
            (team.promote, "Healthy", "shop:v2"),
            (team.abort, "Degraded", "shop:v0"),
        ):
            cluster.customers.clear()
            command(NAME)
            await asyncio.sleep(20)
            assert team.rollout(NAME)["status"]["phase"] == phase
            assert cluster.customers | set(cluster.reached(NAME)) == {image}
        await second.kill()

    play(scene)
