"""The service that the article's manifests release. It counts its requests, and its image tag sets its behavior.

    v2.1.0, v2.2.0    return 200 immediately
    v2.3.0            returns 500 for 4% of requests
    v2.4.0            passes any test load, but starts failing after many customer checkouts

It listens on `HOST` and `PORT`, and keeps connections alive. On SIGTERM it stops accepting connections, and adds
`Connection: close` to the next response on each open connection.
"""

from __future__ import annotations

import asyncio
import os
import signal

from prometheus_client import CollectorRegistry, Counter, Histogram, generate_latest

IMAGE = os.environ.get("BLUEGREEN_IMAGE", "my-org/my-app:v2.1.0")
WEARS_OUT_AFTER = int(os.environ.get("WEARS_OUT_AFTER", "1000"))
"""After this many checkouts, a v2.4.0 replica returns 500 for every other request. Only customers check out."""
IDLE_S = 1.0
"""How long after SIGTERM, in seconds, a connection with no new request is considered idle and closed."""
REASON_PHRASES = {200: "OK", 500: "Internal Server Error"}
REGISTRY = CollectorRegistry()
REQUESTS = Counter("http_requests", "requests answered", ["status"], registry=REGISTRY)
DURATION = Histogram("http_request_duration_seconds", "time to the answer", ["method"], registry=REGISTRY)


class Service:
    """Handles requests and counts those from customers. Probes and metric scrapes are not counted."""

    def __init__(self, image: str = IMAGE) -> None:
        self._image = image
        self._requests = self._checkouts = self._connections = 0
        self._stopping = False

    def status(self, path: str) -> int:
        """Return the status code for the next request."""
        self._requests += 1
        self._checkouts += path == "/checkout"
        if self._image.endswith("v2.3.0"):
            return 500 if self._requests % 25 == 0 else 200
        worn = self._image.endswith("v2.4.0") and self._checkouts > WEARS_OUT_AFTER
        return 500 if worn and self._requests % 2 else 200

    def answer(self, method: str, path: str) -> tuple[int, bytes]:
        """Return the status and body for a request."""
        if path == "/healthz":
            return 200, b"ok\n"
        if path == "/metrics":
            return 200, generate_latest(REGISTRY)
        with DURATION.labels(method).time():
            status = self.status(path)
        REQUESTS.labels(str(status)).inc()
        return status, f"{self._image}\n".encode()

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Serve requests on one connection until it is closed."""
        self._connections += 1
        try:
            end = ""
            while not end:
                head = await reader.readuntil(b"\r\n\r\n")
                lines = head.lower().split(b"\r\n")
                length = next((line for line in lines if line.startswith(b"content-length:")), b":0")
                await reader.readexactly(int(length.split(b":")[1]))
                method, path, _ = head.decode().split(" ", 2)
                status, body = self.answer(method, path)
                end = "Connection: close\r\n" if self._stopping else ""
                answer = f"HTTP/1.1 {status} {REASON_PHRASES[status]}\r\nContent-Type: text/plain\r\n{end}"
                writer.write(f"{answer}Content-Length: {len(body)}\r\n\r\n".encode() + body)
                await writer.drain()
        except (asyncio.IncompleteReadError, ConnectionError):
            pass  # The client disconnected.
        finally:
            self._connections -= 1
            writer.close()

    async def finish(self) -> None:
        """Start closing connections, and return once all clients have disconnected or are idle."""
        self._stopping = True
        for _ in range(int(IDLE_S / 0.05)):
            if not self._connections:
                break
            await asyncio.sleep(0.05)


async def main() -> None:
    """Serve until SIGTERM."""
    stopping = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopping.set)
    host = os.environ.get("HOST", "127.0.0.1")
    port = os.environ["PORT"]
    service = Service()
    server = await asyncio.start_server(service.serve, host, int(port))
    print(f"{IMAGE} listens on port {port}", flush=True)
    await stopping.wait()
    server.close()
    await service.finish()


if __name__ == "__main__":
    asyncio.run(main())
