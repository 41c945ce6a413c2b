"""An HTTP server on loopback that records notifications. It runs in threads, so it also serves synchronous tests."""

import json
import threading
from collections.abc import Generator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qsl

from attrs import define, field, frozen


@frozen
class Received:
    method: str
    path: str
    headers: dict[str, str]
    body: str

    @property
    def json(self) -> Any:
        return json.loads(self.body)

    @property
    def form(self) -> dict[str, str]:
        return dict(parse_qsl(self.body, keep_blank_values=True))


@define
class Receiver:
    """Sends the `responses` (status, headers, body) in order, and then 200. A request for /slow gets no response."""

    url: str = ""
    requests: list[Received] = field(factory=list)
    responses: list[tuple[int, dict[str, str], str]] = field(factory=list)

    def bodies(self, path: str) -> list[Any]:
        return [request.json for request in self.requests if request.path == path]

    def events(self, path: str = "/events") -> list[str]:
        return [body["event"] for body in self.bodies(path)]


@contextmanager
def receiving() -> Generator[Receiver]:
    receiver = Receiver()
    stopping = threading.Event()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
            receiver.requests.append(Received(self.command, self.path, dict(self.headers), body))
            if self.path == "/slow":
                stopping.wait()
                return
            status, headers, text = receiver.responses.pop(0) if receiver.responses else (200, {}, '{"ok": true}')
            with suppress(OSError):
                self.send_response(status)
                for name, value in {**headers, "Content-Length": str(len(text))}.items():
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(text.encode())

        do_GET = do_PUT = do_POST  # noqa: N815

        def log_message(self, *_: object) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        receiver.url = f"http://127.0.0.1:{server.server_port}"
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield receiver
        finally:
            stopping.set()
            server.shutdown()
            thread.join()
