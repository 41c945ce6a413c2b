"""The `nginx` router, for nginx outside Kubernetes. It edits an included configuration file and reloads nginx.

    server -> proxy_pass http://$shop_active -> upstream shop-REVISION -> the replicas

nginx reports a failed reload only in its own log, so the router tests the configuration before and after each edit.
`included_file` has the file's format, and `processes` finds nginx's master and workers.
See docs/reference/routers/proxies.md for the required nginx configuration.
"""

from __future__ import annotations

import logging
import re
import signal
from collections.abc import Collection
from contextlib import suppress
from typing import Final

from bluegreen.backends.gateways.common.file_router import ANSWER_S, DirectRoutes, FileRouter
from bluegreen.backends.gateways.common.file_routes import FileRoutes, LoadedRoutes
from bluegreen.backends.gateways.common.http import JsonApi, safe_excerpt
from bluegreen.backends.gateways.common.options import api_url
from bluegreen.backends.gateways.nginx.destinations import destination_offsets
from bluegreen.backends.gateways.nginx.included_file import IncludedFile
from bluegreen.backends.gateways.nginx.processes import ConfigurationTest, NginxMaster
from bluegreen.backends.router_context import RouterContext
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.ports.options import OptionReader, matching

SETTLE_S: Final = 0.25
"""Default settle time, in seconds. After a reload, the old workers accept connections for another 100 ms."""
_KEEPALIVE_VERSION: Final = (1, 27, 4)
"""The first version that has `keepalive_min_timeout`."""
log = logging.getLogger("bluegreen")


