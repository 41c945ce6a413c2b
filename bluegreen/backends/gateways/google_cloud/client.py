"""A client for the Compute Engine API that converts Google's errors to bluegreen's."""

from __future__ import annotations

import asyncio
import re
import uuid
from typing import Any, Final, NoReturn
from urllib.parse import quote

from bluegreen.backends.gateways.common.http import JsonApi, safe_excerpt
from bluegreen.backends.gateways.common.options import read_secret
from bluegreen.backends.gateways.common.throttle import Throttle
from bluegreen.backends.gateways.google_cloud.credentials import load_credentials
from bluegreen.backends.gateways.google_cloud.options import GoogleCloudOptions
from bluegreen.core.units import backoff_s
from bluegreen.errors import BackendError, Conflict, PermanentBackendError
from bluegreen.io.http_client import ServerResponse
from bluegreen.ports import Secrets

ANSWER_S: Final = 4.0
"""Timeout for one request, in seconds."""
DONE_S: Final = 8.0
"""How long to wait for an operation to finish, in seconds."""
QUOTA_S: Final = 30.0
"""Backoff after a quota error, in seconds. Quotas are per minute, so the error lasts until the next minute starts."""
_ECHOED_OBJECT: Final = re.compile(r": '[\[{].*[\]}]\s*'", re.DOTALL)
"""The part of a validation error that repeats a rejected object, which may contain secret header values."""
_QUOTA: Final = ("rateLimitExceeded", "userRateLimitExceeded", "quotaExceeded")
_OPERATION_RATE: Final = ("RATE_LIMIT_EXCEEDED", "RESOURCE_OPERATION_RATE_EXCEEDED")
"""The error codes of an operation that Google accepted, but that then failed because of a rate limit."""
_NOT_READY: Final = ("resourceNotReady", "RESOURCE_NOT_READY")


class ComputeAccessDenied(PermanentBackendError):
    """Google Cloud rejected the credentials, or they lack a permission."""


