"""Amazon CloudWatch, asked with GetMetricData, in the fields of Argo's AnalysisTemplate.

provider:
  cloudWatch:
    interval: 30m
    metricDataQueries:
    - {id: rate, expression: errors / requests}
    - id: errors
      metricStat:
        metric: {namespace: app, metricName: errors}
        period: 300
        stat: Sum
      returnData: false
"""

from __future__ import annotations

import asyncio
import os
import re
from collections.abc import Iterable, Mapping, Sequence
from contextlib import AsyncExitStack
from datetime import UTC, datetime, timedelta
from typing import Any, Final

from attrs import frozen
from multidict import CIMultiDict

from bluegreen.core.spec import JSON
from bluegreen.errors import BackendError, PermanentBackendError, Problem
from bluegreen.io.aws_session import new_session
from bluegreen.metrics.context import Context
from bluegreen.metrics.fields import Fields, parse_query, problems_of
from bluegreen.metrics.http import status_error
from bluegreen.ports import NoData

QUERIES_MAX: Final = 500
INTERVAL_MAX_S: Final = 455 * 24 * 3600
"""So long AWS keeps what it measured."""
REGION_VARIABLES: Final = ("AWS_DEFAULT_REGION", "AWS_REGION")
"""botocore reads the first; programs in other languages, Argo Rollouts among them, the second."""
PAGES_MAX: Final = 20
ANSWER_S: Final = 15
"""So long an answer is waited for; a connection, a third of that."""
_ID: Final = re.compile(r"[a-z][A-Za-z0-9_]{0,254}")
_LESS: Final = "ask for less: a narrower search, a shorter interval or longer periods"
_PASSING: Final = ("Throttl", "Internal", "Unavailable", "Timeout", "RequestLimit", "LimitExceeded", "SlowDown")


@frozen
class _CloudWatchQuery:
    interval_s: float
    region: str
    queries: tuple[Mapping[str, JSON], ...]


class CloudWatch:
    """Asks CloudWatch for one or several series since `interval` ago.

    The result is a list with a map for each series, as AWS gives them (a search or a GROUP BY has several under one
    `Id`): `Id`, `Label`, `StatusCode`, `Values` and `Timestamps` (ISO 8601, UTC), the newest first, and `Messages`.
    When none has a value there is no data. Credentials are found as every AWS program finds them; so is the region,
    unless the query names one.
    """

    def __init__(self, context: Context) -> None:
        self._context = context
        self._open = AsyncExitStack()
        self._clients: dict[str, Any] = {}
        self._opening = asyncio.Lock()

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData:
        """Raises `PermanentBackendError` for what AWS will always refuse, and without aiobotocore; else `BackendError`
        when it cannot be asked."""
        asked = parse_query("cloudWatch", query, _read)
        try:
            from botocore.exceptions import BotoCoreError, ClientError  # type: ignore[import-untyped]
            from botocore.parsers import ResponseParserError  # type: ignore[import-untyped]
        except ImportError:
            remedy = "pip install 'bluegreen[cloudwatch]'"
            raise PermanentBackendError("CloudWatch needs aiobotocore, which is not here", remedy=remedy) from None
        try:
            found = await _fetch(await self._client(asked.region), asked)
        except ClientError as error:
            said = error.response.get("Error", {})
            about = error.response.get("ResponseMetadata", {})
            headers = CIMultiDict(about.get("HTTPHeaders", {}))
            raise _refusal(str(said.get("Code", "")), about.get("HTTPStatusCode", 0), headers) from None
        except BotoCoreError as error:
            raise _failure(type(error).__name__) from None
        except (KeyError, ResponseParserError):
            raise BackendError("whoever answered for CloudWatch said something that CloudWatch does not say") from None
        except (ValueError, TypeError) as error:
            raise BackendError(f"CloudWatch cannot be asked: {type(error).__name__}") from None
        return found if any(one["Values"] for one in found) else NoData(found)

    async def close(self) -> None:
        """Closes the connections."""
        self._clients.clear()
        await self._open.aclose()

    @staticmethod
    def check(query: Mapping[str, JSON]) -> Sequence[Problem]:
        """What is wrong with a query. Expressions are for AWS to judge."""
        return problems_of(query, _read)

    @staticmethod
    def gives_list(query: Mapping[str, JSON]) -> bool:
        """Always: a map for each series."""
        return True

    async def _client(self, region: str) -> Any:
        from aiobotocore.config import AioConfig  # type: ignore[import-untyped]

        async with self._opening:
            if region not in self._clients:
                # Trying again is the engine's affair.
                config = AioConfig(
                    connect_timeout=ANSWER_S / 3, read_timeout=ANSWER_S, retries={"total_max_attempts": 1}
                )
                there = region or next(filter(None, map(os.environ.get, REGION_VARIABLES)), None)
                made = new_session().create_client("cloudwatch", region_name=there, config=config)
                self._clients[region] = await self._open.enter_async_context(made)
            return self._clients[region]


