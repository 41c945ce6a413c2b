"""What runs in the tests' pods: it answers every request with its revision, in the body and in `X-Revision`.

The header `X-Received` has the request's path, and the value of its header `X-Tenant`.

    python server.py REVISION [finish]

listens on port 8080 of `POD_IP`. SIGTERM ends it at once, as it ends many programs; with `finish` it takes no more
connections then, and lets go of its clients first: each is told with its next answer that the connection closes.
"""

import asyncio
import os
import signal
import sys

PORT = 8080
IDLE_S = 1.0
"""Who has not asked again so long after SIGTERM is idle: its connection is closed."""


class Server:
    """Answers in the name of a revision."""

    def __init__(self, revision: str) -> None:
        self._revision = revision
        self.stopping = False
        self.connections = 0
        self.requests = 0

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """One connection, for as many requests as the client likes."""
        self.connections += 1
        try:
            while True:
                head = await reader.readuntil(b"\r\n\r\n")
                lengths = [line for line in head.lower().split(b"\r\n") if line.startswith(b"content-length:")]
                await reader.readexactly(int(lengths[0].split(b":")[1]) if lengths else 0)
                self.requests += 1
                end = "Connection: close\r\n" if self.stopping else ""
                size = len(self._revision)
                tenant = head.lower().partition(b"\r\nx-tenant:")[2].partition(b"\r\n")[0]
                received = b"".join([*head.split(b" ")[1:2], tenant]).decode("latin-1")
                headers = f"X-Revision: {self._revision}\r\nX-Received: {received}\r\nContent-Length: {size}\r\n"
                text = f"HTTP/1.1 200 OK\r\n{headers}{end}\r\n"
                writer.write((text + self._revision).encode())
                await writer.drain()
                if end:
                    return
        except asyncio.IncompleteReadError, ConnectionError:
            pass  # the client has gone
        finally:
            self.connections -= 1
            writer.close()


async def main(revision: str, how: str = "exit") -> None:
    """Serves until SIGTERM."""
    server, told = Server(revision), asyncio.Event()
    leave = told.set if how == "finish" else lambda: os._exit(143)  # without a handler, PID 1 ignores the signal
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, leave)
    listening = await asyncio.start_server(server.serve, os.environ["POD_IP"], PORT)
    await told.wait()
    server.stopping = True
    listening.close()
    for _ in range(int(IDLE_S / 0.05)):
        if not server.connections:
            break
        await asyncio.sleep(0.05)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
