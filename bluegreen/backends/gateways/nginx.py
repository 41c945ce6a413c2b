"""The `nginx` router, for nginx outside Kubernetes. It rewrites an included configuration file and reloads nginx.

    server -> proxy_pass http://$shop_active -> upstream shop-REVISION -> the replicas

nginx reports a failed reload only in its own log, so the router tests the configuration before it writes anything.
See docs/reference/routers/nginx.md for the required nginx configuration.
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

from bluegreen.backends.gateways.common.file_router import ANSWER_S, FileRouter, FileRoutes, LoadedRoutes
from bluegreen.backends.gateways.common.http import JsonApi, safe_excerpt
from bluegreen.backends.gateways.common.options import api_url
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Slot
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.ports.options import OptionReader, matching

SETTLE_S: Final = 0.25
"""Default settle time, in seconds. After a reload, the old workers accept connections for another 100 ms."""
TEST_S: Final = 8.0
"""Timeout for testing nginx's configuration, in seconds."""
_MASTER: Final = "nginx: master process "
_KEEPALIVE_VERSION: Final = (1, 27, 4)
"""The first version that has `keepalive_min_timeout`."""
log = logging.getLogger("bluegreen")


class Nginx(FileRouter):
    """A router for one nginx instance.

    Options: `file` is the configuration file that the router writes and nginx includes. `pid` is nginx's PID file.
    `status` is a URL at which nginx reports the routes that it has loaded. For a file `shop.conf`, that URL must return
    the variable `$shop_status`, which the file defines.
    """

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
        """Return nginx configuration: `map` variables for the active and preview routes, and revision upstreams."""
        name = self._label
        status = ", ".join(f'"{value}"' for value in (routes.stamp, *(f"${name}_{slot}" for slot in Slot)))
        lines = [
            "# A rollout writes this file. Manual edits take effect when nginx is next reloaded.",
            f"map \"\" ${name}_status {{ default '[{status}]'; }}",
            *(f'map "" ${name}_{slot} {{ default "{pool}"; }}' for slot, pool in routes.slots.items()),
        ]
        for pool, addresses in routes.pools.items():
            servers = " ".join(f"server {address};" for address in addresses or ("127.0.0.1:1 down",))
            lines.append(f"upstream {pool} {{ {servers} }}")
        return "\n".join((*lines, ""))

    def parse(self, text: str) -> FileRoutes:
        """Parse the routes from the nginx configuration file that this router writes. Comments are ignored."""
        text = re.sub(r"^[ \t]*#.*", "", text, flags=re.MULTILINE)
        maps = dict(re.findall(r'map\s+""\s+\$(\w+)\s*\{\s*default\s+["\']?(.*?)["\']?\s*;\s*\}', text))
        upstreams = re.findall(r"upstream\s+(\S+)\s*\{(.*?)\}", text, re.DOTALL)
        stamp = re.search(r"\d+", maps[f"{self._label}_status"])
        return FileRoutes(
            {slot: maps[f"{self._label}_{slot}"] for slot in Slot},
            {pool: tuple(re.findall(r"server\s+(\S+?)\s*;", servers)) for pool, servers in upstreams},
            int(stamp[0]) if stamp else 0,
        )

    async def in_force(self) -> LoadedRoutes:
        """Return the routes that nginx's current workers report."""
        response = await self._api.request("GET", "", headers={})
        status = response.json_or_none()
        if not response.ok or not isinstance(status, list):
            message = f"{response.place} returned HTTP {response.status} without the routing status"
            location = f"location = /.bluegreen {{ return 200 ${self._label}_status; }}"
            remedy = f"add this to the nginx server block that serves the router's `status` URL: {location}"
            raise PermanentBackendError(message, remedy=remedy)
        return LoadedRoutes(tuple(map(str, status)))

    async def check(self) -> None:
        """Test the current nginx configuration, and warn once if a reload would close client connections."""
        master = self._master()
        await self.in_force()
        command = [f"/proc/{master.pid}/exe", *master.options, "-v", "-T"]
        try:
            result = await asyncio.to_thread(
                subprocess.run, command, cwd=f"/proc/{master.pid}/cwd", capture_output=True, timeout=TEST_S, check=False
            )
        except (OSError, subprocess.TimeoutExpired) as error:
            raise BackendError(f"cannot test nginx's configuration: {type(error).__name__}") from None
        stderr = result.stderr.decode(errors="replace")
        if result.returncode:
            reason = next((line for line in stderr.splitlines() if "[emerg]" in line), stderr)
            raise PermanentBackendError(
                f"nginx's configuration is invalid, so nothing was written: {safe_excerpt(reason)}",
                remedy="fix the configuration, and test it with nginx -t",
            )
        if not self._warned and (advice := _cuts_connections(stderr, result.stdout.decode(errors="replace"))):
            log.warning("router %s: each traffic switch closes clients' keep-alive connections: %s", self.name, advice)
        self._warned = True

    def reload(self) -> None:
        """Send SIGHUP to nginx's master process."""
        try:
            os.kill(self._master().pid, signal.SIGHUP)
        except OSError as error:
            raise PermanentBackendError(
                f"cannot reload nginx: {error.strerror}",
                remedy="run bluegreen as root, or as the user who started nginx",
            ) from None

    def _master(self) -> _Master:
        """Find nginx's master process. Raises `BackendError` if the PID file does not point to one."""
        try:
            pid = int(Path(self._pid).read_text())
            title = Path(f"/proc/{pid}/cmdline").read_bytes().rstrip(b"\0").decode(errors="replace")
        except (OSError, ValueError):
            pid = 0
            title = ""
        if not title.startswith(_MASTER):
            remedy = "start nginx on this machine, and set the router's `pid` option to the path of nginx's PID file"
            raise BackendError(f"the PID file {self._pid} does not point to a running nginx ({remedy})")
        return _Master(pid, tuple(word for option in re.findall(r" (-[cp]) (\S+)", title) for word in option))


@frozen
class _Master:
    """nginx's master process, with the `-c` and `-p` options that locate its configuration."""

    pid: int
    options: tuple[str, ...]


def _cuts_connections(version: str, configuration: str) -> str:
    """Return advice if a reload of this nginx closes keep-alive connections, or an empty string if it does not."""
    number = re.search(r"/(\d+)\.(\d+)\.(\d+)", version)
    if number and tuple(map(int, number.groups())) < _KEEPALIVE_VERSION:
        return f"this is nginx {'.'.join(number.groups())}; upgrade to 1.27.4 or later to keep connections open"
    if not re.search(r"^[ \t]*keepalive_min_timeout\s+[1-9]", configuration, re.MULTILINE):
        return "add keepalive_min_timeout 10s; to the http block of nginx's configuration"
    return ""