async def _fetch(client: Any, asked: _CloudWatchQuery) -> list[dict[str, JSON]]:
    """Every series, whole. Raises `BackendError` when AWS leaves any of it out: half of the evidence is none."""
    now = datetime.now(UTC)
    found = list[dict[str, JSON]]()
    token = ""
    for _ in range(PAGES_MAX):
        answer = await client.get_metric_data(
            MetricDataQueries=asked.queries,
            StartTime=now - timedelta(seconds=asked.interval_s),
            EndTime=now,
            ScanBy="TimestampDescending",
            **({"NextToken": token} if token else {}),
        )
        if messages := answer.get("Messages"):
            raise _incomplete(messages[0].get("Code", ""))
        _add_page(found, answer["MetricDataResults"])
        token = answer.get("NextToken", "")
        if not token:
            break
    if token or any(one["StatusCode"] == "PartialData" for one in found):
        raise _incomplete("PartialData")
    return found


def _add_page(found: list[dict[str, JSON]], page: Iterable[Mapping[str, Any]]) -> None:
    """Adds a page of series. What an earlier page left unfinished goes on; several of one page are never one, even
    when they have the same id and the same label."""
    earlier = list(found)
    for one in page:
        names = {"Id": one["Id"], "Label": one.get("Label", "")}
        status = one.get("StatusCode", "Complete")
        if status == "Forbidden":
            raise _refusal("Forbidden", 403, {})
        if status == "InternalError":
            raise BackendError("CloudWatch could not compute one of the queries: InternalError")
        same = [known for known in earlier if names.items() <= known.items()]
        series = next((known for known in same if known["StatusCode"] == "PartialData"), None)
        if series is None:
            if same and not one.get("Values"):  # it was complete, and is only named again
                continue
            series = {**names, "Values": [], "Timestamps": [], "Messages": []}
            found.append(series)
        else:
            earlier.remove(series)
        series["StatusCode"] = status
        series["Values"] += [float(value) for value in one.get("Values", ())]
        series["Timestamps"] += [at.astimezone(UTC).isoformat() for at in one.get("Timestamps", ())]
        series["Messages"] += [dict(message) for message in one.get("Messages", ())]


def _incomplete(code: str) -> BackendError:
    """What is missing of an answer: a limit that was passed is passed again."""
    message = f"CloudWatch answered only a part of what was asked: {_shown(code)}"
    if code.endswith("Exceeded"):
        return PermanentBackendError(message, remedy=_LESS)
    return BackendError(f"{message}; if it stays so, {_LESS}")


def _refusal(code: str, status: int, headers: Mapping[str, str]) -> BackendError:
    """What AWS said no to, or whoever stands before it, whose code is the status itself. AWS's own words quote the
    query, which may hold a secret."""
    if not code or code.isdecimal():
        return status_error(status, "CloudWatch, or a proxy before it,", "", headers)
    if status == 429 or status >= 500 or any(word in code for word in _PASSING):
        return BackendError(f"CloudWatch did not answer the query: {_shown(code)}")
    remedy = "check the query, the credentials and what they may do (cloudwatch:GetMetricData)"
    return PermanentBackendError(f"CloudWatch refused the query: {_shown(code)}", remedy=remedy)


def _shown(code: str) -> str:
    return code if re.fullmatch(r"[A-Za-z0-9.]{1,80}", code) else "an error without a code"


