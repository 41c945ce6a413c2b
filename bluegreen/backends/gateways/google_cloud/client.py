"""Google's Compute Engine API, with its refusals in the words of this project."""

from __future__ import annotations

import asyncio
import json
import uuid
from typing import Any, Final, NoReturn

from bluegreen.backends.gateways.common.http import JsonApi, safe_excerpt
from bluegreen.backends.gateways.common.options import read_secret
from bluegreen.backends.gateways.common.throttle import Throttle
from bluegreen.backends.gateways.google_cloud.options import GoogleCloudOptions
from bluegreen.errors import BackendError, Conflict, PermanentBackendError
from bluegreen.io.http_client import ServerResponse
from bluegreen.ports import Secrets

ANSWER_S: Final = 4.0
"""So long one request may take, and an operation until it is done: `DONE_S`."""
DONE_S: Final = 8.0
QUOTA_S: Final = 30.0
"""Quotas are counted by the minute: a refusal lasts until the next one begins."""
_SCOPES: Final = ("https://www.googleapis.com/auth/compute",)
_QUOTA: Final = ("rateLimitExceeded", "userRateLimitExceeded", "quotaExceeded")
_NOT_READY: Final = ("resourceNotReady", "RESOURCE_NOT_READY")


class ComputeClient:
    """Asks for one load balancer. Its credentials are read when a token is needed."""

    def __init__(self, options: GoogleCloudOptions, secrets: Secrets | None) -> None:
        self._options = options
        self._secrets = secrets
        self._api = JsonApi(f"{options.endpoint}/compute/v1/", "Google Cloud", ANSWER_S)
        self.throttle = Throttle("Google Cloud")
        self._credentials: Any = None
        self._signing_in = asyncio.Lock()
        self._unfinished: dict[asyncio.Task[Any], str] = {}
        """The requests that begin operations which were not seen to end, each with its path."""

    async def close(self) -> None:
        """Ends what is left of its connections."""
        unfinished = self._unfinished
        self._unfinished = {}
        for begun in unfinished:
            begun.cancel()
        await asyncio.gather(*unfinished, return_exceptions=True)
        await self._api.close()

    async def get(self, path: str) -> Any:
        """An object."""
        return await self._ask("GET", path)

    async def post(self, path: str, body: object = None) -> Any:
        """The answer to a question that is asked by POST, and changes nothing."""
        return await self._ask("POST", path, body or {})

    async def change(self, method: str, path: str, body: object) -> None:
        """Begins an operation, and returns when it is done. Raises `Conflict` for an old fingerprint."""
        begun = asyncio.create_task(self._ask(method, f"{path}?requestId={uuid.uuid4()}", body))
        self._unfinished[begun] = path
        done = await self._finish(begun, path)
        begun.result()  # raises if it was refused at once
        if errors := done.get("error", {}).get("errors"):
            self._raise_for_error(int(done.get("httpErrorStatusCode", 400)), errors[0].get("code", ""), errors[0])

    async def finish_changes(self, of: str = "") -> None:
        """Waits for operations whose caller was cancelled or gave up, on the object `of` or on all: Google goes on with
        them, so that what is read before their end does not stay. Raises `BackendError` when one is still not done."""
        for begun, path in list(self._unfinished.items()):
            if of in ("", path):
                await self._finish(begun, path)

    async def _finish(self, begun: asyncio.Task[Any], path: str) -> Any:
        """The operation once it is done; an empty one if it never began. Cancelling this leaves it unfinished."""
        scope = path.split("/networkEndpointGroups/")[0].split("/urlMaps/")[0]
        await asyncio.wait([begun])
        operation = {} if begun.exception() else begun.result()
        try:
            async with asyncio.timeout(DONE_S):
                pause_s = 0.01  # it may return before the operation is done, and at once
                while operation and operation.get("status") != "DONE":
                    wait = f"{scope}/operations/{operation['name']}/wait"
                    operation = await self._ask("POST", wait, timeout_s=2 * DONE_S)
                    await asyncio.sleep(pause_s)
                    pause_s = min(2 * pause_s, 0.5)
        except TimeoutError:
            message = f"Google Cloud has accepted a change, and has not made it within {DONE_S:g} s"
            raise BackendError(message) from None
        except PermanentBackendError:  # Google has forgotten it, or will never tell
            self._unfinished.pop(begun, None)
            raise
        self._unfinished.pop(begun, None)
        return operation

    async def _ask(self, method: str, path: str, body: object = None, timeout_s: float | None = None) -> Any:
        token = await self._token()
        headers = {"Authorization": f"Bearer {token}"}
        response = await self._api.request(method, path, body, headers=headers, timeout_s=timeout_s)
        document = response.json_or_none()
        if not response.ok or not isinstance(document, dict):
            self._raise_for_response(response, document, token)
        self.throttle.answered()
        return document

    def _raise_for_response(self, response: ServerResponse, document: Any, token: str) -> NoReturn:
        error = document.get("error") if isinstance(document, dict) else None
        if response.ok or not isinstance(error, dict):
            raise BackendError(f"{response.place} returned HTTP {response.status} without a valid API response")
        reasons = [entry.get("reason", "") for entry in error.get("errors", ()) if isinstance(entry, dict)]
        if response.status == 401:
            self._credentials = None
        self._raise_for_error(response.status, reasons[0] if reasons else "", error, response.retry_after_s, token)

    def _raise_for_error(
        self, status: int, reason: str, error: Any, retry_after_s: float | None = None, token: str = ""
    ) -> NoReturn:
        """Raise the exception for an API error. HTTP 403 is transient for an exceeded quota, otherwise permanent."""
        message = f"Google Cloud returned HTTP {status} {reason}".strip()
        if reason in _QUOTA or status == 429:
            raise self.throttle.refused(retry_after_s or QUOTA_S)
        if status == 412:
            raise Conflict("the URL map changed since it was read")
        if reason in _NOT_READY:
            raise Conflict("another change to the load balancer is in progress")
        if status >= 500 or status == 408:
            raise BackendError(message, retry_after_s=retry_after_s)
        if status in (401, 403):
            remedy = "grant these credentials the permissions that docs/gateways.md lists for Google Cloud"
            raise PermanentBackendError(message, remedy=remedy)
        detail = safe_excerpt(error.get("message"), token)
        remedy = "correct the router's options, or the resources that they name"
        raise PermanentBackendError(f"{message}: {detail}", remedy=remedy)

    async def _token(self) -> str:
        """A token that holds for a while. google-auth is not asynchronous, and gets a thread."""
        async with self._signing_in:
            if self._credentials is None or not self._credentials.valid:
                key = self._options.key
                told = await read_secret(self._secrets, key, "the credentials for Google Cloud") if key else ""
                self._credentials = await asyncio.to_thread(_signed_in, told)
            return str(self._credentials.token)


