"""Asking a running container something, as kubelet does: its probes, and the hook before it stops."""

from __future__ import annotations

import asyncio
import os
import signal
from collections.abc import AsyncGenerator, Mapping
from contextlib import suppress

from aiohttp import ClientError, ClientSession, ClientTimeout, TCPConnector
from attrs import frozen

from tests.cluster.node.client import Object


@frozen
class Target:
    """The container that is asked, as its template has it, and how its process was started."""

    spec: Object
    address: str
    env: Mapping[str, str]

    async def perform(self, action: Object, timeout_s: float) -> bool:
        """Does an `httpGet`, `tcpSocket`, `exec` or `sleep` once; whether it went well."""
        try:
            async with asyncio.timeout(timeout_s):
                if get := action.get("httpGet"):
                    return await self._get(get)
                if connect := action.get("tcpSocket"):
                    _, writer = await asyncio.open_connection(connect.get("host") or self.address, self._port(connect))
                    writer.close()
                    return True
                if command := action.get("exec"):
                    return await self._run(command["command"])
                await asyncio.sleep(action["sleep"]["seconds"])
                return True
        except ClientError, OSError, TimeoutError:
            return False

    async def _get(self, get: Object) -> bool:
        scheme, host = get.get("scheme", "HTTP").lower(), get.get("host") or self.address
        headers = {one["name"]: one["value"] for one in get.get("httpHeaders", ())}
        url = f"{scheme}://{host}:{self._port(get)}{get.get('path', '/')}"
        connector = TCPConnector(ssl=False, force_close=True)
        async with (
            ClientSession(connector=connector, timeout=ClientTimeout(total=None)) as http,
            http.get(url, headers={"User-Agent": "kube-probe/1.36", **headers}, allow_redirects=False) as reply,
        ):
            return 200 <= reply.status < 400

    def _port(self, action: Object) -> int:
        named = {one["name"]: one["containerPort"] for one in self.spec.get("ports", ()) if "name" in one}
        port: int | str = action["port"]
        return int(named.get(port, port))

    async def _run(self, command: list[str]) -> bool:
        null = asyncio.subprocess.DEVNULL
        process = await asyncio.create_subprocess_exec(
            *command, env=self.env, stdin=null, stdout=null, stderr=null, start_new_session=True
        )
        try:
            return await process.wait() == 0
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


async def verdicts(probe: Object, target: Target) -> AsyncGenerator[bool]:
    """Probes for ever, at once after the initial delay; tells whenever a threshold is reached."""
    await asyncio.sleep(probe.get("initialDelaySeconds", 0))
    good = bad = 0
    while True:
        well = await target.perform(probe, probe.get("timeoutSeconds", 1))
        good, bad = (good + 1, 0) if well else (0, bad + 1)
        if good == probe.get("successThreshold", 1) or bad == probe.get("failureThreshold", 3):
            yield well
        await asyncio.sleep(probe.get("periodSeconds", 10))
