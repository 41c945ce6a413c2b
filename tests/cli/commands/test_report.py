"""`bluegreen report` on the local backend."""

import json
from pathlib import Path

import junitparser
import pytest

from tests.cli.support import Cli, Manifest

pytestmark = pytest.mark.real


@pytest.mark.nightly
@pytest.mark.search
def test_it_reports_a_finished_a_waiting_and_an_aborted_release(cli: Cli, manifest: Manifest, tmp_path: Path) -> None:
    cli("run", "-f", manifest.write())
    assert cli("report").stdout.startswith("## ✅ shop: released")

    cli("run", "-f", manifest.write("shop:v2", strategy={"autoPromotionEnabled": False}), code=4)
    (suite,) = junitparser.JUnitXml.fromstring(cli("report", "shop", "--format", "junit").stdout.encode())
    assert [(case.name, case.is_skipped) for case in suite] == [("release", False), ("promotion", True)]
    assert suite.failures == 1

    cli("abort")
    page = tmp_path / "out" / "report.html"
    printed = json.loads(cli("report", "--to", str(page), "-o", "json").stdout)
    never_live = {"rolled_back": False, "live_seconds": None}
    assert printed == {"ok": False, "result": "refused", "reason": "aborted", **never_live, "files": [str(page)]}
    assert "shop: release failed" in page.read_text(encoding="utf-8")

    done = cli("report", "--to", str(page / "junit.xml"), "--to", str(tmp_path / "report.md"), code=6)
    assert f"cannot write {page / 'junit.xml'}" in done.stderr
    assert (tmp_path / "report.md").exists(), "one file that cannot be written does not prevent the others"


def test_bad_arguments_are_refused_before_the_rollout_is_read(cli: Cli) -> None:
    assert "use .xml for JUnit" in cli("report", "--to", "report.pdf", code=2).stderr
    assert "use --format" in cli("report", "-o", "json", code=2).stderr
