"""Starts Caddy as a detached process, and finds and configures it through its private admin socket."""

from __future__ import annotations

import asyncio
import json
import logging
import os
import sys
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

from bluegreen.backends.local.proxy import memory, ownership
from bluegreen.backends.local.proxy.memory import ProxyMemory
from bluegreen.backends.local.proxy.sockets import listening_in_namespace, listening_sockets
from bluegreen.backends.local.runtime import process
from bluegreen.backends.local.state import log_files, logs
from bluegreen.core.outages import PROXY_STOPPED_ERROR
from bluegreen.core.spec import JSON
from bluegreen.errors import BackendError
from bluegreen.io.processes import Process, alive, base_environment, exit_code, spawn

log = logging.getLogger("bluegreen")

START_TIMEOUT_S = 10.0
REQUEST_TIMEOUT_S = 5.0
POLL_S = 0.02


class Caddy:
    """A Caddy process whose folder holds its configuration (`caddy.json`), its admin socket and its log.

    Only the rollout's supervisor (the `bluegreen run` or `serve` process) may call `start`, `claim` and
    `save_config`. Any process of the same user may call the other methods.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._found: Process | None = None

    async def close(self) -> None:
        """Forget the process. Caddy keeps running."""
        self._found = None

    def running(self) -> Process | None:
        """Return the Caddy process that this folder controls, or None. The folder itself may be missing or replaced."""
        found = self._found
        if found is None or not ownership.owns(self.folder, found):
            found = next(ownership.find_owned(self.folder), None)
            self._found = found
        return found

    def memory(self, running: Process | None) -> ProxyMemory | None:
        """Return the in-memory files of a running Caddy, or None if it does not use them or they are inaccessible."""
        if running is None:
            return None
        files = ProxyMemory(running.pid)
        try:
            return files if files.home() else None
        except OSError:
            return None

    def is_controllable(self, running: Process) -> bool:
        """Return False for a Caddy that is shutting down, or that depends on a folder that was deleted or replaced."""
        if self.memory(running):
            # The kernel's list can skip a socket while other sockets open or close.
            return bool(listening_sockets(running.pid) or listening_sockets(running.pid))
        with suppress(OSError), ExitStack() as cleanup:
            return ownership.listener_of(self._socket(cleanup)) == running
        return False

    def claim(self, running: Process) -> None:
        """Record, in Caddy and in the folder, that this folder controls Caddy. A failure is only logged."""
        try:
            if files := self.memory(running):
                files.set_home(os.path.realpath(self.folder))
            self._save(ownership.RECORD, ownership.record_of(self.folder, running))
        except OSError as error:
            log.warning("cannot record the proxy's process in %s: %s", self.folder, error.strerror)

    def must_run(self) -> Process:
        """Return Caddy's process. Raises `BackendError` if Caddy is not running."""
        if (running := self.running()) is None:
            raise BackendError(PROXY_STOPPED_ERROR.format(folder=self.folder))
        return running

    async def listens_on(self) -> set[str]:
        """Return the addresses that Caddy listens on, or an empty set if it is not running."""
        if self.running() is None:
            return set()
        with suppress(OSError, ValueError, KeyError, TypeError, AttributeError):
            try:
                config = await self.config()
            except BackendError:
                config = json.loads((self.folder / "caddy.json").read_text())
            return {address for server in config["apps"]["http"]["servers"].values() for address in server["listen"]}
        return set()

    async def start(self, program: Path, *, in_memory: bool = False) -> Process:
        """Start the Caddy executable `program` with `caddy.json`, and wait until that configuration is in effect.

        With `in_memory`, Caddy inherits the descriptors that the `memory` module describes. If Caddy fails to start,
        raise `BackendError` with the last line of Caddy's log.
        """
        for stale in self.folder.glob("*.sock"):
            stale.unlink()
        output = self.folder / "caddy.log"
        log_files.rotate(output)
        home = str(self.folder)
        env = {**base_environment(), "HOME": home, "XDG_CONFIG_HOME": home, "XDG_DATA_HOME": home}
        launcher = [sys.executable, "-I", "-S", memory.__file__] if in_memory else []
        started = spawn([*launcher, str(program), *ownership.ARGUMENTS], env, folder=self.folder, log=output)
        self._found = started
        try:
            async with asyncio.timeout(START_TIMEOUT_S):
                while alive(started):
                    with suppress(BackendError):
                        if self.running() == started and await self.config():  # empty until the config is in effect
                            return started
                    await asyncio.sleep(POLL_S)
        except TimeoutError:
            pass
        except asyncio.CancelledError:
            process.kill(started)
            raise
        process.kill(started)
        exit_code(started)
        hint = f"full log: {output}; set BLUEGREEN_CADDY to use an executable other than {program}"
        raise BackendError(f"Caddy failed to start: {logs.last_line(output) or 'no output'} ({hint})")

    def save_config(self, config: Mapping[str, JSON]) -> None:
        """Atomically write the configuration file that Caddy loads at startup."""
        self._save("caddy.json", json.dumps(config))

    def _save(self, name: str, text: str) -> None:
        with suppress(OSError):
            if (self.folder / name).read_text(errors="replace") == text:
                return  # this also works on a full disk
        new = self.folder / f"{name}.new"
        new.write_text(text)
        new.rename(self.folder / name)

    async def config(self) -> JSON:
        """Return the configuration that Caddy is running with. Raises `BackendError` if the request fails."""
        return await self._get_json("/config/")

    async def replace(self, config: Mapping[str, JSON]) -> None:
        """Replace Caddy's running configuration. If Caddy rejects the new one, nothing changes.

        Caddy opens new sockets on the same ports, and may answer before it has closed the old ones. A connection that
        reaches an old socket is reset, or is served with the old configuration. So this waits until they are closed.
        """
        pid = self.must_run().pid
        old = await asyncio.to_thread(listening_sockets, pid)
        await self._request("POST", "/config/", body=json.dumps(config))
        loop = asyncio.get_running_loop()
        deadline = loop.time() + REQUEST_TIMEOUT_S  # passing it is no error, because the new sockets are serving
        while old and loop.time() < deadline:
            await asyncio.sleep(POLL_S)
            old &= await asyncio.to_thread(listening_in_namespace, pid)

    async def in_flight(self) -> dict[str, int]:
        """Return the number of in-flight requests per upstream address, including addresses no longer routed to."""
        upstreams = await self._get_json("/reverse_proxy/upstreams") or []
        return {item["address"]: int(item["num_requests"]) for item in upstreams if not item["address"].startswith("{")}

    def _socket(self, cleanup: ExitStack) -> str:
        """Return a path to the admin socket that is valid until `cleanup` is closed."""
        if files := self.memory(self.running()):
            return files.admin_socket
        # A Unix socket path is limited to about 100 bytes. Going through a descriptor keeps the path short.
        folder = os.open(self.folder, os.O_PATH | os.O_DIRECTORY | os.O_CLOEXEC)
        cleanup.callback(os.close, folder)
        return f"/proc/self/fd/{folder}/admin.sock"

    async def _get_json(self, path: str) -> Any:
        text = await self._request("GET", path)
        try:
            return json.loads(text)
        except ValueError as error:  # a long response has no Content-Length, so truncation is only detected here
            raise BackendError(f"the proxy in {self.folder} sent an incomplete response") from error

    async def _request(self, method: str, path: str, *, body: str = "") -> str:
        """Send a request to the admin API and return the body. HTTP/1.0 is used, so the response ends at EOF.

        `get`, `list` and `status` all make this request, and importing aiohttp would slow each of them down.
        """
        content = body.encode()
        head = f"{method} {path} HTTP/1.0\r\nHost: localhost\r\nContent-Type: application/json\r\n"
        request = f"{head}Content-Length: {len(content)}\r\n\r\n".encode() + content
        try:
            async with asyncio.timeout(REQUEST_TIMEOUT_S):
                status, text = _parse_response(await self._exchange(request))
        except (OSError, ValueError, TimeoutError) as error:
            reason = str(error) or type(error).__name__
            raise BackendError(f"the proxy in {self.folder} is not responding: {reason}") from error
        if status != 200:
            raise BackendError(f"the proxy in {self.folder} rejected {method} {path}: {status} {text.strip()}")
        return text

    async def _exchange(self, request: bytes) -> bytes:
        with ExitStack() as cleanup:
            reader, writer = await asyncio.open_unix_connection(self._socket(cleanup))
        try:
            writer.write(request)
            return await reader.read()
        finally:
            writer.close()


def _parse_response(response: bytes) -> tuple[int, str]:
    """Return the status code and body of an HTTP response. Raises `ValueError` if the response is incomplete."""
    head, _, content = response.partition(b"\r\n\r\n")
    first, *lines = head.decode("latin-1").split("\r\n")
    lengths = [int(line.partition(":")[2]) for line in lines if line.lower().startswith("content-length:")]
    if not first.startswith("HTTP/") or any(length != len(content) for length in lengths):
        raise ValueError("Caddy closed the connection after an incomplete response")
    return int(first.split()[1]), content.decode()
