"""Gets an access token for the Compute Engine API, and tells an outage of the token server from wrong credentials."""

from __future__ import annotations

import json
from typing import Any, Final

from bluegreen.errors import BackendError, PermanentBackendError

_SCOPES: Final = ("https://www.googleapis.com/auth/compute",)
_NO_TOKEN: Final = "cannot get a Google Cloud access token"
_REMEDY: Final = "set the router's `credentials` option, and check that the service account is enabled"


class _TokenTransport:
    """A google-auth transport with a timeout. `outage` describes how the last request failed, if a retry may help.

    The `retryable` flag of google-auth's exceptions is False for connection errors, timeouts and HTTP 502.
    """

    def __init__(self, transport: Any, timeout_s: float) -> None:
        self._transport = transport
        self._timeout_s = timeout_s
        self.session = transport.session
        self.outage = ""

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        self.outage = "the token server did not answer"
        response = self._transport(*args, **{**kwargs, "timeout": self._timeout_s})
        is_rejected = 400 <= response.status < 500 and response.status not in (408, 429)
        self.outage = "" if is_rejected else f"the token server returned HTTP {response.status} without a token"
        return response


def load_credentials(key: str, timeout_s: float, *, worked_before: bool) -> Any:
    """Return credentials with a fresh token, from a service account key or else Application Default Credentials.

    This function blocks. `timeout_s` limits each request for a token. `worked_before` says that an earlier call
    succeeded. Raises `BackendError` for an outage, and `PermanentBackendError` for missing or rejected credentials.
    """
    try:
        from google.auth.exceptions import GoogleAuthError
        from google.auth.transport.requests import Request
    except ImportError:
        remedy = "install the `google` extra, for example with pip install '.[google]' in a clone of bluegreen"
        message = "the googleCloud router needs google-auth, which is not installed"
        raise PermanentBackendError(message, remedy=remedy) from None
    credentials = _from_key(key) if key else _from_environment(worked_before=worked_before)
    transport = _TokenTransport(Request(), timeout_s)
    try:
        credentials.refresh(transport)
    except (GoogleAuthError, ValueError, TypeError, AttributeError) as error:
        # The exception's text is left out, because it can repeat a part of the credentials.
        message = f"{_NO_TOKEN}: {transport.outage or type(error).__name__}"
        if transport.outage or getattr(error, "retryable", False):
            raise BackendError(message) from None
        raise PermanentBackendError(message, remedy=_REMEDY) from None
    return credentials


def _from_key(key: str) -> Any:
    from google.auth.exceptions import GoogleAuthError
    from google.oauth2.service_account import Credentials

    try:
        return Credentials.from_service_account_info(json.loads(key), scopes=_SCOPES)  # type: ignore[no-untyped-call]
    except GoogleAuthError, ValueError, TypeError, AttributeError:
        remedy = "store the complete JSON key file of a service account in the Secret"
        message = "the Google Cloud credentials are not a valid service account key"
        raise PermanentBackendError(message, remedy=remedy) from None


def _from_environment(*, worked_before: bool) -> Any:
    import google.auth
    from google.auth.exceptions import GoogleAuthError

    try:
        return google.auth.default(scopes=_SCOPES)[0]
    except (GoogleAuthError, ValueError, TypeError, AttributeError) as error:
        message = f"{_NO_TOKEN}: {type(error).__name__}"
        if worked_before:  # google-auth reports an unreachable metadata server as missing credentials
            raise BackendError(message) from None
        raise PermanentBackendError(message, remedy=_REMEDY) from None
