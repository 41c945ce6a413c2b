"""A report shows when each measurement was taken."""

import re

from tests.contract.manifest import ERROR_RATE, NAME
from tests.contract.modes import scenario
from tests.contract.shop import Shop
from tests.contract.users import CliUser, EnginesUser


@scenario()
async def test_each_measurement_has_its_own_time(shop: Shop) -> None:
    await shop.release("v1", "v2", prePromotionAnalysis=ERROR_RATE)
    await shop.settle()
    is_operator = isinstance(shop.user, EnginesUser)
    reader = CliUser(backend="kubernetes", namespace=shop.namespace) if is_operator else shop.user
    report = next(shop._files).with_suffix(".md")
    await reader._printed("report", NAME, "--to", str(report))
    rows = [line for line in report.read_text().splitlines() if "result < 0.05" in line.replace("&lt;", "<")]
    times = [time for row in rows for time in re.findall(r"\d\d:\d\d:\d\d", row)]
    assert len(times) == len(set(times)) == 3, report.read_text()
