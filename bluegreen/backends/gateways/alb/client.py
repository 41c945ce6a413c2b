"""A client for the AWS Elastic Load Balancing API that converts AWS errors to bluegreen's.

botocore's debug log of the router's requests and responses is suppressed, because it would contain the OIDC client
secret and the values of header conditions.
"""

from __future__ import annotations

import asyncio
import logging
import re
from collections.abc import Collection
from contextlib import AsyncExitStack
from contextvars import ContextVar
from typing import Any, Final

from bluegreen.backends.gateways.alb.options import AlbOptions
from bluegreen.backends.gateways.common.options import read_secret
from bluegreen.backends.gateways.common.throttle import Throttle
from bluegreen.errors import BackendError, Conflict, PermanentBackendError
from bluegreen.io.aws_session import aws_client
from bluegreen.ports import Secrets

CONNECT_S: Final = 2.0
ANSWER_S: Final = 4.0
"""Timeout for reading one response, in seconds."""
_THROTTLED: Final = re.compile(r"Throttl|RequestLimitExceeded|TooManyRequests|SlowDown")
_TRANSIENT: Final = re.compile(r"Internal|Unavailable|Timeout")
_CONFLICTS: Final = frozenset({"PriorityInUse", "RuleNotFound"})
"""The error codes that mean that another writer changed the rules first."""
_BAD_CREDENTIALS: Final = re.compile(r"Token|Signature|AuthFailure|UnrecognizedClient|OptInRequired")
_REMEDIES: Final = {
    "ListenerNotFound": "set `listener` to the listener's current ARN, and use credentials for the same AWS account",
    "TargetGroupNotFound": "create the target groups that are listed in the router's `targetGroups` option",
    "TooManyRules": "request a higher quota of rules per load balancer from AWS: each rollout needs up to five rules",
    "InvalidTarget": "create the target groups in the same network as the replicas, with target type `ip`",
}
_BODY_LOGGERS: Final = ("botocore.endpoint", "botocore.parsers")
"""The loggers to which botocore writes whole requests and responses, with client secrets and secret header values."""
_is_calling: ContextVar[bool] = ContextVar("is_calling", default=False)


class ElbClient:
    """The API client for one load balancer. It connects on first use, and reloads credentials if AWS rejects them."""

    def __init__(self, options: AlbOptions, secrets: Secrets | None) -> None:
        self._options = options
        self._secrets = secrets
        self.throttle = Throttle("AWS")
        self._open = AsyncExitStack()
        self._client: Any = None
        self._opening = asyncio.Lock()
        for name in _BODY_LOGGERS:
            logging.getLogger(name).addFilter(_is_from_another_client)

    async def call(self, operation: str, *, secrets: Collection[str] = (), **arguments: Any) -> Any:
        """Call an API operation. Raises `Conflict` if the rules changed concurrently, or another `BackendError`.

        `secrets` are the values in `arguments` that an error message must not repeat.
        """
        try:
            from botocore.exceptions import BotoCoreError, ClientError  # type: ignore[import-untyped]
            from botocore.parsers import ResponseParserError  # type: ignore[import-untyped]
        except ImportError:
            remedy = "install the `aws` extra, for example with pip install '.[aws]' in a clone of bluegreen"
            message = "the alb router needs aiobotocore, which is not installed"
            raise PermanentBackendError(message, remedy=remedy) from None
        token = _is_calling.set(True)
        try:
            response = await getattr(await self._connected(), operation)(**arguments)
        except ClientError as error:
            details = error.response.get("Error", {})
            message = str(details.get("Message", ""))
            for secret in sorted(filter(None, secrets), key=len, reverse=True):
                message = re.sub(re.escape(secret), "***", message, flags=re.IGNORECASE)
            raise await self._api_error(str(details.get("Code", "")), message) from None
        except (BotoCoreError, ResponseParserError, ValueError) as error:
            raise _botocore_error(type(error).__name__) from None
        finally:
            _is_calling.reset(token)
        self.throttle.reset()
        return response

    async def require_transforms(self) -> None:
        """Raise `PermanentBackendError` if botocore is so old that it omits the transforms of the rules it reads."""
        if "Transforms" not in (await self._connected()).meta.service_model.shape_for("Rule").members:
            message = "the installed botocore cannot read the transforms and regular expressions of listener rules"
            raise PermanentBackendError(message, remedy="upgrade it with pip install --upgrade aiobotocore")

    async def close(self) -> None:
        """Close the connection, if one is open."""
        self._client = None
        await self._open.aclose()

    async def _connected(self) -> Any:
        async with self._opening:
            if self._client is None:
                from aiobotocore.config import AioConfig  # type: ignore[import-untyped]

                # The engine does the retrying.
                config = AioConfig(connect_timeout=CONNECT_S, read_timeout=ANSWER_S, retries={"total_max_attempts": 1})
                keys = dict[str, str]()
                if self._options.keys:
                    names = ("aws_access_key_id", "aws_secret_access_key")
                    for name, ref in zip(names, self._options.keys, strict=True):
                        keys[name] = await read_secret(self._secrets, ref, "the credentials for AWS")
                client_context = aws_client(
                    "elbv2",
                    region_name=self._options.region,
                    endpoint_url=self._options.endpoint,
                    config=config,
                    **keys,
                )
                self._client = await self._open.enter_async_context(client_context)
            return self._client

    async def _api_error(self, code: str, aws_message: str) -> BackendError:
        """Return the error for an AWS error code. AWS's message is included only if it cannot contain credentials."""
        name = code.removesuffix("Exception")
        code_name = name if re.fullmatch(r"[A-Za-z0-9.]{1,80}", name) else "an error without a code"
        message = f"AWS rejected the request: {code_name}"
        if _THROTTLED.search(name):
            return self.throttle.rate_limited()
        if name in _CONFLICTS:
            return Conflict("the ALB listener's rules changed since they were read")
        if _BAD_CREDENTIALS.search(name):
            await self.close()
            remedy = "check the AWS credentials, and that this machine's clock is correct, as AWS signatures require"
            return PermanentBackendError(message, remedy=remedy)
        if "AccessDenied" in name or "Unauthorized" in name:
            remedy = "grant these credentials the permissions that docs/reference/routers/experimental.md lists"
            return PermanentBackendError(message, remedy=remedy)
        if not name or name.isdecimal() or _TRANSIENT.search(name):
            return BackendError(message)
        detail = "".join(char if char.isprintable() else " " for char in aws_message[:200]).strip()
        return PermanentBackendError(f"{message}: {detail}", remedy=_REMEDIES.get(name, "correct the router's options"))


def _is_from_another_client(_: logging.LogRecord) -> bool:
    return not _is_calling.get()


def _botocore_error(kind: str) -> BackendError:
    """Return the error for a botocore exception. `kind` is the name of its class."""
    if "Credential" in kind or "Token" in kind or "Profile" in kind:
        remedy = "set credentials in the router's options, or give this process a role, a profile or AWS_... variables"
        return PermanentBackendError(f"no usable AWS credentials were found: {kind}", remedy=remedy)
    return BackendError(f"the request to AWS failed: {kind}")
