"""Runs the readiness probe or the preStop hook of one replica."""

from __future__ import annotations

import asyncio
import os
import signal
from contextlib import suppress

from attrs import define

from bluegreen.backends.local.runtime.pod import Action, Exec, HttpGet, Probe, Sleep, TcpSocket
from bluegreen.backends.local.runtime.process import Launch, expand_all
from bluegreen.io.processes import as_bytes, environment_bytes

HOST = "127.0.0.1"


async def perform(action: Action, launch: Launch, port: int, timeout_s: float) -> str:
    """Run a probe or preStop action once against the replica on `port`. Return why it failed, or "" on success."""
    try:
        async with asyncio.timeout(timeout_s):
            match action:
                case HttpGet():
                    return await _get(action, port)
                case TcpSocket():
                    return await _connect(port)
                case Exec(command):
                    return await _run(expand_all(command, launch.env), launch)
                case Sleep(seconds):
                    await asyncio.sleep(seconds)
                    return ""
    except TimeoutError:
        return f"{_describe(action, port)}: timed out after {timeout_s:g} s"
    except OSError as error:
        return f"{_describe(action, port)}: {error.strerror or error}"


@define
class ReadinessCounter:
    """Tracks whether a replica is ready, from consecutive probe results and the probe's thresholds."""

    probe: Probe
    ready: bool = False
    good: int = 0
    bad: int = 0

    def add(self, succeeded: bool) -> bool:
        """Record one probe result, and return True if the replica is now ready."""
        self.good, self.bad = (self.good + 1, 0) if succeeded else (0, self.bad + 1)
        if self.ready:
            self.ready = self.bad < self.probe.failures
        else:
            self.ready = self.good >= self.probe.successes
        return self.ready


def _describe(action: Action, port: int) -> str:
    match action:
        case HttpGet():
            return f"GET {_url(action, port)}"
        case TcpSocket():
            return f"connecting to port {port}"
        case Exec(command):
            return f"running {command[0]}"
        case Sleep():
            return "sleeping"


def _url(action: HttpGet, port: int) -> str:
    path = action.path if action.path.startswith("/") else f"/{action.path}"
    return f"{action.scheme.lower()}://{HOST}:{port}{path}"


async def _get(action: HttpGet, port: int) -> str:
    from aiohttp import ClientConnectionError, ClientError, ClientSession, TCPConnector

    try:
        # Like Kubernetes, do not verify the replica's certificate.
        async with ClientSession(connector=TCPConnector(force_close=True, ssl=False)) as session:
            headers = {"User-Agent": "bluegreen-probe", **dict(action.headers)}
            async with session.get(_url(action, port), headers=headers, allow_redirects=False) as response:
                if 200 <= response.status < 400:
                    return ""
                return f"{_describe(action, port)}: returned HTTP {response.status}"
    except ClientConnectionError as error:
        reason = getattr(error, "strerror", None) or "connection refused or broken"
        return f"{_describe(action, port)}: {reason}"
    except ClientError as error:
        return f"{_describe(action, port)}: {type(error).__name__}"


async def _connect(port: int) -> str:
    _, writer = await asyncio.open_connection(HOST, port)
    writer.close()
    with suppress(OSError):
        await writer.wait_closed()
    return ""


async def _run(command: tuple[str, ...], launch: Launch) -> str:
    devnull = asyncio.subprocess.DEVNULL
    child = await asyncio.create_subprocess_exec(
        *map(as_bytes, (*launch.wrapper, *command)),
        stdin=devnull,
        stdout=devnull,
        stderr=devnull,
        env=environment_bytes(launch.env),
        cwd=as_bytes(launch.folder),
        start_new_session=True,
    )
    try:
        code = await child.wait()
    except asyncio.CancelledError:
        with suppress(ProcessLookupError):
            os.killpg(child.pid, signal.SIGKILL)
        await child.wait()
        raise
    return "" if code == 0 else f"running {command[0]}: exit code {code}"
