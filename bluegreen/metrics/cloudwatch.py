"""The `cloudWatch` provider, which calls GetMetricData. It takes the same fields as in Argo's AnalysisTemplate.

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

from bluegreen.core.json_values import printable
from bluegreen.core.spec import JSON
from bluegreen.errors import BackendError, PermanentBackendError, Problem
from bluegreen.io.aws_session import aws_client
from bluegreen.metrics.context import Context
from bluegreen.metrics.fields import Fields, parse_query, problems_of
from bluegreen.metrics.http import status_error
from bluegreen.ports import NoData

QUERIES_MAX: Final = 500
INTERVAL_MAX_S: Final = 455 * 24 * 3600
"""Longest `interval`, in seconds. This is how long AWS retains metrics."""
REGION_VARIABLES: Final = ("AWS_DEFAULT_REGION", "AWS_REGION")
"""The region variables. botocore reads the first. Other SDKs, including the one in Argo Rollouts, read the second."""
PAGES_MAX: Final = 20
ANSWER_S: Final = 15
"""Timeout for reading a response, in seconds. The connect timeout is a third of this."""
_ID: Final = re.compile(r"[a-z][A-Za-z0-9_]{0,254}")
_NARROW_REMEDY: Final = "request less data: use a narrower search, a shorter interval or longer periods"
_TRANSIENT_CODES: Final = ("Throttl", "Internal", "Unavailable", "Timeout", "RequestLimit", "LimitExceeded", "SlowDown")


@frozen
class _CloudWatchQuery:
    interval_s: float
    region: str
    queries: tuple[Mapping[str, JSON], ...]


class CloudWatch:
    """A metric provider that reads one or more CloudWatch series over the last `interval`.

    The result is a list with one map for each series, as AWS returns them. A search or a GROUP BY can return several
    series with the same `Id`. Each map has `Id`, `Label`, `StatusCode`, `Messages`, `Values` and `Timestamps` (ISO 8601
    in UTC), newest first. If no series has a value, the result is no data.

    Credentials come from the default AWS credential chain. So does the region, unless the query sets one.
    """

    def __init__(self, context: Context) -> None:
        self._context = context
        self._open = AsyncExitStack()
        self._clients: dict[str, Any] = {}
        self._opening = asyncio.Lock()

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData:
        """Run the query and return its series.

        Raises `PermanentBackendError` if AWS will always reject the query, or if aiobotocore is not installed. Raises
        `BackendError` for other failures.
        """
        parsed = parse_query("cloudWatch", query, _read)
        try:
            from botocore.exceptions import BotoCoreError, ClientError  # type: ignore[import-untyped]
            from botocore.parsers import ResponseParserError  # type: ignore[import-untyped]
        except ImportError:
            remedy = (
                "install the `cloudwatch` extra, for example with pip install '.[cloudwatch]' in a clone of bluegreen"
            )
            raise PermanentBackendError("CloudWatch needs aiobotocore, which is not installed", remedy=remedy) from None
        try:
            results = await _fetch(await self._client(parsed.region), parsed)
        except ClientError as error:
            details = error.response.get("Error", {})
            metadata = error.response.get("ResponseMetadata", {})
            headers = CIMultiDict(metadata.get("HTTPHeaders", {}))
            raise _api_error(str(details.get("Code", "")), metadata.get("HTTPStatusCode", 0), headers) from None
        except BotoCoreError as error:
            raise _botocore_error(type(error).__name__) from None
        except KeyError, ResponseParserError:
            raise BackendError("the CloudWatch endpoint returned a response that is not valid for CloudWatch") from None
        except (ValueError, TypeError) as error:
            raise BackendError(f"the request to CloudWatch failed: {type(error).__name__}") from None
        return results if any(series["Values"] for series in results) else NoData(results)

    async def close(self) -> None:
        """Close the connections."""
        self._clients.clear()
        await self._open.aclose()

    @staticmethod
    def check(query: Mapping[str, JSON]) -> Sequence[Problem]:
        """Validate a query and return its problems. Expressions are not checked, because only AWS can do that."""
        return problems_of(query, _read)

    @staticmethod
    def gives_list(query: Mapping[str, JSON]) -> bool:
        """Return True, because the result is always a list with one map for each series."""
        return True

    async def _client(self, region: str) -> Any:
        from aiobotocore.config import AioConfig  # type: ignore[import-untyped]

        async with self._opening:
            if region not in self._clients:
                # The engine does the retrying.
                config = AioConfig(
                    connect_timeout=ANSWER_S / 3, read_timeout=ANSWER_S, retries={"total_max_attempts": 1}
                )
                region_name = region or next(filter(None, map(os.environ.get, REGION_VARIABLES)), None)
                client_context = aws_client("cloudwatch", region_name=region_name, config=config)
                self._clients[region] = await self._open.enter_async_context(client_context)
            return self._clients[region]


async def _fetch(client: Any, parsed: _CloudWatchQuery) -> list[dict[str, JSON]]:
    """Run a CloudWatch query, following pagination, and return all of its series.

    Raises `BackendError` if AWS omits any data, because partial data can mislead.
    """
    now = datetime.now(UTC)
    results = list[dict[str, JSON]]()
    token = ""
    for _ in range(PAGES_MAX):
        response = await client.get_metric_data(
            MetricDataQueries=parsed.queries,
            StartTime=now - timedelta(seconds=parsed.interval_s),
            EndTime=now,
            ScanBy="TimestampDescending",
            **({"NextToken": token} if token else {}),
        )
        if messages := response.get("Messages"):
            raise _incomplete_error(messages[0].get("Code", ""))
        _add_page(results, response["MetricDataResults"])
        token = response.get("NextToken", "")
        if not token:
            break
    if token or any(series["StatusCode"] == "PartialData" for series in results):
        raise _incomplete_error("PartialData")
    return results


def _add_page(results: list[dict[str, JSON]], page: Iterable[Mapping[str, Any]]) -> None:
    """Merge a page of series into `results`, continuing the series that an earlier page left unfinished.

    Two series on the same page are never merged, even if they have the same ID and label.
    """
    earlier = list(results)
    for entry in page:
        names = {"Id": entry["Id"], "Label": entry.get("Label", "")}
        status = entry.get("StatusCode", "Complete")
        if status == "Forbidden":
            raise _api_error("Forbidden", 403, {})
        if status == "InternalError":
            raise BackendError("CloudWatch could not compute one of the queries: InternalError")
        same = [known for known in earlier if names.items() <= known.items()]
        series = next((known for known in same if known["StatusCode"] == "PartialData"), None)
        if series is None:
            if same and not entry.get("Values"):  # the series is already complete, and this page only repeats its name
                continue
            series = {**names, "Values": [], "Timestamps": [], "Messages": []}
            results.append(series)
        else:
            earlier.remove(series)
        series["StatusCode"] = status
        series["Values"] += [float(value) for value in entry.get("Values", ())]
        series["Timestamps"] += [timestamp.astimezone(UTC).isoformat() for timestamp in entry.get("Timestamps", ())]
        series["Messages"] += [dict(message) for message in entry.get("Messages", ())]


def _incomplete_error(code: str) -> BackendError:
    """Return the error for a CloudWatch result with missing data. `code` is the reason that AWS gave.

    If a query limit was exceeded, the error is permanent, because a retry would exceed it too.
    """
    message = f"CloudWatch returned incomplete data: {_safe_code(code)}"
    if code.endswith("Exceeded"):
        return PermanentBackendError(message, remedy=_NARROW_REMEDY)
    return BackendError(f"{message}; if this persists, {_NARROW_REMEDY}")


def _api_error(code: str, status: int, headers: Mapping[str, str]) -> BackendError:
    """Return the error to raise when CloudWatch rejects a request.

    `code` is the AWS error code. If it is a number, it is only the HTTP status, and the response may be from a proxy.

    AWS's own message is left out, because it quotes the query, which may contain a secret.
    """
    if not code or code.isdecimal():
        return status_error(status, "CloudWatch, or a proxy in front of it,", "", headers)
    if status == 429 or status >= 500 or any(word in code for word in _TRANSIENT_CODES):
        return BackendError(f"CloudWatch could not run the query: {_safe_code(code)}")
    remedy = "check the query, the credentials and their cloudwatch:GetMetricData permission"
    return PermanentBackendError(f"CloudWatch rejected the query: {_safe_code(code)}", remedy=remedy)


def _safe_code(code: str) -> str:
    return code if re.fullmatch(r"[A-Za-z0-9.]{1,80}", code) else "an error without a code"


def _botocore_error(kind: str) -> BackendError:
    """Translate a botocore exception to a bluegreen error. `kind` is the exception's class name."""
    if "Credential" in kind or "Token" in kind or "Profile" in kind:
        remedy = "run bluegreen with an IAM role or an AWS profile, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
        return PermanentBackendError(f"no usable AWS credentials were found for CloudWatch: {kind}", remedy=remedy)
    if "Region" in kind:
        remedy = "set region in the query, or set AWS_REGION"
        return PermanentBackendError(f"no valid AWS region is configured for CloudWatch: {kind}", remedy=remedy)
    if "Validation" in kind:
        return PermanentBackendError(
            "the query cannot be sent to CloudWatch: the AWS client found invalid parameters",
            remedy="fix the query in the AnalysisTemplate",
        )
    return BackendError(f"the request to CloudWatch failed: {kind}")


