"""Load on a Service, from inside the node's network, with a record of which revision answered each request.

These facts hold however slow the machine is, so the tests assert them instead of times:

- kube-proxy replaces the endpoints of a Service in one step. A client that connects for each request, one request after
  the other, therefore sees each switch exactly once. It may see it later than the controller reports it.
- A kept connection stays with its pod until that pod stops, whatever the Service selects.
- The test application announces the end of a connection in a response. A graceful stop therefore loses no request.
"""

from __future__ import annotations

import time
from collections import Counter
from contextlib import closing
from http.client import HTTPConnection, HTTPException
from itertools import groupby
from threading import Event, Thread
from typing import Final, Literal

from attrs import field, frozen

from tests.cluster.network import Network
from tests.support.waiting import until_blocking

Kind = Literal["new", "kept"]
"""Whether a client opens a new connection for each request, or keeps its connection."""
KINDS: Final[tuple[Kind, ...]] = ("new", "kept")
ENOUGH: Final = 20
"""The number of answers that each client must get in each phase of a scenario."""
PAUSE_S: Final = 0.05
LONGEST_S: Final = 600.0
"""Clients stop after this time, even if the test hangs."""


@frozen
class Answer:
    """The result of one request. `revision` is empty if there was no response, and `error` if the status was 200."""

    revision: str
    error: str
    at_s: float = field(factory=time.monotonic, eq=False)


def request(connection: HTTPConnection) -> Answer:
    """Send one request, without any retry. A closed connection is opened first."""
    try:
        connection.request("GET", "/")
        response = connection.getresponse()
        return Answer(response.read().decode(), "" if response.status == 200 else f"status {response.status}")
    except (OSError, HTTPException) as error:
        connection.close()
        return Answer("", type(error).__name__)


class Load:
    """Clients that each send about ten requests a second."""

    def __init__(self, network: Network) -> None:
        self._network = network
        self._stopped = Event()
        self._threads: list[Thread] = []
        self._clients: list[tuple[Kind, list[Answer]]] = []

    def add_client(self, kind: Kind, address: str) -> None:
        """Start a client of the Service at this address."""
        answers: list[Answer] = []
        self._clients.append((kind, answers))
        self._threads.append(Thread(target=self._send, args=(kind, address, answers), daemon=True))
        self._threads[-1].start()

    def stop(self) -> None:
        """Stop all clients, and wait for their requests in flight."""
        self._stopped.set()
        for thread in self._threads:
            thread.join()

    def wait_for(self, revision: str, kind: Kind | None = None) -> None:
        """Wait until this revision has answered `ENOUGH` more requests of each client, or of each of one kind."""
        starts = [(answers, len(answers)) for its_kind, answers in self._clients if kind in (None, its_kind)]
        assert starts, "no client is running"

        def fewest() -> int:
            return min(sum(answer.revision == revision for answer in answers[start:]) for answers, start in starts)

        until_blocking(lambda: fewest() >= ENOUGH, lambda: f"answers from {revision}. So far: {self.summary()}")

    def revisions(self, kind: Kind) -> set[tuple[str, ...]]:
        """Return the revisions that answered each client of this kind, in order. Equal histories appear once."""
        return {
            tuple(revision for revision, _ in groupby(answer.revision for answer in answers if answer.revision))
            for its_kind, answers in self._clients
            if its_kind == kind
        }

    def failures(self) -> Counter[Answer]:
        """Count the failed requests of all clients."""
        return Counter(answer for _, answers in self._clients for answer in answers if answer.error)

    def failure_times_s(self, kind: Kind | None = None) -> list[float]:
        """Return the `time.monotonic()` at which each failed request ended, for all clients or those of one kind."""
        clients = (answers for its_kind, answers in self._clients if kind in (None, its_kind))
        return sorted(answer.at_s for answers in clients for answer in answers if answer.error)

    def summary(self) -> str:
        """Return one line with the number of requests by connection kind and revision, how many failed, and why."""
        parts = []
        for kind in KINDS:
            answers = [answer for its_kind, answers in self._clients if its_kind == kind for answer in answers]
            counts = Counter(answer.revision or "unanswered" for answer in answers)
            failed = sum(bool(answer.error) for answer in answers)
            parts.append(f"{kind} {' '.join(f'{name}={count}' for name, count in counts.items())} failed={failed}")
        for answer, count in self.failures().items():
            parts.append(f"{count} failures are {answer.error} from {answer.revision or 'the connection'}")
        return "; ".join(parts)

    def _send(self, kind: Kind, address: str, answers: list[Answer]) -> None:
        end_s = time.monotonic() + LONGEST_S
        with self._network.entered(), closing(HTTPConnection(address, timeout=30)) as connection:
            while not self._stopped.wait(PAUSE_S) and time.monotonic() < end_s:
                answers.append(request(connection))
                if kind == "new":
                    connection.close()
