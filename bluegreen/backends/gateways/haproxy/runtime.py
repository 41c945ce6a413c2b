"""HAProxy's runtime API: commands over its stats socket."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from typing import Final

from attrs import frozen

from bluegreen.errors import BackendError, PermanentBackendError

TIMEOUT_S: Final = 4.0
"""So long a connection, or the reply to one command, may take."""
REPLY_MAX: Final = 2**24
_END: Final = b"\n> "


@frozen
class Runtime:
    """One HAProxy process, reached at `socket`: the path of a unix socket, or `host:port`."""

    socket: str

    @asynccontextmanager
    async def connected(self) -> AsyncGenerator[RuntimeConnection]:
        """A connection, which ends with the process that it leads to: what begins on it never reaches another one."""
        try:
            async with asyncio.timeout(TIMEOUT_S):
                reader, writer = await self._open()
        except TimeoutError as error:
            raise BackendError(f"HAProxy's socket {self.socket} gave no answer within {TIMEOUT_S:g} s") from error
        except PermissionError as error:
            remedy = "let this user read and write it: mode, user and group stand beside it in `stats socket`"
            raise PermanentBackendError(f"HAProxy's socket {self.socket} may not be opened", remedy=remedy) from error
        except OSError as error:
            why = error.strerror or type(error).__name__
            raise BackendError(f"HAProxy's socket {self.socket} cannot be reached: {why}") from error
        try:
            commands = RuntimeConnection(self.socket, reader, writer)
            await commands.run("prompt")  # the connection stays open, and each reply ends with a prompt
            yield commands
        finally:
            writer.close()

    async def _open(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        if self.socket.startswith("/"):
            return await asyncio.open_unix_connection(self.socket, limit=REPLY_MAX)
        host, _, port = self.socket.rpartition(":")
        return await asyncio.open_connection(host.strip("[]"), int(port), limit=REPLY_MAX)


@frozen
class RuntimeConnection:
    """An open connection."""

    _socket: str
    _reader: asyncio.StreamReader
    _writer: asyncio.StreamWriter

    async def run(self, command: str) -> str:
        """The reply, without the white space around it. Raises `BackendError` where there is none or no permission."""
        try:
            async with asyncio.timeout(TIMEOUT_S):
                self._writer.write(f"{command}\n".encode())
                await self._writer.drain()
                reply = (await self._reader.readuntil(_END)).removesuffix(_END).decode(errors="replace").strip()
        except TimeoutError as error:
            raise BackendError(f"HAProxy at {self._socket} gave no answer within {TIMEOUT_S:g} s") from error
        except (OSError, asyncio.IncompleteReadError, asyncio.LimitOverrunError) as error:
            raise BackendError(f"HAProxy at {self._socket} broke off the connection") from error
        if reply.startswith("Permission denied"):
            what = " ".join(command.split()[:2])
            raise PermanentBackendError(
                f"HAProxy's socket {self._socket} does not allow `{what}`", remedy="write `level admin` beside it"
            )
        if reply.startswith("Unknown command"):
            what = " ".join(command.split()[:2])
            raise PermanentBackendError(
                f"HAProxy at {self._socket} does not know `{what}`", remedy="version 2.4 or newer is needed"
            )
        return reply

    async def change(self, command: str, accepted: str = "") -> None:
        """Runs what has to succeed: the reply is empty, or holds the word `accepted`. Raises `BackendError` else."""
        reply = await self.run(command)
        if reply and not (accepted and accepted in reply):
            raise BackendError(f"HAProxy at {self._socket} refused `{command}`: {reply.splitlines()[0]}")
