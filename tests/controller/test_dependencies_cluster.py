"""A terminating pod of one Rollout holds the promotion of another, on a real API server."""

from pathlib import Path

import pytest

from bluegreen.backends.kubernetes.client.kinds import INSTANCE, OWN_ROLLOUT, POD, REPLICA_SET, SERVICE
from tests.controller.shop import template
from tests.controller.world import AT_ONCE, World
from tests.support.waiting import until

pytestmark = [pytest.mark.cluster, pytest.mark.real]


def api_template(version: str, may_exit: Path) -> dict[str, object]:
    """Return a template whose process survives SIGTERM until the file `may_exit` exists.

    The process creates the file `trapped` beside that one once it handles the signal.
    """
    pod = template(version, run="true")
    trap = f"trap 'until [ -e {may_exit} ]; do sleep 0.1; done; exit' TERM"
    script = f"{trap}; touch {may_exit.with_name('trapped')}; while :; do sleep 0.1; done"
    pod["metadata"]["labels"] = {"app": "api", "app.kubernetes.io/version": version}
    pod["spec"]["containers"][0]["command"] = ["sh", "-c", script]
    pod["spec"]["terminationGracePeriodSeconds"] = 300
    return pod


async def test_a_terminating_pod_holds_the_gate_after_its_replica_set_is_deleted(world: World, tmp_path: Path) -> None:
    may_exit = tmp_path / "may-exit"
    first, second = api_template("1", may_exit), api_template("2", may_exit)
    await world.make(SERVICE, "api", spec={"selector": {"app": "api"}, "ports": [{"port": 80}]})
    spec = {
        "selector": {"matchLabels": {"app": "api"}},
        "template": first,
        "revisionHistoryLimit": 0,
        "strategy": {"blueGreen": {"activeService": "api", "scaleDownDelaySeconds": 1}},
        "policy": AT_ONCE,
    }
    await world.make(OWN_ROLLOUT, "api", labels={INSTANCE: world.instance}, spec=spec)
    await world.until(OWN_ROLLOUT, lambda found: found["api"].get("status", {}).get("phase") == "Healthy", "api runs")
    (pod,) = (await world.api.list(POD, world.namespace))[0]
    replica_set = pod["metadata"]["ownerReferences"][0]["name"]
    try:
        await until((tmp_path / "trapped").exists)
        await world.api.patch(OWN_ROLLOUT, world.namespace, "api", {"spec": {"template": second}})
        await world.until(REPLICA_SET, lambda found: replica_set not in found, "the old ReplicaSet is deleted")
        shop = await world.declare(template("v1"), policy={"after": [{"name": "api", "version": "2"}]})
        await shop.becomes("Progressing", "waiting for api, which still has its old revision")
    finally:
        may_exit.touch()
    await shop.becomes("Healthy")

    await world.api.patch(OWN_ROLLOUT, world.namespace, "api", {"spec": {"template": first}})
    await shop.becomes("Healthy", "runs against an older api")
    await shop.tells("DependencyUnmet")
