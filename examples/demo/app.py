"""The service that the demo releases. Each response contains the name of the service's image.

    v1, v2    always return 200
    v3        becomes ready and passes the load test, but returns 500 after 300 requests

It listens on `PORT`, exposes response counts at /metrics, and keeps connections alive. On SIGTERM it finishes the
requests in progress.
"""

from __future__ import annotations

import asyncio
import os
import signal

IMAGE = os.environ.get("BLUEGREEN_IMAGE", "demo:v1")
BREAKS_AFTER = int(os.environ.get("BREAKS_AFTER", "300"))
REASON_PHRASES = {200: "OK", 500: "Internal Server Error"}


class Service:
    """Handles requests and counts the responses."""

    def __init__(self) -> None:
        self._answered = {200: 0, 500: 0}

    def answer(self, path: str) -> tuple[int, str]:
        """Return the status and body for a request. Readiness probes and metric scrapes are not counted."""
        if path == "/healthz":
            return 200, "ok\n"
        if path == "/metrics":
            return 200, "".join(f'http_requests_total{{status="{key}"}} {n}\n' for key, n in self._answered.items())
        broken = IMAGE.endswith(":v3") and sum(self._answered.values()) >= BREAKS_AFTER
        status = 500 if broken else 200
        self._answered[status] += 1
        return status, f"{IMAGE}\n"

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Serve requests on one connection until the client closes it."""
        try:
            while True:
                head = await reader.readuntil(b"\r\n\r\n")
                lines = head.lower().split(b"\r\n")
                length = next((line for line in lines if line.startswith(b"content-length:")), b":0")
                await reader.readexactly(int(length.split(b":")[1]))
                status, text = self.answer(head.split(b" ", 2)[1].decode())
                body = text.encode()
                answer = f"HTTP/1.1 {status} {REASON_PHRASES[status]}\r\nContent-Length: {len(body)}\r\n\r\n".encode()
                writer.write(answer + body)
                await writer.drain()
        except (asyncio.IncompleteReadError, ConnectionError):
            pass  # The client disconnected.
        finally:
            writer.close()


async def main() -> None:
    """Serve until SIGTERM."""
    stopping = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopping.set)
    server = await asyncio.start_server(Service().serve, "127.0.0.1", int(os.environ["PORT"]))
    print(f"{IMAGE} listens on port {os.environ['PORT']}", flush=True)
    await stopping.wait()
    server.close()


if __name__ == "__main__":
    asyncio.run(main())
