"""A TCP proxy that follows the `routes` table. It stands in for your load balancer."""

import asyncio
import sqlite3

from shop_runtime import is_listening

from bluegreen import Slot


async def start_proxy(db: sqlite3.Connection, slot: Slot, port: int) -> asyncio.Server:
    """Forward each connection to a replica of the revision that the route points to."""

    async def forward(client_reader: asyncio.StreamReader, client_writer: asyncio.StreamWriter) -> None:
        select = "SELECT port FROM replicas JOIN routes USING (revision) WHERE slot = ? ORDER BY random()"
        ports = [port for (port,) in db.execute(select, (slot,)) if is_listening(port)]
        if ports:
            replica_reader, replica_writer = await asyncio.open_connection("127.0.0.1", ports[0])
            await asyncio.gather(copy(client_reader, replica_writer), copy(replica_reader, client_writer))
        client_writer.close()

    return await asyncio.start_server(forward, "127.0.0.1", port)


async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while data := await reader.read(65536):
        writer.write(data)
        await writer.drain()
    writer.close()