def _read(fields: Fields) -> _CloudWatchQuery:
    interval_s = fields.seconds("interval", 300, least=1, most=INTERVAL_MAX_S)
    region = fields.text("region")
    if region and not re.fullmatch(r"[a-z0-9-]{1,40}", region):
        fields.wrong("expected the name of an AWS region", "for example, eu-central-1", "region")
    if "metricDataQueries" not in fields:
        fields.wrong("required field is missing", "add at least one query", "metricDataQueries")
    queries = tuple(_data_query(entry) for entry in fields.mappings("metricDataQueries", most=QUERIES_MAX))
    fields.refuse_unknown()
    names = [entry["Id"] for entry in queries if entry["Id"]]
    if len(set(names)) < len(names):
        fields.wrong("two queries have the same id", "give each query a unique id", "metricDataQueries")
    return _CloudWatchQuery(interval_s, region, queries)


def _data_query(fields: Fields) -> Mapping[str, JSON]:
    """Read one entry of `metricDataQueries`, and return it in the format of the AWS API."""
    query: dict[str, JSON] = {"Id": fields.text("id", wanted=True)}
    if query["Id"] and not _ID.fullmatch(query["Id"]):
        fields.wrong("an id must start with a lower-case letter and contain only letters, digits and _", "", "id")
    expression = fields.any_text("expression").strip() if fields.json("expression") else ""
    label = printable(fields.any_text("label")).strip()
    texts = {"Expression": expression, "Label": label, "AccountId": _account_id(fields)}
    query |= {key: text for key, text in texts.items() if text}
    returned = fields.flag("returnData")
    if "returnData" in fields:
        query["ReturnData"] = returned
    period = _period(fields)
    if "period" in fields:
        query["Period"] = period
    stat = fields.mapping("metricStat")
    if (stat is None) == (not expression):
        fields.wrong("expected exactly one of expression and metricStat")
    if stat is not None:
        query["MetricStat"] = _stat(stat)
    fields.refuse_unknown()
    return query


