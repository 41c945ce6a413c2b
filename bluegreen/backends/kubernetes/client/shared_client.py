"""Adapts an `ApiClient` that the caller owns, without changing it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from copy import copy
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from kubernetes_asyncio.client import ApiClient

_FORMAT_HEADERS: Final = frozenset({"accept", "content-type"})


def shared(client: ApiClient) -> ApiClient:
    """Return a client that uses the connections, configuration and default headers of `client`.

    A client's default headers override those of a request, and programs often set a default `Content-Type` for their
    own patches. The result leaves such headers out. Raises `TypeError` if `client` is not an asynchronous client.
    """
    from kubernetes_asyncio.client import ApiClient

    given: object = client
    if not isinstance(given, ApiClient):
        actual = f"{type(given).__module__}.{type(given).__name__}"
        raise TypeError(f"client must be a kubernetes_asyncio.client.ApiClient, got {actual}")
    view: Any = copy(client)
    view.default_headers = _OtherHeaders(client)
    result: ApiClient = view
    return result


class _OtherHeaders(Mapping[str, str]):
    """A client's current default headers, except for those that choose the format of a request or a response."""

    def __init__(self, client: Any) -> None:
        self._client = client

    def __getitem__(self, name: str) -> str:
        return str(self._client.default_headers[name])

    def __iter__(self) -> Iterator[str]:
        return (name for name in self._client.default_headers if name.lower() not in _FORMAT_HEADERS)

    def __len__(self) -> int:
        return sum(1 for _ in self)
