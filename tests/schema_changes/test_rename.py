"""The policy and the SQL of docs/how-to/schema-changes.md, on PostgreSQL and the local backend, under load."""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml
from attrs import frozen

from bluegreen.core.exit_code import Exit
from tests.cli.conftest import cli as cli
from tests.cli.conftest import manifest as manifest
from tests.cli.support import BLUEGREEN, PATIENCE_S, ROOT, Cli, Manifest
from tests.databases import HOST, Postgres, postgres
from tests.schema_changes.load import load_on
from tests.support.waiting import until_blocking

pytestmark = [pytest.mark.real, pytest.mark.servers, pytest.mark.timeout(600)]
PAGE = ROOT / "docs" / "how-to" / "schema-changes.md"
APP = Path(__file__).with_name("app.py")
# With the default of one second, a busy machine could make the only replica unready, and requests would fail.
PROBE = {"httpGet": {"path": "/healthz", "port": 8080}, "periodSeconds": 1, "timeoutSeconds": int(PATIENCE_S)}


@frozen
class Shop:
    """The service's manifest and database. `folder` has the files of the page."""

    manifest: Manifest
    server: Postgres
    folder: Path

    def declare(self, version: str, *, delay_s: int = 0, checked: bool = True, promotes: bool = True) -> str:
        """Write the manifest of a version, with the hooks for which it has SQL, and return its path."""
        release = self.folder / "releases" / version
        hooks = yaml.safe_load((self.folder / "policy.yaml").read_text())["spec"]["hooks"]
        check = hooks["beforePreview"].pop(0)
        check["command"][:1] = BLUEGREEN
        if checked:
            hooks["beforePreview"].insert(0, {**check, "env": [{"name": "PYTHONPATH", "value": str(ROOT)}]})
        files = {"beforePreview": "before.sql", "afterRetirement": "after.sql"}
        login = {"PGHOST": HOST, "PGPORT": self.server.port, "PGUSER": "postgres", "PGPASSWORD": self.server.password}
        env = [{"name": name, "value": str(value)} for name, value in login.items()]
        return self.manifest.write(
            str(release),
            command=[sys.executable, str(APP)],
            container={"env": env, "readinessProbe": PROBE},
            strategy={"scaleDownDelaySeconds": delay_s, "autoPromotionEnabled": promotes},
            policy={"hooks": {point: hooks[point] for point, file in files.items() if (release / file).exists()}},
        )

    def columns(self) -> set[str]:
        """Return the columns that hold a customer's name."""
        with self.server.connect() as database:
            return {column.name for column in database.execute("TABLE customers").description} - {"shop", "id"}


@pytest.fixture
def shop(manifest: Manifest, tmp_path: Path) -> Iterator[Shop]:
    """Write the page's files with a longer lock timeout, and start a database with the old schema."""
    for name, text in re.findall(r'```\w+ title="(.+?)"\n(.*?)```', PAGE.read_text(), re.DOTALL):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(re.sub(r"lock_timeout = '\w+'", f"lock_timeout = '{PATIENCE_S}s'", text))
    for version in ("v0", "renamed"):
        (tmp_path / "releases" / version).mkdir()
    (tmp_path / "releases/renamed/before.sql").write_text("ALTER TABLE customers RENAME full_name TO display_name;")
    with postgres() as server:
        with server.connect() as database:
            database.execute("CREATE TABLE customers (shop text, id text, name text NOT NULL, PRIMARY KEY (shop, id))")
        yield Shop(manifest, server, tmp_path)


@pytest.mark.nightly
def test_a_column_is_renamed_in_three_releases_with_rollbacks_and_no_request_fails(shop: Shop, cli: Cli) -> None:
    cli("run", "-f", shop.declare("v0"))
    with load_on(shop.manifest.port) as load:
        load.check("v0")
        for old, new in (("v0", "v1"), ("v1", "v2"), ("v2", "v3")):
            cli("run", "-f", shop.declare(new, delay_s=3600), "--until", "healthy")
            load.check(new)
            cli("undo")
            load.check(old)
            assert shop.columns() == {"name", "full_name"}
            again = shop.declare(new, checked=False)  # the same SQL has just passed the check
            cli("run", "-f", again, code=Exit.DEGRADED)
            load.check(old)
            cli("retry", "--until", "retired")
            load.check(new)
        assert shop.columns() == {"full_name"}

        refusal = cli("undo", code=Exit.BAD_INPUT).stderr
        assert "cannot roll back to revision 3" in refusal
        assert "hook afterRetirement/finish" in refusal
        load.check("v3")

        # The direct rename is stopped by the check. Without the check, it fails the live revision's requests.
        assert "rename-column" in cli("run", "-f", shop.declare("renamed"), code=Exit.DEGRADED).stdout
        load.check("v3")
        cli("run", "-f", shop.declare("renamed", checked=False, promotes=False), code=Exit.DEGRADED)
        cli("retry", "--until", "paused")
        until_blocking(lambda: any("full_name" in line and "does not exist" in line for line in load.failed))
