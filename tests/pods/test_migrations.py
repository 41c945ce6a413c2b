"""A migration Job that is overtaken by a push, an abort or `promote --full`, on real pods under load."""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.pods.manifests import RESOURCES, strategy, workload
from tests.pods.shop import OWN, Shop
from tests.pods.test_releases import assert_only_v1_has_answered

pytestmark = [pytest.mark.pods, pytest.mark.real, pytest.mark.timeout(600)]
GATE = "beforePreview/migrate"


class Database:
    """A folder that the hooks' pods share with the test. Each hook logs its start and its end there."""

    def __init__(self, shop: Shop, folder: Path) -> None:
        self._shop = shop
        self._folder = folder
        (folder / "log").touch()

    def push(self, version: int, **fields) -> None:
        """Declare a version. Its migration runs until `unlock` or a revert, in a shell that ignores SIGTERM."""
        migrate = f"echo migrate-{version}; until [ -e unlocked ]; do sleep 0.1; done; echo migrated-{version}"
        revert = f"echo revert-{version}; touch unlocked; echo reverted-{version}"
        hooks = {"beforePreview": [self._hook("migrate", migrate)], "onAbort": [self._hook("revert", revert)]}
        self._shop.declare(workload(f"v{version}"), policy={"hooks": hooks}, **fields)

    def unlock(self) -> None:
        (self._folder / "unlocked").touch()

    def log(self) -> str:
        return " ".join((self._folder / "log").read_text().split())

    def _hook(self, name: str, script: str):
        container = {
            "name": name,
            "command": ["sh", "-ec", f"cd /database; exec >> log; {script}"],
            "resources": RESOURCES,
            "volumeMounts": [{"name": "database", "mountPath": "/database"}],
        }
        volume = {"name": "database", "hostPath": {"path": str(self._folder), "type": "Directory"}}
        pod = {"containers": [container], "volumes": [volume], "terminationGracePeriodSeconds": 10}
        return {"name": name, "job": {"spec": {"template": {"spec": pod}}}}


@pytest.fixture
def database(shop, tmp_path, figures):
    """The database while v1 is under load and the migration of v2 runs."""
    database = Database(shop, tmp_path)
    shop.group = OWN
    shop.start()
    database.push(2, strategy=strategy(autoPromotionEnabled=False))
    shop.wait(database.log, "the migration to start")
    yield database
    figures.append(f"log: {database.log()}")


def assert_goes_live(shop, load, revision):
    shop.wait_for_phase("Healthy")
    load.wait_for(revision, "new")
    assert load.revisions("new") == {("v1", revision)}
    assert not load.failures()


def test_a_second_push_waits_for_the_migration(shop, load, database):
    database.push(3)
    shop.wait(lambda: f"--gate {GATE}" in shop.record()["phase"]["message"], "the status to name the hook")
    assert_only_v1_has_answered(shop, load)
    assert database.log() == "migrate-2"

    database.unlock()
    assert_goes_live(shop, load, "v3")
    assert database.log() == "migrate-2 migrated-2 migrate-3 migrated-3"


def test_the_revert_of_an_abort_starts_when_the_migration_has_stopped(shop, load, database):
    shop.bluegreen("abort")
    assert "reverted-2" in database.log(), "the command waits for the onAbort hook"
    shop.wait_until_gone("bluegreen.dev/hook=migrate")
    assert database.log() == "migrate-2 revert-2 reverted-2"
    assert_only_v1_has_answered(shop, load)


@pytest.mark.nightly
def test_promote_full_waits_for_the_migration(shop, load, database):
    with ThreadPoolExecutor() as pool:
        command = pool.submit(shop.bluegreen, "promote", "--full")
        shop.wait(lambda: shop.record().get("waiver", {}).get("attempt") == 2, "the controller to record the command")
        assert_only_v1_has_answered(shop, load)
        assert shop.pods("version=v2") == []
        database.unlock()
        command.result()
    assert_goes_live(shop, load, "v2")
    assert database.log() == "migrate-2 migrated-2"
