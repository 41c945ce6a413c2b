"""The three proxies that version 0.1 ran for a rollout: their folders and configurations as it left them."""

import json
import tarfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from bluegreen.backends.local.proxy.caddy import Caddy, binary
from bluegreen.core.snapshot import Slot
from bluegreen.core.spec import RevisionId

RELEASED = Path(__file__).parents[2] / "compat" / "released" / "e6d8419" / "machine.tar.gz"
Pools = Mapping[RevisionId, Sequence[str]]


async def start_old_proxies(
    folder: Path, listen: Mapping[Slot, str], shown: Mapping[Slot, RevisionId], pools: Pools
) -> list[Caddy]:
    """Starts them in the rollout's folder, on these addresses, showing this. The front is the last one."""
    with tarfile.open(RELEASED) as stored:
        stored.extraction_filter = lambda member, _: member  # links to sockets' folders, as they were
        kept = [one for one in stored if one.name.split("/")[2:3] in (["a"], ["b"], ["front"], ["live"])]
        stored.extractall(folder.parent, kept)
    if folder.name != "default.shop":
        raise ValueError("the stored rollout is called shop")
    for back in "ab":
        _edit(folder / back / "caddy.json", lambda servers: _lead(servers, shown, pools))
    _edit(folder / "front" / "caddy.json", lambda servers: _listen(servers, listen))
    found = [Caddy(folder / name) for name in ("a", "b", "front")]
    for one in found:
        await one.start(binary())
    return found


def _edit(file: Path, change: Any) -> None:
    config = json.loads(file.read_text())
    change(config["apps"]["http"]["servers"])
    file.write_text(json.dumps(config))


def _lead(servers: Any, shown: Mapping[Slot, RevisionId], pools: Pools) -> None:
    state = servers["active"]["named_routes"]["state"]["handle"][0]
    state.update({slot.value: revision for slot, revision in shown.items()}, pools=dict(pools))
    for slot, revision in shown.items():
        handler = servers[slot.value]["routes"][0]["handle"][0]
        handler["upstreams"] = [{"dial": address} for address in pools[revision]]
        handler["headers"]["response"]["set"]["X-Bluegreen-Revision"] = [revision]


def _listen(servers: Any, listen: Mapping[Slot, str]) -> None:
    for slot, address in listen.items():
        servers[slot.value]["listen"] = [address]