class Nginx(FileRouter):
    """A router for one nginx instance.

    Options: `file` is the configuration file that the router writes and nginx includes. `pid` is nginx's PID file.
    `status` is a URL at which nginx reports the routes that it has loaded. For a file `shop.conf`, that URL must return
    the variable `$shop_status`, which the file defines.
    """

    _SLOT_PREFIX = "$"

    def __init__(self, layer: RouterContext) -> None:
        options = OptionReader(layer.options)
        remedy = "use the path from the `pid` directive in nginx's configuration, for example /run/nginx.pid"
        self._pid = options.required("pid", matching(r"/\S+", "the path of nginx's PID file", remedy))
        api = JsonApi(
            api_url(options, "status", "the URL at which nginx returns its routing status"), "nginx", ANSWER_S
        )
        super().__init__(layer, options, api, like="/etc/nginx/bluegreen/shop.conf", settle_s=SETTLE_S)
        self._warned = False
        self._reachable: dict[int, frozenset[str]] = {}
        """For each worker, the upstreams that it routes to. For one that was first seen old, all that existed then."""
        self._direct: frozenset[str] = frozenset()
        """The upstreams for which the last search found direct routes."""

    def render(self, routes: FileRoutes, text: str = "") -> str:
        """Return nginx configuration: `map` variables for the active and preview routes, and revision upstreams."""
        return IncludedFile(self._names, text).edited(routes)

    def parse(self, text: str) -> FileRoutes:
        """Parse the routes from the nginx configuration file that this router writes. Comments are ignored."""
        return IncludedFile(self._names, text).routes()

    async def in_force(self) -> LoadedRoutes:
        """Return the routes that nginx's current workers report."""
        response = await self._api.request("GET", "", headers={})
        status = response.json_or_none()
        if not response.ok or not isinstance(status, list):
            message = f"{response.place} returned HTTP {response.status} without the routing status"
            location = f"location = /.bluegreen {{ return 200 ${self._names.label}_status; }}"
            remedy = f"add this to the nginx server block that serves the router's `status` URL: {location}"
            raise PermanentBackendError(message, remedy=remedy)
        return LoadedRoutes(tuple(map(str, status)))

    async def direct_routes(self, pools: Collection[str]) -> DirectRoutes:
        """Search all of nginx's configuration files for the names of the upstreams."""
        master = NginxMaster.find(self._pid)
        test = await master.test_configuration()
        _, *parts = re.split(r"^# configuration file (.*):\n", test.configuration, flags=re.MULTILINE)
        name = re.compile(rf"(upstream\s+)?(?<![\w.-])({'|'.join(map(re.escape, pools))})(?![\w.-])")
        rules: dict[str, list[str]] = {}
        for path, text in zip(parts[::2], parts[1::2], strict=True):
            searched = text
            with suppress(OSError, ValueError):
                if (master.directory / path).samefile(self._file):
                    searched = IncludedFile(self._names, text).without_routes()
            searched = re.sub("#.*", "", searched)
            # Any mention of a revision counts. A user's name, such as `app`, can also be a path or a host.
            destinations = set(destination_offsets(searched))
            for match in name.finditer(searched):
                definition, pool = match.groups()
                if not definition and (match.start() in destinations or self._names.revisions([pool])):
                    number = searched.count("\n", 0, match.start()) + 1
                    rules.setdefault(pool, []).append(f"line {number} of {path}")
        self._direct = frozenset(rules)
        return rules

    async def check(self) -> None:
        """Test the current nginx configuration, and warn once if a reload would close client connections."""
        try:
            master = NginxMaster.find(self._pid)
        except BackendError as error:
            try:
                await self.in_force()
            except BackendError:
                raise error from None  # nginx is down, and may come back
            raise PermanentBackendError(
                f"nginx answers, but the PID file {self._pid} does not point to a running nginx",
                remedy="set the router's `pid` option to the path in nginx's `pid` directive",
            ) from None
        master.signal(0)
        test = await master.test_configuration()
        if not test.passed:
            raise PermanentBackendError(
                f"nginx's configuration is invalid, so nothing was written: {_reason(test)}",
                remedy="fix the configuration, and test it with nginx -t; until then, nginx can neither switch nor "
                "roll back",
            )
        if not self._warned and (advice := _cuts_connections(test.messages, test.configuration)):
            log.warning("router %s: each traffic switch closes clients' keep-alive connections: %s", self.name, advice)
        self._warned = True

    async def check_written(self) -> None:
        """Test the configuration with the new file."""
        test = await NginxMaster.find(self._pid).test_configuration()
        if not test.passed:
            raise PermanentBackendError(
                f"nginx rejects the new content of {self._file}, so the old content was restored: {_reason(test)}",
                remedy="change the directive that nginx names",
            )

    def needs_reload(self, old: FileRoutes, new: FileRoutes, direct: Collection[str]) -> bool:
        """Return True if a route changes, or the addresses that it leads to. Other changes wait for the next reload."""
        routed = {*new.slots.values(), *direct}
        return old.slots != new.slots or any(old.pools.get(name) != new.pools.get(name) for name in routed)

    def reload(self) -> None:
        """Send SIGHUP to nginx's master process."""
        NginxMaster.find(self._pid).signal(signal.SIGHUP)

    def is_reloading(self) -> bool:
        """Return True until the old workers stop accepting connections. A busy machine can exceed the settle time."""
        try:
            return NginxMaster.find(self._pid).has_two_generations()
        except BackendError:
            return False

    def busy_pools(self, routes: FileRoutes, loaded: LoadedRoutes, loaded_for_s: float) -> frozenset[str]:
        """Return the upstreams that a worker from before a reload may still send requests to.

        Such a worker keeps its routes until its last connection closes. That includes requests in flight, and idle
        connections during `keepalive_min_timeout`. The empty name stands for the user's own upstreams.
        """
        pools = frozenset({"", *routes.pools})
        try:
            workers = NginxMaster.find(self._pid).workers()
        except BackendError:
            return pools
        is_settled = loaded_for_s >= SETTLE_S  # until then, the master may not have told the old workers to shut down
        routed = frozenset({"", *routes.slots.values(), *self._direct})
        self._reachable = {pid: names for pid, names in self._reachable.items() if pid in workers}
        for pid, is_old in workers.items():
            if is_old:
                self._reachable.setdefault(pid, pools)
            elif is_settled:
                self._reachable[pid] = routed.union(self._reachable.get(pid, ()))
        if not is_settled:
            return pools
        return frozenset().union(*(self._reachable[pid] for pid, is_old in workers.items() if is_old))


def _reason(test: ConfigurationTest) -> str:
    error = re.search(r"\[emerg\] (?:\d+#\d+: )?(.*)", test.messages)
    return safe_excerpt(error[1] if error else test.messages)


def _cuts_connections(version: str, configuration: str) -> str:
    """Return advice if a reload of this nginx closes keep-alive connections, or an empty string if it does not."""
    number = re.search(r"/(\d+)\.(\d+)\.(\d+)", version)
    if number and tuple(map(int, number.groups())) < _KEEPALIVE_VERSION:
        return f"this is nginx {'.'.join(number.groups())}; upgrade to 1.27.4 or later to keep connections open"
    if not re.search(r"^[^#\n]*\bkeepalive_min_timeout\s+[1-9]", configuration, re.MULTILINE):
        return "add keepalive_min_timeout 75s; to the http block of nginx's configuration"
    return ""
