"""The forms that Argo's manual has for AnalysisTemplates, by provider: what is taken, and what to use instead.

The providers are the real ones, so that each also reads its own fields.
"""

import pytest

from tests.manifests.alone import checked
from tests.manifests.problems import assert_exactly

TEMPLATE = """
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {{name: checkout}}
spec:
  args:
  - {{name: app-name}}
  - {{name: limits.most, value: "5"}}
  - {{name: limits.wait, value: 60s}}
  - {{name: token, valueFrom: {{secretKeyRef: {{name: monitoring, key: token}}}}}}
  metrics:
  - name: checkout.errors
    initialDelay: "{{{{ args.limits.wait }}}}"
    interval: 1m
    count: 5
    failureLimit: 3
    {condition}
    provider:
      {provider}
"""
PROMETHEUS = 'prometheus: {address: "http://prometheus:9090", timeout: 40, query: \'up{app="{{args.app-name}}"}\', %s}'
WEB = 'web: {url: "https://checks/{{ args.app-name }}", headers: [{key: A, value: "Bearer {{ args.token }}"}], %s}'
OAUTH = "oauth2: {tokenUrl: 'https://login/token', clientId: me, clientSecret: '{{ args.token }}', scopes: [read]}"
SUM = "metricStat: {metric: {namespace: shop, metricName: %s}, period: 300, stat: Sum}, returnData: false"
SERIES = f"{{id: rate, expression: e / r}}, {{id: e, {SUM % 'errors'}}}, {{id: r, {SUM % 'requests'}}}"
TAKEN = {
    "prometheus, a vector": ("result[0] >= 0.95", PROMETHEUS % "headers: [{key: X-Scope-OrgID, value: shop}]"),
    "prometheus, a range": (
        "all(result, # < 1000)",
        PROMETHEUS % "rangeQuery: {start: 'now() - duration(\"5m\")', end: now(), step: 1m}",
    ),
    "prometheus, OAuth": ("result[0] >= {{args.limits.most}}", PROMETHEUS % f"authentication: {{{OAUTH}}}"),
    "prometheus, any certificate": ("isNaN(result[0]) || result[0] > 0", PROMETHEUS % "insecure: true"),
    "web, a key": ("result == true", WEB % "timeoutSeconds: 20, jsonPath: '{$.data.ok}'"),
    "web, several keys": ("result.ok && result.share >= 0.90", WEB % "jsonPath: '{$.data}'"),
    "web, plain text": ("result == 'I am OK'", WEB % "method: GET"),
    "web, a body": ("result == true", WEB % "method: PUT, body: some text"),
    "web, JSON": ("asFloat(result) > 1.5", WEB % "method: POST, jsonBody: {a: {b: '{{args.app-name}}'}}"),
    "web, OAuth": ("asInt(result) == 1", WEB % f"authentication: {{{OAUTH}}}"),
    "graphite": (
        "result[0] >= 90.000000",
        "graphite: {address: 'http://graphite', query: \"target=summarize(a.{{args.app-name}}.b, '5min', 'avg')\"}",
    ),
    "cloudWatch": (
        "len(result[0].Values) >= 5 and all(result[0].Values, {# <= 0.01})",
        f"cloudWatch: {{interval: 30m, metricDataQueries: [{SERIES}]}}",
    ),
    "datadog": ("default(result, 0) < 0.05", "datadog: {interval: 5m, query: 'sum:errors{app:{{args.app-name}}}'}"),
    "datadog, a formula": (
        "default(result, 0) < {{ args.limits.most }}",
        "datadog: {apiVersion: v2, interval: 5m, aggregator: sum, queries: {a: 'sum:e{*}', b: 'sum:r{*}'}, "
        "formula: a / b}",
    ),
    "datadog, groups": ("max(result) < 0.05", "datadog: {apiVersion: v2, query: 'sum:errors{*} by {path}.as_count()'}"),
    "job": (
        "",
        "job: {metadata: {labels: {a: b}}, spec: {backoffLimit: 1, template: {spec: {restartPolicy: Never, "
        "containers: [{name: smoke, image: 'smoke:{{args.app-name}}', command: [smoke, shop.default.svc]}]}}}}",
    ),
}
REFUSED = {
    "newRelic": (
        "result.share > 1",
        "newRelic: {profile: mine, query: FROM a SELECT b}",
        "provider.newRelic | NerdGraph",
    ),
    "wavefront": (
        "result > 1",
        "wavefront: {address: example.com, query: ts(a)}",
        "provider.wavefront | REST",
    ),
    "skywalking": (
        "true",
        "skywalking: {interval: 3m, address: 'http://oap', query: a}",
        "provider.skywalking | GraphQL",
    ),
    "kayenta": ("true", "kayenta: {address: 'http://kayenta', application: shop}", "provider.kayenta | comparison"),
    "a plugin": (
        "result[0] > 1",
        "plugin: {argoproj-labs/sample-prometheus: {query: up}}",
        "plugin[argoproj-labs/sample-prometheus] | prometheus",
    ),
    "influxdb, Flux": (
        "result[0] > 1",
        "influxdb: {profile: mine, query: 'from(bucket: 1)'}",
        "influxdb.profile | InfluxQL",
    ),
    "a Job that no cluster takes": (
        "",
        "job: {spec: {template: {spec: {containers: [{name: a, image: b, resources: {limits: {memory: much}}}]}}}}",
        "limits.memory | much",
    ),
}


def written(condition: str, provider: str) -> str:
    """The template with this condition and provider."""
    quoted = condition.replace('"', '\\"')
    return TEMPLATE.format(condition=f'successCondition: "{quoted}"' if condition else "", provider=provider)


@pytest.mark.parametrize("form", TAKEN)
def test_it_is_taken_as_it_stands(form: str) -> None:
    assert checked(written(*TAKEN[form])) == ((), ())


@pytest.mark.parametrize("form", REFUSED)
def test_what_is_refused_says_what_to_use_instead(form: str) -> None:
    condition, provider, expected = REFUSED[form]
    assert_exactly(checked(written(condition, provider))[0], expected)


def test_templates_may_be_made_of_others() -> None:
    text = (
        written(*TAKEN["job"])
        + "  dryRun: [{metricName: .*}]\n  measurementRetention: [{metricName: check.*, limit: 20}]\n"
    )
    more = "---\napiVersion: argoproj.io/v1alpha1\nkind: ClusterAnalysisTemplate\nmetadata: {name: all}\nspec:\n"
    assert checked(
        f"{text}{more}  args: [{{name: app-name}}]\n  templates: [{{templateName: checkout, clusterScope: false}}]"
    ) == (
        (),
        (),
    )
