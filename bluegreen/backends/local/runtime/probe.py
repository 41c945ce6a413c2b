"""Runs a probe or the preStop hook of one replica."""

from __future__ import annotations

import asyncio
import errno
from contextlib import suppress
from ssl import SSLError

from attrs import define, frozen

from bluegreen.backends.local.runtime.http_probe import ProbeFailed, get
from bluegreen.backends.local.runtime.pod import Action, Exec, HttpGet, Probe, Sleep, TcpSocket
from bluegreen.backends.local.runtime.process import Launch, expand_all
from bluegreen.io.connect_errors import connect_failure
from bluegreen.io.processes import start_child, wait_for_child

HOST = "127.0.0.1"
_OWN_ERRORS = (errno.EMFILE, errno.ENFILE, errno.ENOMEM, errno.ENOBUFS, errno.EAGAIN, errno.EADDRNOTAVAIL)


@frozen
class ProbeResult:
    """The result of one probe or preStop action. `failure` says why it failed, and is "" on success."""

    failure: str = ""
    error_number: int | None = None

    @property
    def is_refused(self) -> bool:
        """True if nothing listens on the replica's port."""
        return self.error_number == errno.ECONNREFUSED

    @property
    def is_inconclusive(self) -> bool:
        """True if this process lacked the resources to run the probe, which says nothing about the replica."""
        return self.error_number in _OWN_ERRORS


async def perform(action: Action, launch: Launch, port: int, timeout_s: float) -> ProbeResult:
    """Run a probe or preStop action once against the replica on `port`."""
    try:
        async with asyncio.timeout(timeout_s):
            match action:
                case HttpGet():
                    return ProbeResult(await _get(action, port))
                case TcpSocket():
                    return ProbeResult(await _connect(port))
                case Exec(command):
                    return ProbeResult(await _run(command, launch))
                case Sleep(seconds):
                    await asyncio.sleep(seconds)
                    return ProbeResult()
    except TimeoutError:
        return ProbeResult(f"{_describe(action, port)}: timed out after {timeout_s:g} s")
    except (ProbeFailed, SSLError) as error:
        return ProbeResult(f"{_describe(action, port)}: {error}")
    except OSError as error:
        return ProbeResult(f"{_describe(action, port)}: {connect_failure(error)}", error.errno)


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
    url = _url(action, port)
    status, last_url = await get(url, action.headers, follow_redirects=action.follow_redirects)
    if 200 <= status < 400:
        return ""
    # The target is left out, because its path or query may hold a token.
    redirected = "" if last_url == url else "redirected to another path, which "
    return f"{_describe(action, port)}: {redirected}returned HTTP {status}"


async def _connect(port: int) -> str:
    _, writer = await asyncio.open_connection(HOST, port)
    writer.close()
    with suppress(OSError):
        await writer.wait_closed()
    return ""


async def _run(command: tuple[str, ...], launch: Launch) -> str:
    argv = (*launch.wrapper, *expand_all(command, launch.env))  # never shown, because a variable may be a secret
    code = await wait_for_child(await start_child(argv, launch.env, launch.folder))
    return "" if code == 0 else f"running {command[0]}: exit code {code}"
