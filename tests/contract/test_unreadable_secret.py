"""A Secret that only the pods may read cannot be masked, so no text that could quote it is shown or stored."""

import json
from typing import Any
from unittest.mock import patch

import pytest

from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_RUN, CONFIG_MAP, ROLLOUT, SECRET
from bluegreen.backends.kubernetes.jobs import hooks
from bluegreen.metrics.http.client import Reply
from bluegreen.metrics.web import Web
from tests.contract.accounts import forbidden
from tests.contract.edited import Objects, container, edited
from tests.contract.manifest import ERROR_RATE
from tests.contract.modes import scenario
from tests.contract.shop import Shop

PASSWORD = "tangerine-42"
TEXT = f"cannot connect to postgres://shop:{PASSWORD}@db/shop"


async def release_v2(shop: Shop, condition: str = "true", **fields: Any) -> None:
    def edit(objects: Objects) -> None:
        container(objects)["envFrom"] = [{"secretRef": {"name": "db", "optional": True}}]
        metric = objects["AnalysisTemplate"]["spec"]["metrics"][0]
        metric.update(successCondition=condition, failureCondition="", count=1, consecutiveErrorLimit=0)

    await shop.release("v1")
    await shop.user.sync(edited(shop, "v2", edit, **fields))


async def stored(shop: Shop) -> str:
    """Return the status, the history, and the objects that hold the record and the measurements."""
    objects = [(await shop.world._api.list(kind, shop.namespace))[0] for kind in (CONFIG_MAP, ROLLOUT, ANALYSIS_RUN)]
    return json.dumps([await shop.user.view(), await shop.user.history(), objects], default=str)


@pytest.mark.parametrize(
    ("answer", "condition", "phase"),
    [
        pytest.param({"status": TEXT}, "result.status == 'ok'", "Degraded", id="a failure"),
        pytest.param({"status": "ok", TEXT: [TEXT]}, "result.status == 'ok'", "Healthy", id="a success"),
        pytest.param(Reply(400, "db:80", TEXT.encode(), {}), "result == 'ok'", "Degraded", id="an error"),
    ],
)
@scenario(needs="RBAC")
async def test_a_response_is_judged_but_not_quoted(shop: Shop, answer: Any, condition: str, phase: str) -> None:
    async def measure(*_: object) -> Any:
        shop.measurements += 1
        if isinstance(answer, Reply):
            raise answer.refused()
        return answer

    with forbidden(shop, SECRET), patch.object(Web, "measure", measure):
        await release_v2(shop, condition, prePromotionAnalysis=ERROR_RATE)
        await shop.until(lambda: shop.measurements, "the analysis")
        await shop.becomes(phase)
    assert shop.served[-1] == ("v2" if phase == "Healthy" else "v1")
    assert PASSWORD not in await stored(shop)


@scenario(needs="RBAC")
async def test_the_log_of_a_hook_is_not_quoted(shop: Shop) -> None:
    with forbidden(shop, SECRET), patch.object(hooks, "log_tail", return_value=TEXT):
        await release_v2(shop, migration=True)
        await shop.serves("v2")
    assert shop.world.migrations() == ["v2"]
    assert PASSWORD not in await stored(shop)
