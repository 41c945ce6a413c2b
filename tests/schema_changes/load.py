"""Continuous reads and writes through the live port, compared with what the service has acknowledged."""

import json
import threading
import time
from collections import Counter
from collections.abc import Generator
from contextlib import closing, contextmanager
from http.client import HTTPConnection, HTTPException
from itertools import count
from random import Random
from typing import Any

from tests.cli.support import PATIENCE_S
from tests.support.waiting import until_blocking

LIMIT_S = 600
"""The load ends after this many seconds, even if the test hangs."""


class Client(threading.Thread):
    """The only writer of one shop's rows. Each round inserts a row, updates an older one, and reads all of them."""

    def __init__(self, shop: str, port: int) -> None:
        super().__init__(daemon=True)
        self.shop = shop
        self.acknowledged: dict[str, str] = {}
        self.requests = Counter[str]()
        """The number of successful requests, by the version that answered."""
        self.failed: list[str] = []
        self.stale: list[str] = []
        self.stopping = threading.Event()
        self._connection = HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)

    def run(self) -> None:
        chance = Random(self.shop)
        deadline = time.monotonic() + LIMIT_S
        with closing(self._connection):
            for number in count():
                self._write("POST", str(number), f"new-{number}")
                if (older := str(chance.randint(0, number))) in self.acknowledged:
                    self._write("PUT", older, f"changed-{number}")
                self._read()
                if self.stopping.wait(0.03) or time.monotonic() > deadline:
                    return

    def _write(self, method: str, row: str, name: str) -> None:
        if self._request(method, f"/{self.shop}/{row}/{name}"):
            self.acknowledged[row] = name

    def _read(self) -> None:
        reply = self._request("GET", f"/{self.shop}")
        if reply and (rows := dict(reply["result"])) != self.acknowledged:
            self.stale.append(f"{reply['version']} lacks {sorted(self.acknowledged.items() - rows.items())[:3]}")

    def _request(self, method: str, path: str) -> dict[str, Any] | None:
        """Send a request once, and return its reply. Note a failure, and return None."""
        try:
            self._connection.request(method, path)
            response = self._connection.getresponse()
            body = response.read().decode()
        except (OSError, HTTPException) as error:
            self._connection.close()
            self.failed.append(f"{method} {path}: {error!r}")
            return None
        if response.status != 200:
            self.failed.append(f"{method} {path}: {response.status} {body}")
            return None
        reply: dict[str, Any] = json.loads(body)
        self.requests[reply["version"]] += 1
        return reply


class Load:
    """Two concurrent clients."""

    def __init__(self, port: int) -> None:
        self.clients = [Client(shop, port) for shop in ("north", "south")]

    @property
    def failed(self) -> list[str]:
        """The requests that got an error or no reply."""
        return [line for client in self.clients for line in client.failed]

    @property
    def stale(self) -> list[str]:
        """The reads that differed from the acknowledged writes."""
        return [line for client in self.clients for line in client.stale]

    def check(self, version: str) -> None:
        """Wait until this version has served five more rounds of each client, and assert that nothing went wrong."""
        wanted = {client: client.requests[version] + 15 for client in self.clients}
        until_blocking(lambda: self.failed or all(client.requests[version] >= wanted[client] for client in wanted))
        assert not self.failed, self.failed[:3]
        assert not self.stale, self.stale[:3]


@contextmanager
def load_on(port: int) -> Generator[Load]:
    """Send requests to a port of loopback until the block ends."""
    load = Load(port)
    for client in load.clients:
        client.start()
    try:
        yield load
    finally:
        for client in load.clients:
            client.stopping.set()
        for client in load.clients:
            client.join(PATIENCE_S)
