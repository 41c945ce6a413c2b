"""Temporary PostgreSQL and MariaDB servers from Debian, each on a free port of loopback.

    with postgres() as server, server.connect() as connection:
        connection.execute("SELECT 1")

The data is deleted on exit and is never synced to disk. A test that uses these servers is marked `real` and `servers`.
"""

from __future__ import annotations

import os
import pwd
import secrets
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Callable, Generator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import psycopg
import pymysql
from attrs import field, frozen

from tests.metrics.servers.running import free_port, needed
from tests.support.waiting import WITHIN_S, until_blocking

HOST = "127.0.0.1"
POSTGRES_SETTINGS = {
    "listen_addresses": HOST,
    "unix_socket_directories": "",
    "fsync": "off",
    "synchronous_commit": "off",
    "full_page_writes": "off",
    "autovacuum": "off",  # it takes locks at unpredictable times
    "shared_buffers": "32MB",
    "dynamic_shared_memory_type": "mmap",  # in the data directory, so that a killed server leaves nothing behind
    "jit": "off",
}
MARIADB_OPTIONS = (
    "--innodb-buffer-pool-size=32M",
    "--innodb-log-file-size=8M",
    "--innodb-flush-log-at-trx-commit=0",
    "--innodb-flush-method=nosync",
    "--innodb-doublewrite=0",
    "--innodb-file-per-table=0",
    "--innodb-stats-persistent=0",
    "--innodb-use-native-aio=0",
    "--debug-no-sync",
    "--connect-timeout=60",  # by default, a client that stalls for 10 seconds during the handshake is dropped
    "--character-set-server=utf8mb4",
)


@frozen
class Postgres:
    """A running PostgreSQL server. The superuser is `postgres`."""

    port: int
    password: str = field(repr=False)

    def url(self, database: str = "postgres") -> str:
        """Return the superuser's connection URL for a database."""
        return f"postgresql://postgres:{self.password}@{HOST}:{self.port}/{database}"

    def connect(self, database: str = "postgres", **options: Any) -> psycopg.Connection[Any]:
        """Open a connection in autocommit mode. The options are those of `psycopg.connect`."""
        return psycopg.connect(self.url(database), **{"autocommit": True, "gssencmode": "disable", **options})


@frozen
class MariaDB:
    """A running MariaDB server. The superuser is `root`."""

    port: int
    password: str = field(repr=False)

    def connect(self, database: str | None = None, **options: Any) -> pymysql.Connection:
        """Open a connection in autocommit mode. The options are those of `pymysql.connect`."""
        defaults = {"user": "root", "password": self.password, "autocommit": True, "ssl_disabled": True}
        return pymysql.connect(host=HOST, port=self.port, database=database, **{**defaults, **options})


@contextmanager
def postgres() -> Generator[Postgres]:
    """Start an empty PostgreSQL server, and stop it on exit. Skip the test if PostgreSQL is not installed."""
    versions = sorted(Path("/usr/lib/postgresql").glob("*/bin/initdb"), key=lambda path: float(path.parts[-3]))
    initdb = Path(needed(str(versions[-1]) if versions else "initdb", "postgresql")).resolve()
    server = Postgres(free_port(), secrets.token_hex(16))
    with _data_folder() as folder:
        (folder / "password").write_text(server.password)
        (folder / "password").chmod(0o644)
        login = ["--username=postgres", "--auth=password", f"--pwfile={folder / 'password'}"]
        _run([str(initdb), f"--pgdata={folder / 'data'}", *login, "--no-sync", "--no-locale", "-E", "UTF8"], folder)
        settings = [f"--{name}={value}" for name, value in POSTGRES_SETTINGS.items()]
        command = [str(initdb.with_name("postgres")), "-D", str(folder / "data"), "-p", str(server.port), *settings]
        with _serving(command, folder, server.connect, signal.SIGQUIT):  # SIGQUIT also ends the server's children
            yield server


@contextmanager
def mariadb() -> Generator[MariaDB]:
    """Start an empty MariaDB server, and stop it on exit. Skip the test if MariaDB is not installed."""
    program = needed(shutil.which("mariadbd") or "/usr/sbin/mariadbd", "mariadb-server")
    install = needed("mariadb-install-db", "mariadb-server")
    server = MariaDB(free_port(), secrets.token_hex(16))
    with _data_folder() as folder:
        options = ["--no-defaults", f"--datadir={folder / 'data'}", f"--tmpdir={folder}", *MARIADB_OPTIONS]
        _run([install, *options, "--skip-test-db", "--skip-name-resolve"], folder)
        (folder / "init.sql").write_text(
            f"CREATE OR REPLACE USER root@'{HOST}' IDENTIFIED BY '{server.password}';\n"
            f"GRANT ALL ON *.* TO root@'{HOST}' WITH GRANT OPTION;\n"
        )
        (folder / "init.sql").chmod(0o644)
        address = [f"--bind-address={HOST}", f"--port={server.port}", f"--socket={folder / 'socket'}"]
        command = [program, *options, *address, "--skip-name-resolve", f"--init-file={folder / 'init.sql'}"]
        with _serving(command, folder, server.connect, signal.SIGKILL):
            yield server


@contextmanager
def _data_folder() -> Generator[Path]:
    """Create a private folder for the server's user, who cannot enter root's `tmp_path`."""
    with tempfile.TemporaryDirectory(prefix="bluegreen-db-") as name:
        if os.geteuid() == 0:
            user = pwd.getpwnam("nobody")
            os.chown(name, user.pw_uid, user.pw_gid)
        yield Path(name)


def _unprivileged(command: Sequence[str], stop: signal.Signals) -> list[str]:
    """Wrap a command so that it does not run as root, which both servers refuse, and ends with this process."""
    if os.geteuid() != 0:
        setpriv = shutil.which("setpriv")
        return [setpriv, "--pdeathsig", stop.name, *command] if setpriv else list(command)
    user = pwd.getpwnam("nobody")
    identity = [f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", "--clear-groups"]
    return [needed("setpriv", "util-linux"), *identity, "--pdeathsig", stop.name, *command]


def _run(command: Sequence[str], folder: Path) -> None:
    """Run a set-up program, and raise RuntimeError with its output if it fails."""
    wrapped = _unprivileged(command, signal.SIGKILL)
    result = subprocess.run(
        wrapped, cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=2 * WITHIN_S, check=False
    )
    if result.returncode:
        raise RuntimeError(f"{command[0]} failed: {result.stdout[-2000:]}{result.stderr[-2000:]}")


@contextmanager
def _serving(command: Sequence[str], folder: Path, connect: Callable[[], Any], stop: signal.Signals) -> Generator[None]:
    """Start a server, wait until it accepts a connection, and send it the `stop` signal on exit."""
    log = folder / "server.log"
    with log.open("wb") as output:
        process = subprocess.Popen(
            _unprivileged(command, stop), cwd=folder, stdin=subprocess.DEVNULL, stdout=output, stderr=output
        )

    def failure() -> str:
        return f"{command[0]} did not start: {log.read_text(errors='replace')[-2000:]}"

    try:
        until_blocking(lambda: process.poll() is not None or _accepts(connect), failure)
        if process.poll() is not None:
            raise RuntimeError(failure())
        yield
    finally:
        process.send_signal(stop)
        with suppress(subprocess.TimeoutExpired):
            process.wait(WITHIN_S)
        process.kill()
        process.wait()


def _accepts(connect: Callable[[], Any]) -> bool:
    try:
        connect().close()
    except psycopg.OperationalError, pymysql.OperationalError:
        return False
    return True
