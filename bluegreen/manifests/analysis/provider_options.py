"""The descriptions of the built-in metric providers' options. Each provider reads and validates its own."""

from __future__ import annotations

from typing import Final

from bluegreen.manifests.analysis.provider import PLUGIN_PREFIX
from bluegreen.manifests.schema.pod import job
from bluegreen.manifests.schema.readers import text
from bluegreen.manifests.schema.table import OBJECT, FieldRow, Table, described, object_schema, options_schema

_HTTP: Final = {
    "headers": "Request headers, as a list of {key, value}.",
    "authentication": "Credentials, as {basic: {username, password}} or {oauth2: {tokenUrl, clientId, clientSecret}}.",
    "insecure": "If true, the server's TLS certificate is not verified. Default: false.",
    "ca": "PEM text of the CA certificates to trust instead of the system's.",
    "caCert": "PEM text of CA certificates to trust in addition to the system's.",
}
_SERVER: Final = {"address": "The URL of the server.", "timeout": "The timeout of the request, in seconds.", **_HTTP}
_LOOK_BACK: Final = {"interval": "How far back to read. Default: 5m."}

PROVIDER_TYPES: Final = {
    "prometheus": options_schema(
        "Runs a PromQL query.",
        {
            "query": "The PromQL expression.",
            "queries": "Several PromQL expressions by name, instead of query. On Argo's CRDs, use the plugin form.",
            "rangeQuery": "Makes it a range query, as {start, end, step}.",
            **_SERVER,
        },
    ),
    "web": options_schema(
        "Calls an HTTP endpoint.",
        {
            "url": "The URL to request.",
            "method": "GET, POST or PUT. Default: GET.",
            "body": "A string to send as the request body.",
            "jsonBody": "A mapping or list to send as JSON.",
            "jsonPath": "A JSONPath that selects the result from the response.",
            "timeoutSeconds": "The timeout of the request. Default: 10.",
            **_HTTP,
        },
    ),
    "scrape": options_schema(
        "Reads the metrics pages of a revision's replicas twice, and computes values from them.",
        {
            "revision": "The ID of the revision to scrape.",
            "series": "The values to compute, by name. Each is {rate}, {increase}, {gauge} or {quantile, of}.",
            "interval": "The time between the two readings. Default: 5s.",
            "path": "The path of the metrics page. Default: /metrics.",
            "port": "The port of the metrics page. Default: the replica's port.",
            "timeout": "The timeout for one reading. Default: 5s.",
        },
    ),
    "load": options_schema(
        "Sends requests, and measures their success rate and latency.",
        {
            "service": "The Service to call. Default: the preview Service.",
            "revision": "The ID of a revision whose replicas are called, instead of a Service.",
            "rate": "Requests per second. Default: 10.",
            "duration": "The length of the test. Default: 10s.",
            "connections": "The maximum number of open connections. Default: 50.",
            "timeout": "The timeout for one request. Default: 5s.",
            "path": "The path and query string. Default: /.",
            "method": "The HTTP method. Default: GET.",
            "headers": "Request headers, as a mapping of names to values.",
            "body": "The request body. Any value except a string is sent as JSON.",
            "expect": "The list of statuses that count as a success. Default: 200 to 399.",
            "paths": "Several kinds of request, each as {path, method, headers, body, expect, weight}.",
            "seed": "An integer that makes the order of the requests repeatable.",
        },
    ),
    "graphite": options_schema(
        "Calls Graphite's render API.", {"query": "The parameters of the render API, or a target.", **_SERVER}
    ),
    "influxdb": options_schema(
        "Runs an InfluxQL query.",
        {
            "database": "The name of the database.",
            "query": "One InfluxQL statement.",
            "retentionPolicy": "The name of a retention policy. Default: the database's default.",
            "username": "The name of a user with read access.",
            "password": "The user's password. Pass it as an argument from a Secret.",
            **_SERVER,
        },
    ),
    "cloudWatch": options_schema(
        "Queries Amazon CloudWatch.",
        {
            "metricDataQueries": "The queries. Each has an id, and an expression or a metricStat.",
            "region": "The AWS region. Default: the region of the environment.",
            **_LOOK_BACK,
        },
    ),
    "datadog": options_schema(
        "Queries Datadog.",
        {
            "apiVersion": "v1 or v2. Default: v1.",
            "query": "A single query.",
            "queries": "Several queries, by name. Requires v2.",
            "formula": "An expression that combines the queries. Requires v2.",
            "aggregator": "How to reduce the values to one number. Requires v2. Default: last.",
            "requestTimeout": "The timeout of the request. Default: 10s.",
            "secretRef": "The Secret with the credentials, as {name}.",
            **_LOOK_BACK,
        },
    ),
    "job": described(
        job.schema,
        "Runs a Kubernetes Job. The measurement succeeds if the Job completes. "
        "A container without an image runs the new revision's.",
    ),
    "command": options_schema(
        "Runs a local program.",
        {
            "argv": "The program and its arguments. $(BLUEGREEN_IMAGE) is the new revision's image.",
            "env": "Environment variables, as a mapping of names to values.",
            "cwd": "The working directory. Default: the directory of the manifest.",
            "timeout": "The time limit for the program. Default: 30s.",
        },
    ),
    "function": Table(
        FieldRow("name", text, "The name under which the program registered the function."),
        description="Calls a Python function of the program that imports bluegreen. "
        "The function receives all other fields.",
        others=True,
    ).schema,
}
"""The schema of each built-in provider's query, by the provider's key in a manifest."""
_OTHER: Final = described(OBJECT, "The query of a provider from a plugin.")
_PLUGIN: Final = described(
    object_schema({f"{PLUGIN_PREFIX}{name}": schema for name, schema in PROVIDER_TYPES.items()}, others=_OTHER),
    "A provider in the form that Argo's CRDs accept, as bluegreen/NAME.",
)
PROVIDER: Final = object_schema({**PROVIDER_TYPES, "plugin": _PLUGIN}, others=_OTHER)
"""The schema of a metric's `provider`. It has no `maxProperties`, which would turn off completion in editors."""
