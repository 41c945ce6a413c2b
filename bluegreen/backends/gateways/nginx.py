"""nginx outside a cluster, switched by a file that its configuration includes, and a reload.

    server -> proxy_pass http://$shop_active -> upstream shop-REVISION -> the replicas

What the configuration must have is in docs/gateways.md. A reload that fails is told in nginx's own log alone, so the
configuration is tested before anything is written.
"""

from __future__ import annotations

import asyncio
import logging
import os
import re
import signal
import subprocess
from pathlib import Path
from typing import Final

from attrs import frozen

from bluegreen.backends.gateways.common.file_router import ANSWER_S, FileRouter, FileRoutes, InForce
from bluegreen.backends.gateways.common.http import JsonApi, safe_excerpt
from bluegreen.backends.gateways.common.options import api_url
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Slot
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.ports.options import OptionReader, matching

SETTLE_S: Final = 0.25
"""The old workers accept connections for 100 ms more, once the new ones do."""
TEST_S: Final = 8.0
_MASTER: Final = "nginx: master process "
_KEEPS_CONNECTIONS: Final = (1, 27, 4)
"""The first version that has `keepalive_min_timeout`."""
log = logging.getLogger("bluegreen")


class Nginx(FileRouter):
    """One nginx. Its options: `file`, which it includes; `pid`, its own file with the number of its process; `status`,
    the URL at which it returns `$NAME_status`."""

    def __init__(self, layer: RouterContext) -> None:
        options = OptionReader(layer.options)
        remedy = "use the path from the `pid` directive in nginx's configuration, for example /run/nginx.pid"
        self._pid = options.required("pid", matching(r"/\S+", "the path of nginx's PID file", remedy))
        api = JsonApi(
            api_url(options, "status", "the URL at which nginx returns its routing status"), "nginx", ANSWER_S
        )
        super().__init__(layer, options, api, like="/etc/nginx/bluegreen/shop.conf", settle_s=SETTLE_S)
        self._warned = False

    def render(self, routes: FileRoutes) -> str:
        """A map for each slot, and an upstream for each revision."""
        name = self._label
        status = ", ".join(f'"{one}"' for one in (routes.stamp, *(f"${name}_{slot}" for slot in Slot)))
        lines = [
            "# A rollout writes this file. What you change here counts, once nginx is reloaded.",
            f"map \"\" ${name}_status {{ default '[{status}]'; }}",
            *(f'map "" ${name}_{slot} {{ default "{pool}"; }}' for slot, pool in routes.slots.items()),
        ]
        for pool, addresses in routes.pools.items():
            servers = " ".join(f"server {one};" for one in addresses or ("127.0.0.1:1 down",))
            lines.append(f"upstream {pool} {{ {servers} }}")
        return "\n".join((*lines, ""))

    def parse(self, text: str) -> FileRoutes:
        """Comments and white space may be anybody's."""
        text = re.sub(r"^\s*#.*", "", text, flags=re.MULTILINE)
        maps = dict(re.findall(r'map\s+""\s+\$(\w+)\s*\{\s*default\s+["\']?(.*?)["\']?\s*;\s*\}', text))
        upstreams = re.findall(r"upstream\s+(\S+)\s*\{(.*?)\}", text, re.DOTALL)
        stamp = re.search(r"\d+", maps[f"{self._label}_status"])
        return FileRoutes(
            {slot: maps[f"{self._label}_{slot}"] for slot in Slot},
            {pool: tuple(re.findall(r"server\s+(\S+?)\s*;", servers)) for pool, servers in upstreams},
            int(stamp[0]) if stamp else 0,
        )

    async def in_force(self) -> InForce:
        """What the workers return that accept connections now."""
        response = await self._api.request("GET", "", headers={})
        status = response.json_or_none()
        if not response.ok or not isinstance(status, list):
            message = f"{response.place} returned HTTP {response.status} without the routing status"
            remedy = f"add this to that server block: location = /.bluegreen {{ return 200 ${self._label}_status; }}"
            raise PermanentBackendError(message, remedy=remedy)
        return InForce(tuple(map(str, status)))

    async def check(self) -> None:
        """Tests the whole configuration as it stands, and warns of one that cuts connections."""
        master = self._master()
        await self.in_force()
        command = [f"/proc/{master.pid}/exe", *master.options, "-v", "-T"]
        try:
            done = await asyncio.to_thread(
                subprocess.run, command, cwd=f"/proc/{master.pid}/cwd", capture_output=True, timeout=TEST_S, check=False
            )
        except (OSError, subprocess.TimeoutExpired) as error:
            raise BackendError(f"nginx's configuration cannot be tested: {type(error).__name__}") from None
        said = done.stderr.decode(errors="replace")
        if done.returncode:
            why = next((line for line in said.splitlines() if "[emerg]" in line), said)
            raise PermanentBackendError(
                f"nginx refuses its configuration, and nothing was written: {safe_excerpt(why)}",
                remedy="correct it, and try with nginx -t",
            )
        if not self._warned and (words := _cuts_connections(said, done.stdout.decode(errors="replace"))):
            log.warning("layer %s: each switch cuts connections that clients keep: %s", self.name, words)
        self._warned = True

    def tell(self) -> None:
        """Has nginx reload."""
        try:
            os.kill(self._master().pid, signal.SIGHUP)
        except OSError as error:
            raise PermanentBackendError(
                f"nginx cannot be told to reload: {error.strerror}", remedy="run as root, or as the user who started it"
            ) from None

    def _master(self) -> _Master:
        """The process that reloads. Raises `BackendError` unless it is nginx."""
        try:
            pid = int(Path(self._pid).read_text())
            title = Path(f"/proc/{pid}/cmdline").read_bytes().rstrip(b"\0").decode(errors="replace")
        except (OSError, ValueError):
            pid = 0
            title = ""
        if not title.startswith(_MASTER):
            todo = "start nginx on this machine, and write as `pid` what its configuration says"
            raise BackendError(f"{self._pid} leads to no nginx that runs ({todo})")
        return _Master(pid, tuple(word for found in re.findall(r" (-[cp]) (\S+)", title) for word in found))


@frozen
class _Master:
    """nginx's first process, and where it was told that its configuration is."""

    pid: int
    options: tuple[str, ...]


def _cuts_connections(version: str, configuration: str) -> str:
    """Why a reload does, with the remedy; empty when it does not."""
    number = re.search(r"/(\d+)\.(\d+)\.(\d+)", version)
    if number and tuple(map(int, number.groups())) < _KEEPS_CONNECTIONS:
        return f"this is nginx {'.'.join(number.groups())}, and 1.27.4 is the first that can do without"
    if not re.search(r"^\s*keepalive_min_timeout\s+[1-9]", configuration, re.MULTILINE):
        return "write keepalive_min_timeout 10s; into the http block of its configuration"
    return ""
