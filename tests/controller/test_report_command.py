"""`bluegreen report` on a Rollout that the controller manages."""

from __future__ import annotations

import asyncio
import re
from pathlib import Path

import junitparser
import pytest

from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_TEMPLATE
from tests.backends.kubernetes.test_cli import bluegreen
from tests.cluster.cluster import Cluster
from tests.controller.measured import is_over, run_when
from tests.controller.meter import meter
from tests.controller.world import World

pytestmark = [
    pytest.mark.real,
    pytest.mark.cluster,
    pytest.mark.timeout(300),
    pytest.mark.usefixtures("access"),
    pytest.mark.nightly,
]


async def test_the_report_has_the_measurements_and_the_threshold_of_the_template(
    world: World, cluster: Cluster, tmp_path: Path
) -> None:
    async with meter(1, 1, 0) as service:
        metric = service.metric(count=3, interval="1s")
        await world.make(ANALYSIS_TEMPLATE, "measured", spec={"metrics": [metric]})
        shop = await world.deploy(strategy={"prePromotionAnalysis": {"templates": [{"templateName": "measured"}]}})
        await shop.release("v2")
        await shop.becomes("Degraded")
        await run_when(world, "-pre", is_over)
    files = ("--to", str(tmp_path / "junit.xml"), "--to", str(tmp_path / "report.html"))
    await asyncio.to_thread(bluegreen, cluster.kubeconfig, world.namespace, "report", "shop", *files)
    (suite,) = junitparser.JUnitXml.fromfile(str(tmp_path / "junit.xml"))
    assert [(case.name, case.is_passed) for case in suite] == [("release", False), (metric["name"], False)]
    page = (tmp_path / "report.html").read_text(encoding="utf-8")
    assert re.findall(r'class="point (\w+)"', page) == ["good", "good", "bad"]
    assert re.findall(r'data-label="Value">(\d)<', page) == ["1", "1", "0"]
    assert "success threshold 1" in page
