"""A release whose files have a ReleaseCalendar."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest
import yaml

from bluegreen import deploy
from bluegreen.client import file_calendars
from bluegreen.client.stores.calendars import freeze_object
from tests.cli.support import Cli, Manifest

pytestmark = [pytest.mark.real, pytest.mark.search, pytest.mark.timeout(240)]


def test_a_closed_calendar_that_is_not_installed_refuses_only_new_revisions(cli: Cli, manifest: Manifest) -> None:
    calendar = manifest.path.with_name("holidays.yaml")

    def run(image: str, code: int, namespace: str | None = None) -> str:
        calendar.write_text(yaml.safe_dump({**freeze_object(namespace, "sale", None), "metadata": {"name": "sales"}}))
        return cli("run", "-f", manifest.write(image), "-f", str(calendar), "--until", "healthy", code=code).stderr

    assert "freeze -f" in run("shop:v1", 2)
    assert not list(cli.state_dir.glob("*.shop"))
    run("shop:v1", 0, "another")
    assert "ReleaseCalendar sales" in run("shop:v2", 2)
    assert "shop:v1" in manifest.live()
    run("shop:v2", 0, "another")
    run("shop:v1", 0)
    assert "ReleaseCalendar sales" in run("shop:v2", 2)  # it was undone, so this is no rollback
    cli("freeze", "-f", str(calendar))
    run("shop:v3", 4)
    assert "shop:v1" in manifest.live()


@pytest.mark.parametrize(("minutes", "code"), [(-5, 2), (9, 2), (600, 0)])
def test_a_calendar_that_selects_by_label_is_refused_if_it_closes_in_time(cli, manifest, minutes, code) -> None:
    calendar = freeze_object(None, "sale", None)
    calendar["spec"]["windows"][0]["from"] = f"{datetime.now(UTC) + timedelta(minutes=minutes):%Y-%m-%dT%H:%M}"
    calendar["spec"]["namespaceSelector"] = {"matchExpressions": [{"key": "tier", "operator": "DoesNotExist"}]}
    result = cli("run", "-f", manifest.write(more=[calendar]), code=code)
    assert "ReleaseCalendar bluegreen-freeze is not installed" in result.stdout + result.stderr


def test_a_calendar_that_extends_the_installed_freeze_is_refused(cli, manifest) -> None:
    cli("freeze", "--why", "sale", "--for", "2h")
    extended = manifest.write(more=[freeze_object(None, "sale", None)])
    assert "is not installed" in cli("run", "-f", extended, "--timeout", "30", code=2).stderr


@pytest.mark.nightly
def test_a_calendar_that_closes_during_a_long_release_holds_the_jobs_promotion(cli, manifest, monkeypatch) -> None:
    cli("run", "-f", manifest.write("shop:v1"))
    calendar = freeze_object(None, "sale", None)
    calendar["spec"]["windows"][0]["from"] = f"{datetime.now(UTC) - timedelta(hours=1):%Y-%m-%dT%H:%M}"
    started = datetime.now(UTC) - timedelta(days=1)
    monkeypatch.setattr(file_calendars, "datetime", SimpleNamespace(now=lambda _zone: started))
    report = deploy(manifest.write("shop:v2", more=[calendar]), state_dir=cli.state_dir, timeout_s=120)
    assert "shop:v1" in manifest.live()
    assert "bluegreen-freeze" in report.why
    assert "install it" in report.why
