"""A `webhook` router server for Caddy. Run it on the same machine as Caddy, with this Caddyfile:

shop.example {
        reverse_proxy {file./run/shop/active/1}:8080 {file./run/shop/active/2}:8080 {file./run/shop/active/3}:8080
}
preview.shop.example {
        reverse_proxy {file./run/shop/preview/1}:8080
}

Caddy reads these files on every request. `/run/shop/active` is a symlink to a revision's directory, so a switch is a
single rename that needs no reload and drops no connection. Only the first three replicas get requests. If there are
fewer than three, some are listed twice. New files get the owner, group and permissions of `/run/shop`.
The server does not start if it cannot set them. It never reads or changes the Caddyfile, so it cannot see whether that
file names a replica or a revision's directory directly. It refuses a new revision in these cases:

- Another symlink in `/run/shop` leads to a revision or to the live directory.
- `active` or `preview` is not a symlink, or its directory has files other than `1`, `2`, `3` and `addresses`.

The Caddyfile sets the port, so this server is for pods, and not for the local backend.

    EDGE_SECRET=... python -m examples.webhook.caddy /run/shop
"""

import os
import secrets
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

from aiohttp import web

from examples.webhook.edge import Edge

UPSTREAMS = 3
FILES = {"addresses", ".new", *(str(index + 1) for index in range(UPSTREAMS))}
UNUSED_ADDRESS = "192.0.2.1"
"""An address that is reserved for documentation (RFC 5737), so no host has it."""


class CaddyEdge(Edge):
    """Keeps all its state in a directory, so that it continues correctly after a restart."""

    def __init__(self, secret: str, folder: Path) -> None:
        super().__init__(secret)
        self.folder = folder
        folder.mkdir(parents=True, exist_ok=True)
        order = (folder / ".order").read_text().split() if (folder / ".order").exists() else []
        found = {path.parent.name.removeprefix("revision-"): path for path in folder.glob("revision-*/addresses")}
        for revision in (*order, *found):
            if revision in found:
                self.prepared[revision] = found[revision].read_text().split()
        self.write_file(folder / ".order", " ".join(self.prepared))  # fails now if the owner cannot be set
        self.write_files("nobody", [])

    def links(self) -> dict[str, Path]:
        """Return the target of each symlink, except for a symlink that `move` has not renamed yet."""
        links = (path for path in self.folder.iterdir() if path.is_symlink())
        finished = (path for path in links if path.stem not in self.slots or not path.suffix)
        return {path.name: self.folder / path.readlink() for path in finished}

    async def state(self) -> dict[str, Any]:
        """Read the symlinks, which an operator may have changed, and report those that stay on an older revision."""
        links = {name: path.name.removeprefix("revision-") for name, path in self.links().items()}
        for slot, known in self.slots.items():
            actual = links.get(slot, slot if (self.folder / slot).exists() else "nobody")
            if actual != (known or "nobody"):
                await super().move(slot, None if actual == "nobody" else actual)
        order = list(self.prepared)
        older = order[: order.index(self.slots["active"])] if self.slots["active"] in order else []
        stale = sorted(name for name, revision in links.items() if revision in older and name not in self.slots)
        note = f"the symlink {stale[0]} still leads to revision {links[stale[0]]}" if stale else ""
        return {**await super().state(), "converged": not stale, "note": note}

    async def obstacle(self) -> str:
        """Return what a switch would leave behind or lose: another symlink, a directory, or a file that is not ours."""
        links = self.links()
        for name, path in sorted(links.items()):
            if name not in self.slots and (path == links.get("active") or path.name.startswith("revision-")):
                return f"a switch would not move the symlink {name}; use `active` in the Caddyfile, and delete it"
        for slot in self.slots:
            if slot not in links and (self.folder / slot).exists():
                return f"{self.folder / slot} is not a symlink; rename it, and create a symlink to it"
            if extra := sorted({file.name for file in (self.folder / slot).glob("*")} - FILES):
                return f"a switch would lose the file {slot}/{extra[0]}; move it to another directory"
        return ""

    async def fill(self, prepared: dict[str, list[str]]) -> None:
        """Write a directory for each prepared revision, and remove the files of the others."""
        for revision, addresses in prepared.items():
            self.write_files(f"revision-{revision}", addresses)
        for gone in self.prepared.keys() - prepared.keys():
            for file in FILES:
                (self.folder / f"revision-{gone}" / file).unlink(missing_ok=True)
            with suppress(OSError):  # the directory still contains an unmanaged file
                (self.folder / f"revision-{gone}").rmdir()
        oldest_first = {name: prepared[name] for name in (*self.prepared, *prepared) if name in prepared}
        self.write_file(self.folder / ".order", " ".join(oldest_first))
        await super().fill(oldest_first)

    async def move(self, slot: str, revision: str | None) -> None:
        """Atomically point a slot at another revision's directory."""
        new = self.folder / f"{slot}.{secrets.token_hex(4)}"
        new.symlink_to("nobody" if revision is None else f"revision-{revision}")
        new.rename(self.folder / slot)
        await super().move(slot, revision)

    def write_files(self, name: str, addresses: list[str]) -> None:
        """Write one address file for each upstream in the Caddyfile."""
        if not (folder := self.folder / name).exists():
            folder.mkdir()
            self.copy_access(folder, self.folder)
        hosts = [address.rpartition(":")[0] for address in addresses] or [UNUSED_ADDRESS]
        files = {str(index + 1): hosts[index % len(hosts)] for index in range(UPSTREAMS)}
        for file, text in {**files, "addresses": " ".join(addresses)}.items():
            self.write_file(folder / file, text)

    def write_file(self, path: Path, text: str) -> None:
        """Replace a file atomically. It keeps its owner, group and mode, so that Caddy can still read it."""
        new = path.with_name(".new")
        new.write_text(text)
        self.copy_access(new, path if path.exists() else self.folder)
        new.rename(path)

    def copy_access(self, path: Path, model: Path) -> None:
        """Give `path` the owner, group and mode of `model`. A file gets no execute bits."""
        status = model.stat()
        os.chown(path, status.st_uid, status.st_gid)
        path.chmod(status.st_mode & (0o2777 if path.is_dir() else 0o666))


if __name__ == "__main__":
    web.run_app(CaddyEdge(os.environ["EDGE_SECRET"], Path(sys.argv[1])).app(), port=8088)