class ComputeClient:
    """The Compute Engine API client for one load balancer. Credentials are read whenever a new token is needed."""

    def __init__(self, options: GoogleCloudOptions, secrets: Secrets | None) -> None:
        self._options = options
        self._secrets = secrets
        self._api = JsonApi(f"{options.endpoint}/compute/v1/", "Google Cloud", ANSWER_S)
        self.throttle = Throttle("Google Cloud")
        self._credentials: Any = None
        self._has_signed_in = False
        self._signing_in = asyncio.Lock()
        self._unfinished: dict[asyncio.Task[Any], str] = {}
        """The tasks that submitted operations not yet seen to finish, each with the path of its resource."""

    async def close(self) -> None:
        """Cancel pending requests and close the connections."""
        unfinished = self._unfinished
        self._unfinished = {}
        for submission in unfinished:
            submission.cancel()
        await asyncio.gather(*unfinished, return_exceptions=True)
        await self._api.close()

    async def get(self, path: str) -> Any:
        """Return the resource at a path."""
        return await self._request("GET", path)

    async def pages(self, method: str, path: str) -> list[Any]:
        """Send a request that lists resources, and return all pages of the response."""
        body: object = {} if method == "POST" else None
        pages = [await self._request(method, path, body)]
        while token := pages[-1].get("nextPageToken"):
            pages.append(await self._request(method, f"{path}?pageToken={quote(token, safe='')}", body))
        return pages

    async def post(self, path: str, body: object = None) -> Any:
        """Send a read-only POST request, such as `getHealth`, and return the response."""
        return await self._request("POST", path, body or {})

    async def change(self, method: str, path: str, body: object) -> None:
        """Send a request that changes a Compute Engine resource, and wait until Google has applied the change.

        Raises `Conflict` if the `fingerprint` in `body`, Google's concurrency token, is outdated.
        """
        submission = asyncio.create_task(self._request(method, f"{path}?requestId={uuid.uuid4()}", body))
        self._unfinished[submission] = path
        done = await self._finish(submission, path)
        submission.result()  # raises if the request was rejected immediately
        if errors := done.get("error", {}).get("errors"):
            self._raise_for_error(int(done.get("httpErrorStatusCode", 400)), errors[0].get("code", ""), errors[0])

    async def finish_changes(self, of: str = "") -> None:
        """Wait for the Compute Engine operations that this client started but did not see finish.

        Google continues an operation even if its caller was cancelled or timed out, so anything read before it finishes
        may be about to change. If `of` is a resource path, wait only for operations on that resource. Raises
        `BackendError` if an operation does not finish in time.
        """
        for submission, path in list(self._unfinished.items()):
            if of in ("", path):
                await self._finish(submission, path)

    async def _finish(self, submission: asyncio.Task[Any], path: str) -> Any:
        """Wait for a Compute Engine operation to finish, and return the operation.

        `submission` is the task that sends the request to start the operation. If that request failed, return `{}`. If
        this wait is cancelled, the operation is remembered, so that `finish_changes` can wait for it later.
        """
        scope = path.split("/networkEndpointGroups/")[0].split("/urlMaps/")[0]
        await asyncio.wait([submission])
        operation = {} if submission.exception() else submission.result()
        try:
            async with asyncio.timeout(DONE_S):
                polls = 0
                while operation and operation.get("status") != "DONE":
                    wait = f"{scope}/operations/{operation['name']}/wait"
                    operation = await self._request("POST", wait, timeout_s=2 * DONE_S)
                    polls += 1
                    await asyncio.sleep(backoff_s(polls, 0.01, 0.5))  # `wait` may return before the operation is done
        except TimeoutError:
            message = f"Google Cloud accepted a change, but did not apply it within {DONE_S:g} s"
            raise BackendError(message) from None
        except PermanentBackendError:  # the operation has expired, or its status can never be read
            self._unfinished.pop(submission, None)
            raise
        self._unfinished.pop(submission, None)
        return operation

    async def _request(self, method: str, path: str, body: object = None, timeout_s: float | None = None) -> Any:
        token = await self._token()
        headers = {"Authorization": f"Bearer {token}"}
        response = await self._api.request(method, path, body, headers=headers, timeout_s=timeout_s)
        document = response.json_or_none()
        if not response.ok or not isinstance(document, dict):
            self._raise_for_response(response, document, token)
        self.throttle.reset()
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
        if detail := safe_excerpt(_ECHOED_OBJECT.sub("", str(error.get("message") or "")), token):
            message = f"{message}: {detail}"
        if reason in _QUOTA or reason in _OPERATION_RATE or status == 429:
            raise self.throttle.rate_limited(retry_after_s or QUOTA_S)
        if status == 412:
            raise Conflict("the URL map changed since it was read")
        if reason in _NOT_READY:
            raise Conflict("another change to the load balancer is in progress")
        if status >= 500 or status == 408:
            raise BackendError(message, retry_after_s=retry_after_s)
        if status in (401, 403):
            remedy = "grant these credentials the permissions that docs/reference/routers/experimental.md lists"
            if self._options.is_regional:
                remedy += (
                    "; a regional URL map needs compute.regionUrlMaps.*, compute.regionBackendServices.* and "
                    "compute.regionOperations.get, but read the limitations on that page first"
                )
            raise ComputeAccessDenied(message, remedy=remedy)
        remedy = "check the googleCloud router's options, and the Google Cloud resources that they refer to"
        raise PermanentBackendError(message, remedy=remedy)

    async def _token(self) -> str:
        """Return a valid access token. google-auth is synchronous, so it runs in a thread."""
        async with self._signing_in:
            if self._credentials is None or not self._credentials.valid:
                key = self._options.key
                key_json = await read_secret(self._secrets, key, "the credentials for Google Cloud") if key else ""
                self._credentials = await asyncio.to_thread(
                    load_credentials, key_json, ANSWER_S, worked_before=self._has_signed_in
                )
                self._has_signed_in = True
            return str(self._credentials.token)
