"""A small real HTTP proxy on loopback, which finds every host name where it is told to."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncGenerator, Mapping
from contextlib import asynccontextmanager

from attrs import define, field


@define
class ForwardProxy:
    """`hosts` says which port of this machine `HOST:PORT` is; `asked` has the head of each request, as it came."""

    hosts: Mapping[str, int]
    refuses: int = 0
    port: int = 0
    asked: list[str] = field(factory=list[str])

    async def handle(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """One connection: a tunnel, or one request that is passed on."""
        head = (await reader.readuntil(b"\r\n\r\n")).decode()
        self.asked.append(head)
        method, host, path = re.match(r"(\w+) (?:http://)?([^/ ]+)(\S*)", head).groups()  # type: ignore[union-attr]
        if self.refuses:
            writer.write(f"HTTP/1.1 {self.refuses} No\r\nContent-Length: 0\r\nConnection: close\r\n\r\n".encode())
            writer.close()
            return
        there = await asyncio.open_connection("127.0.0.1", self.hosts[host if ":" in host else f"{host}:80"])
        if method == "CONNECT":
            writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
        else:
            rest = re.sub(r"(?im)^(proxy-\S+|connection):.*\r\n", "", head.split("\r\n", 1)[1])
            there[1].write(f"{method} {path or '/'} HTTP/1.1\r\nConnection: close\r\n{rest}".encode())
        await asyncio.gather(_pass_on(reader, there[1]), _pass_on(there[0], writer))


async def _pass_on(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    try:
        while data := await reader.read(65536):
            writer.write(data)
    except OSError:
        pass
    finally:
        writer.close()


@asynccontextmanager
async def forward_proxy(hosts: Mapping[str, int], refuses: int = 0) -> AsyncGenerator[ForwardProxy]:
    """A proxy that runs as long as the block; `refuses`: the status with which it answers everything."""
    proxy = ForwardProxy(hosts, refuses)
    server = await asyncio.start_server(proxy.handle, "127.0.0.1", 0)
    proxy.port = server.sockets[0].getsockname()[1]
    async with server:
        try:
            yield proxy
        finally:
            server.close_clients()  # a server waits for its connections, and a client keeps its tunnel for 15 s