def _account_id(fields: Fields) -> str:
    """Read the 12-digit `accountId`, and return it as a string.

    YAML reads an unquoted ID as a number, which changes an ID that starts with 0. A number is therefore reported as an
    error unless it has 12 digits.
    """
    value = fields.json("accountId")
    if isinstance(value, int) and 10**11 <= value < 10**12:
        return str(value)
    if isinstance(value, int | float):
        fields.wrong(
            "an account ID must be a string of twelve digits", 'put the ID in quotes: "012345678901"', "accountId"
        )
        return ""
    return fields.text("accountId")


def _stat(fields: Fields) -> Mapping[str, JSON]:
    stat: dict[str, JSON] = {"Stat": fields.text("stat", wanted=True), "Period": _period(fields)}
    if unit := fields.text("unit"):
        stat["Unit"] = unit
    metric = fields.mapping("metric")
    if metric is None:
        fields.wrong("required field is missing", "add namespace, metricName and dimensions", "metric")
    else:
        name = metric.text("metricName", wanted=True)
        named: dict[str, JSON] = {"Namespace": metric.text("namespace"), "MetricName": name}
        pairs: list[dict[str, str]] = []
        for dimension in metric.mappings("dimensions", most=30) if metric.json("dimensions") else ():
            pairs.append({"Name": dimension.text("name", wanted=True), "Value": dimension.text("value", wanted=True)})
            dimension.refuse_unknown()
        stat["Metric"] = {key: value for key, value in (named | {"Dimensions": pairs}).items() if value}
        metric.refuse_unknown()
    fields.refuse_unknown()
    return stat


def _period(fields: Fields) -> int:
    """Read `period` and return it in seconds. It may be a number, or a string such as 300 or 5m."""
    return max(round(fields.seconds("period", 60, least=1, most=INTERVAL_MAX_S)), 1)
