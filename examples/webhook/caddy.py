"""A `webhook` router server for Caddy. Run it on the same machine as Caddy, with this Caddyfile:

shop.example {
        reverse_proxy {file./run/shop/active/1}:8080 {file./run/shop/active/2}:8080 {file./run/shop/active/3}:8080
}
preview.shop.example {
        reverse_proxy {file./run/shop/preview/1}:8080
}

Caddy reads these files on every request. `/run/shop/active` is a symlink to a revision's directory, so a switch is a
single rename that needs no reload and drops no connection. Only the first three replicas get requests. If there are
fewer than three, some are listed twice.

    EDGE_SECRET=... python -m examples.webhook.caddy /run/shop
"""

import os
import secrets
import sys
from pathlib import Path

from aiohttp import web

from examples.webhook.edge import Edge

UPSTREAMS = 3
UNUSED_ADDRESS = "192.0.2.1"
"""An address that is reserved for documentation (RFC 5737), so no host has it."""


class CaddyEdge(Edge):
    """Keeps all its state in a directory, so that it continues correctly after a restart."""

    def __init__(self, secret: str, folder: Path) -> None:
        super().__init__(secret)
        self.folder = folder
        for path in folder.glob("revision-*/addresses"):
            self.prepared[path.parent.name.removeprefix("revision-")] = path.read_text().split()
        for slot in self.slots:
            if (link := folder / slot).is_symlink() and link.readlink().name != "nobody":
                self.slots[slot] = link.readlink().name.removeprefix("revision-")
        self.write_files("nobody", [])

    async def fill(self, prepared: dict[str, list[str]]) -> None:
        """Write a directory for each prepared revision, and remove the directories of the others."""
        for revision, addresses in prepared.items():
            self.write_files(f"revision-{revision}", addresses)
        for gone in self.prepared.keys() - prepared.keys():
            for file in (folder := self.folder / f"revision-{gone}").iterdir():
                file.unlink()
            folder.rmdir()
        await super().fill(prepared)

    async def move(self, slot: str, revision: str | None) -> None:
        """Atomically point a slot at another revision's directory."""
        new = self.folder / f"{slot}.{secrets.token_hex(4)}"
        new.symlink_to("nobody" if revision is None else f"revision-{revision}")
        new.rename(self.folder / slot)
        await super().move(slot, revision)

    def write_files(self, name: str, addresses: list[str]) -> None:
        """Write one address file for each upstream in the Caddyfile. Each file is replaced atomically."""
        (folder := self.folder / name).mkdir(parents=True, exist_ok=True)
        hosts = [address.rpartition(":")[0] for address in addresses] or [UNUSED_ADDRESS]
        files = {str(index + 1): hosts[index % len(hosts)] for index in range(UPSTREAMS)}
        for file, text in {**files, "addresses": " ".join(addresses)}.items():
            (folder / ".new").write_text(text)
            (folder / ".new").rename(folder / file)


if __name__ == "__main__":
    web.run_app(CaddyEdge(os.environ["EDGE_SECRET"], Path(sys.argv[1])).app(), port=8088)
