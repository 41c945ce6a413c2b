"""A cluster that runs, for whoever uses it: where it answers, as whom, in which network, and what was written to it."""

from __future__ import annotations

import json
import ssl
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from contextlib import closing
from functools import partial
from http.client import HTTPSConnection
from itertools import takewhile
from pathlib import Path
from typing import Any, Final

from attrs import frozen

from tests.cluster.network import Network
from tests.support.waiting import until_blocking

PORT: Final = 6443
DEFINITIONS: Final = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
READS: Final = ("get", "list", "watch")
USERS: Final[Mapping[str, str]] = {
    "admin": "system:masters",
    "outsider": "system:masters",
    "controllers": "system:masters",
    "proxy": "system:masters",
    "node": "system:masters",
    "mesh": "system:masters",
    "traefik": "system:masters",
    "argo": "system:masters",
    "engine": "",
    "twin": "",
}
"""Who has an account, and the group that gives them their rights. Without one they may do only what a test allows."""


def token(user: str) -> str:
    """What proves that it is this user. Only who is in the cluster's network could use it."""
    return f"{user}-token"


@frozen
class Cluster:
    """A cluster that runs. All its files are in one folder, the logs among them."""

    folder: Path
    network: Network
    """Where it can be reached, its pods and Services as well."""

    @property
    def server(self) -> str:
        """The API server's URL."""
        return f"https://127.0.0.1:{PORT}"

    @property
    def kubeconfig(self) -> Path:
        """The kubeconfig of a user who may do everything."""
        return self.kubeconfig_of("admin")

    @property
    def certificate(self) -> Path:
        """What the API server's certificate is checked against. The server makes it when it starts."""
        return self.folder / "certificates" / "apiserver.crt"

    def kubeconfig_of(self, user: str) -> Path:
        """The kubeconfig of one of the `USERS`."""
        assert user in USERS, f"there is no user {user}, but {', '.join(USERS)}"
        return self.folder / f"{user}.kubeconfig"

    def writes(self, user: str, namespace: str) -> Counter[tuple[str, str]]:
        """How often this user has written to a namespace so far, refused writes included, by verb and resource."""
        return Counter({one: count for one, count in self.asked(user, namespace).items() if one[0] not in READS})

    def asked(self, user: str, *namespaces: str) -> Counter[tuple[str, str]]:
        """Count this user's requests in these namespaces so far, by verb and resource."""
        return Counter(
            (event["verb"], event["objectRef"]["resource"])
            for event in self.audited(*namespaces)
            if event["user"]["username"] == user and event.get("objectRef", {}).get("namespace") in namespaces
        )

    def audited(self, *words: str) -> Iterator[Any]:
        """Each request of the audit log, but one that is just being written. It gets there after its answer.

        Requests that failed authentication have no user, and are left out. With `words`, so are the lines that have
        none of them: after a long run, parsing every line would stall the caller's event loop for a minute.
        """
        with (self.folder / "audit.log").open() as log:
            lines = takewhile(lambda line: line.endswith("\n"), log)
            events = (json.loads(line) for line in lines if not words or any(word in line for word in words))
            yield from (event for event in events if "username" in event["user"])

    def has(self, path: str) -> bool:
        """Whether the API server answers this well now: `/readyz`, or the path of an object."""
        try:
            self.ask("GET", path)
        except OSError:
            return False
        return True

    def define(self, definitions: Iterable[Mapping[str, Any]]) -> None:
        """Create the CRDs that are missing, and wait until all of them are established."""
        paths = []
        for one in definitions:
            paths.append(f"{DEFINITIONS}/{one['metadata']['name']}")
            try:
                self.ask("POST", DEFINITIONS, json.dumps(one))
            except OSError:
                if not self.has(paths[-1]):
                    raise
        for path in paths:
            until_blocking(partial(self._is_established, path), f"{path} is established")

    def _is_established(self, path: str) -> bool:
        conditions = self.ask("GET", path).get("status", {}).get("conditions") or ()
        return any((entry["type"], entry["status"]) == ("Established", "True") for entry in conditions)

    def ask(self, method: str, path: str, body: str = "", *, content: str = "application/yaml") -> Any:
        """One request by the admin, from wherever this thread is: YAML or JSON in, what JSON says out.

        Raises an `OSError` with the server's words where it is not granted.
        """
        headers = {"Authorization": f"Bearer {token('admin')}", "Content-Type": content}
        trusted = ssl.create_default_context(cafile=self.certificate)
        trusted.verify_flags &= ~ssl.VERIFY_X509_STRICT  # some tests give the server a CA without key identifiers
        connection = HTTPSConnection("127.0.0.1", PORT, context=trusted, timeout=30)
        with self.network.entered(), closing(connection):
            connection.request(method, path, body.encode(), headers)
            reply = connection.getresponse()
            said = reply.read().decode()
        if reply.status >= 300:
            raise OSError(f"{method} {path}: {reply.status} {said[:500]}")
        return json.loads(said) if said.startswith("{") else said