def _signed_in(key: str) -> Any:
    """Credentials with a fresh token: those of a service account's key, or those that Google's programs would find."""
    try:
        import google.auth
        from google.auth.exceptions import GoogleAuthError
        from google.auth.transport.requests import Request
        from google.oauth2.service_account import Credentials
    except ImportError:
        remedy = "pip install 'bluegreen[google]'"
        raise PermanentBackendError(
            "the router googleCloud needs google-auth, which is not here", remedy=remedy
        ) from None
    try:
        if key:
            found: Any = Credentials.from_service_account_info(json.loads(key), scopes=_SCOPES)  # type: ignore[no-untyped-call]
        else:
            found, _ = google.auth.default(scopes=_SCOPES)
        found.refresh(Request())
    except (ValueError, TypeError, AttributeError):
        remedy = "put the whole JSON file of a service account's key into the Secret"
        raise PermanentBackendError(
            "the credentials for Google Cloud are no key of a service account", remedy=remedy
        ) from None
    except GoogleAuthError as error:
        if error.retryable:
            raise BackendError(f"Google Cloud gives no token now: {type(error).__name__}") from None
        remedy = "write credentials into the router's options, and see that the account may be used"
        raise PermanentBackendError(f"Google Cloud gives no token: {type(error).__name__}", remedy=remedy) from None
    return found
