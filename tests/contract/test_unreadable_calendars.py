"""An account that may not read the calendars cannot know of a freeze, so it promotes nothing. It can roll back."""

from collections.abc import Generator
from contextlib import contextmanager, suppress
from unittest.mock import AsyncMock, patch

import pytest

from bluegreen.backends.kubernetes import calendars
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import NAMESPACE, RELEASE_CALENDAR
from bluegreen.core.exit_code import Exit
from tests.contract.accounts import forbidden
from tests.contract.edited import edited
from tests.contract.modes import scenario
from tests.contract.shop import WARM, Shop


def freeze_by_label(shop: Shop) -> dict:
    """Return a freeze that selects no namespace, which only the labels show."""
    spec = {"windows": [{"kind": "deny"}], "namespaceSelector": {"matchLabels": {"frozen": shop.namespace}}}
    head = {"apiVersion": RELEASE_CALENDAR.version, "kind": RELEASE_CALENDAR.name}
    return {**head, "metadata": {"name": shop.namespace}, "spec": spec}


@contextmanager
def with_crd(*, is_installed: bool) -> Generator[None]:
    async def discover(_api: object) -> bool:
        return is_installed

    with (
        patch.object(calendars, "is_installed", discover),
        patch.object(Api, "is_starting", AsyncMock(return_value=False)),
    ):
        yield


@scenario(needs="RBAC")
async def test_a_release_waits_until_the_calendars_may_be_read_but_an_undo_does_not(shop: Shop) -> None:
    await shop.release("v1", "v2", **WARM)
    with with_crd(is_installed=True), forbidden(shop, RELEASE_CALENDAR):
        assert await shop.undo() == Exit.OK
        await shop.serves("v1")
        await shop.sync("v3")
        await shop.settle()
        assert shop.served == ["v1", "v2", "v1"]
        assert "releasecalendars" in (await shop.user.view())["message"]
    await shop.serves("v3")


@scenario(needs="RBAC")
async def test_a_cluster_without_calendars_needs_no_permission(shop: Shop) -> None:
    with with_crd(is_installed=False), forbidden(shop, RELEASE_CALENDAR):
        await shop.release("v1", "v2")


@scenario(needs="RBAC")
async def test_a_release_waits_while_a_calendar_selects_by_labels_that_it_may_not_read(shop: Shop) -> None:
    api = shop.world._api
    await shop.release("v1")
    await api.create(RELEASE_CALENDAR, "", freeze_by_label(shop))
    try:
        with forbidden(shop, NAMESPACE):
            await shop.restart_supervisor()  # a controller would still have the labels in its cache
            await shop.sync("v2")
            await shop.settle()
            assert shop.served == ["v1"]
    finally:
        with suppress(NotFound):
            await api.delete(RELEASE_CALENDAR, "", shop.namespace)
    await shop.serves("v2")


@pytest.mark.parametrize("kind", [NAMESPACE, RELEASE_CALENDAR], ids=["labels", "calendars"])
@scenario(needs="a job on a cluster")
async def test_a_freeze_in_the_files_applies_unless_its_selector_is_known_not_to_match(shop: Shop, kind) -> None:
    await shop.release("v1")
    await shop.user.stop()
    manifest = edited(shop, "v2", lambda objects: objects.update(ReleaseCalendar=freeze_by_label(shop)))
    with with_crd(is_installed=True), forbidden(shop, kind):
        assert await shop.user.run(manifest) == (Exit.BAD_INPUT if kind is NAMESPACE else Exit.PAUSED)
    assert shop.served == ["v1"]


@scenario(needs="a CI job on a cluster")
async def test_a_freeze_of_other_namespaces_does_not_stand_in_for_the_one_in_the_files(shop: Shop) -> None:
    api = shop.world._api
    await shop.release("v1")
    await shop.user.stop()
    own = freeze_by_label(shop)
    own["spec"]["namespaceSelector"]["matchLabels"] = {"team": "shop"}
    manifest = edited(shop, "v2", lambda objects: objects.update(ReleaseCalendar=own))
    await api.create(RELEASE_CALENDAR, "", freeze_by_label(shop))
    try:
        with with_crd(is_installed=True), forbidden(shop, NAMESPACE):
            assert await shop.user.run(manifest) == Exit.BAD_INPUT
    finally:
        await api.delete(RELEASE_CALENDAR, "", shop.namespace)
    assert shop.served == ["v1"]
