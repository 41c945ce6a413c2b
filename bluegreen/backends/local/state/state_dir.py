"""The layout of the local backend's state directory, which has one private folder per rollout."""

from __future__ import annotations

import os
from pathlib import Path
from urllib.parse import quote, unquote

from attrs import frozen


def default_state_dir() -> Path:
    """Return `$XDG_STATE_HOME/bluegreen`, or `~/.local/state/bluegreen` if that variable is not an absolute path."""
    base = os.environ.get("XDG_STATE_HOME", "")
    return (Path(base) if os.path.isabs(base) else Path.home() / ".local" / "state") / "bluegreen"


@frozen
class Place:
    """The location of one rollout's database, sockets and logs in the state directory. Only its owner has access."""

    state_dir: Path
    namespace: str
    name: str

    @property
    def folder(self) -> Path:
        """The rollout's folder, `STATE_DIR/NAMESPACE.NAME`. Characters unsafe in a file name are percent-encoded."""
        namespace = quote(self.namespace, safe="").replace(".", "%2E")
        return self.state_dir / f"{namespace}.{quote(self.name, safe='')}"

    @property
    def database(self) -> Path:
        """The SQLite file with the record and the replicas."""
        return self.folder / "state.db"

    @property
    def logs(self) -> Path:
        """The folder that holds the replicas' log files."""
        return self.folder / "logs"

    def create(self) -> None:
        """Create the rollout's folders, accessible only to their owner."""
        self.state_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
        self.folder.mkdir(mode=0o700, exist_ok=True)
        self.folder.chmod(0o700)
        self.logs.mkdir(mode=0o700, exist_ok=True)


def place(state_dir: Path | str | None, name: str, namespace: str = "default") -> Place:
    """Return a rollout's location in the state directory, without creating it. `state_dir` None means the default."""
    directory = Path(state_dir) if state_dir is not None else default_state_dir()
    return Place(directory.absolute(), namespace, name)


def list_rollouts(state_dir: Path | str | None = None) -> list[Place]:
    """Return the location of every rollout in the state directory, sorted by namespace and name."""
    directory = (Path(state_dir) if state_dir is not None else default_state_dir()).absolute()
    places = (place_named(directory, folder.name) for folder in directory.glob("*.*"))
    return sorted(filter(has_state, places), key=lambda location: (location.namespace, location.name))


def place_named(state_dir: Path, folder_name: str) -> Place:
    """Return the location of the rollout whose folder is named `NAMESPACE.NAME`."""
    namespace, _, name = folder_name.partition(".")
    return Place(state_dir, unquote(namespace), unquote(name))


def has_state(location: Place) -> bool:
    """Return True if the rollout's folder has a database, or shows that it had one."""
    return any(os.path.lexists(location.folder / name) for name in ("state.db", "home", "proxy/active", "deleted"))
