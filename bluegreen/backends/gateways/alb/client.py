"""AWS's API for load balancers, with its refusals in the words of this project."""

from __future__ import annotations

import asyncio
import re
from contextlib import AsyncExitStack
from typing import Any, Final

from bluegreen.backends.gateways.alb.options import AlbOptions
from bluegreen.backends.gateways.common.options import read_secret
from bluegreen.backends.gateways.common.throttle import Throttle
from bluegreen.errors import BackendError, Conflict, PermanentBackendError
from bluegreen.io.aws_session import new_session
from bluegreen.ports import Secrets

CONNECT_S: Final = 2.0
ANSWER_S: Final = 4.0
"""So long one request may take."""
_THROTTLED: Final = re.compile(r"Throttl|RequestLimitExceeded|TooManyRequests|SlowDown")
_PASSING: Final = re.compile(r"Internal|Unavailable|Timeout")
_LOST: Final = frozenset({"PriorityInUse", "RuleNotFound"})
"""What AWS says when somebody else changed the rules first."""
_KEYS: Final = re.compile(r"Token|Signature|AuthFailure|UnrecognizedClient|OptInRequired")
_REMEDIES: Final = {
    "ListenerNotFound": "write the listener's ARN as it is now, and see that the credentials are of its account",
    "TargetGroupNotFound": "make the target groups that targetGroups names",
    "TooManyRules": "ask AWS for more rules per load balancer: a release needs four, and one more for a moment",
    "InvalidTarget": "make the target groups in the network of the replicas, with the target type ip",
}


class ElbClient:
    """One connection to the API, made when it is first used. Credentials are looked for anew after a refusal."""

    def __init__(self, options: AlbOptions, secrets: Secrets | None) -> None:
        self._options = options
        self._secrets = secrets
        self.throttle = Throttle("AWS")
        self._open = AsyncExitStack()
        self._client: Any = None
        self._opening = asyncio.Lock()

    async def call(self, operation: str, **arguments: Any) -> Any:
        """The answer to one operation. Raises `Conflict` when the rules are others by now, else `BackendError`."""
        try:
            from botocore.exceptions import BotoCoreError, ClientError  # type: ignore[import-untyped]
            from botocore.parsers import ResponseParserError  # type: ignore[import-untyped]
        except ImportError:
            remedy = "pip install 'bluegreen[aws]'"
            raise PermanentBackendError("the router alb needs aiobotocore, which is not here", remedy=remedy) from None
        try:
            answer = await getattr(await self._connected(), operation)(**arguments)
        except ClientError as error:
            said = error.response.get("Error", {})
            raise await self._refusal(str(said.get("Code", "")), str(said.get("Message", ""))) from None
        except (BotoCoreError, ResponseParserError, ValueError) as error:
            raise _failure(type(error).__name__) from None
        self.throttle.answered()
        return answer

    async def close(self) -> None:
        """Closes the connection, if there is one."""
        self._client = None
        await self._open.aclose()

    async def _connected(self) -> Any:
        async with self._opening:
            if self._client is None:
                from aiobotocore.config import AioConfig  # type: ignore[import-untyped]

                # Trying again is the engine's affair.
                config = AioConfig(connect_timeout=CONNECT_S, read_timeout=ANSWER_S, retries={"total_max_attempts": 1})
                keys = dict[str, str]()
                if self._options.keys:
                    names = ("aws_access_key_id", "aws_secret_access_key")
                    for name, ref in zip(names, self._options.keys, strict=True):
                        keys[name] = await read_secret(self._secrets, ref, "the credentials for AWS")
                made = new_session().create_client(
                    "elbv2",
                    region_name=self._options.region,
                    endpoint_url=self._options.endpoint,
                    config=config,
                    **keys,
                )
                self._client = await self._open.enter_async_context(made)
            return self._client

    async def _refusal(self, code: str, words: str) -> BackendError:
        """What an error code means. AWS's own words are passed on only where they can hold no credentials."""
        name = code.removesuffix("Exception")
        said = f"AWS refused: {name if re.fullmatch(r'[A-Za-z0-9.]{1,80}', name) else 'an error without a code'}"
        if _THROTTLED.search(name):
            return self.throttle.refused()
        if name in _LOST:
            return Conflict("the listener's rules changed since they were read")
        if _KEYS.search(name):
            await self.close()
            remedy = "check the credentials, and the clock of this machine"
            return PermanentBackendError(said, remedy=remedy)
        if "AccessDenied" in name or "Unauthorized" in name:
            remedy = "allow these credentials what docs/gateways.md lists for an ALB"
            return PermanentBackendError(said, remedy=remedy)
        if not name or name.isdecimal() or _PASSING.search(name):
            return BackendError(said)
        about = "".join(one if one.isprintable() else " " for one in words[:200]).strip()
        return PermanentBackendError(f"{said}: {about}", remedy=_REMEDIES.get(name, "correct the router's options"))


def _failure(kind: str) -> BackendError:
    """What botocore could not do."""
    if "Credential" in kind or "Token" in kind or "Profile" in kind:
        remedy = (
            "write credentials into the router's options, or give this process a role, a profile or AWS_... variables"
        )
        return PermanentBackendError(f"there are no AWS credentials to ask with: {kind}", remedy=remedy)
    return BackendError(f"AWS cannot be asked: {kind}")