def _failure(kind: str) -> BackendError:
    """What botocore could not do."""
    if "Credential" in kind or "Token" in kind or "Profile" in kind:
        remedy = "give this process credentials: AWS_ACCESS_KEY_ID and so on, a profile, or a role"
        return PermanentBackendError(f"there are no AWS credentials to ask CloudWatch with: {kind}", remedy=remedy)
    if "Region" in kind:
        remedy = "write region: in the query, or set AWS_REGION"
        return PermanentBackendError(f"CloudWatch needs a region: {kind}", remedy=remedy)
    if "Validation" in kind:
        return PermanentBackendError("this query cannot be sent to CloudWatch", remedy="correct the template")
    return BackendError(f"CloudWatch cannot be asked: {kind}")


def _read(fields: Fields) -> _CloudWatchQuery:
    interval_s = fields.seconds("interval", 300, least=1, most=INTERVAL_MAX_S)
    region = fields.text("region")
    if region and not re.fullmatch(r"[a-z0-9-]{1,40}", region):
        fields.wrong("it is no name of a region", "write it like eu-central-1", "region")
    if "metricDataQueries" not in fields:
        fields.wrong("it is missing", "write at least one query", "metricDataQueries")
    queries = tuple(_data_query(one) for one in fields.mappings("metricDataQueries", most=QUERIES_MAX))
    fields.refuse_unknown()
    names = [one["Id"] for one in queries if one["Id"]]
    if len(set(names)) < len(names):
        fields.wrong("two of the queries have the same id", "name each of them differently", "metricDataQueries")
    return _CloudWatchQuery(interval_s, region, queries)


def _data_query(fields: Fields) -> Mapping[str, JSON]:
    """One query as AWS wants it."""
    query: dict[str, JSON] = {"Id": fields.text("id", wanted=True)}
    if query["Id"] and not _ID.fullmatch(query["Id"]):
        fields.wrong("an id begins with a small letter, and has letters, digits and _ only", "", "id")
    expression = fields.any_text("expression").strip() if fields.json("expression") else ""
    texts = {"Expression": expression, "Label": fields.text("label"), "AccountId": _account_id(fields)}
    query |= {key: text for key, text in texts.items() if text}
    returned = fields.flag("returnData")
    if "returnData" in fields:
        query["ReturnData"] = returned
    period = _period(fields)
    if "period" in fields:
        query["Period"] = period
    stat = fields.mapping("metricStat")
    if (stat is None) == (not expression):
        fields.wrong("either an expression or a metricStat is needed")
    if stat is not None:
        query["MetricStat"] = _stat(stat)
    fields.refuse_unknown()
    return query


def _account_id(fields: Fields) -> str:
    """Twelve digits. YAML makes a number of them unless they are quoted, and another number where they begin with 0."""
    value = fields.json("accountId")
    if isinstance(value, int) and 10**11 <= value < 10**12:
        return str(value)
    if isinstance(value, int | float):
        fields.wrong(
            "an account's number is a text of twelve digits", 'write it in quotes: "012345678901"', "accountId"
        )
        return ""
    return fields.text("accountId")


def _stat(fields: Fields) -> Mapping[str, JSON]:
    stat: dict[str, JSON] = {"Stat": fields.text("stat", wanted=True), "Period": _period(fields)}
    if unit := fields.text("unit"):
        stat["Unit"] = unit
    metric = fields.mapping("metric")
    if metric is None:
        fields.wrong("it is missing", "write namespace, metricName and dimensions", "metric")
    else:
        name = metric.text("metricName", wanted=True)
        named: dict[str, JSON] = {"Namespace": metric.text("namespace"), "MetricName": name}
        pairs: list[dict[str, str]] = []
        for one in metric.mappings("dimensions", most=30) if metric.json("dimensions") else ():
            pairs.append({"Name": one.text("name", wanted=True), "Value": one.text("value", wanted=True)})
            one.refuse_unknown()
        stat["Metric"] = {key: value for key, value in (named | {"Dimensions": pairs}).items() if value}
        metric.refuse_unknown()
    fields.refuse_unknown()
    return stat


def _period(fields: Fields) -> int:
    """Seconds: a number, or a text such as 300 or 5m."""
    return max(round(fields.seconds("period", 60, least=1, most=INTERVAL_MAX_S)), 1)
