"""Backtests against a real Prometheus with a backfilled history."""

import random
from collections import Counter
from datetime import UTC, datetime

import pytest
import pytest_asyncio

from bluegreen.errors import BackendError, SpecError
from bluegreen.testing.backtest import backtest
from tests.metrics.servers.backfill import backfilled_prometheus

pytestmark = [pytest.mark.real, pytest.mark.servers]

START = 1_772_323_200
STEP = 30
POINTS = 11_500  # more than one range query may return
END = START + (POINTS - 1) * STEP
PERIOD = {"last": f"{END - START}s", "end": datetime.fromtimestamp(END, UTC)}


def history():
    rng = random.Random(7)
    times = [START + index * STEP for index in range(POINTS) if not (3001 <= index < 3040 or 5000 <= index < 5004)]
    return {
        "latency": {time: round(rng.lognormvariate(5, 0.25), 3) for time in times},
        "errors": {time: float(sum(rng.random() < 0.015 for _ in range(60))) for time in times},
        "requests": dict.fromkeys(times, 60.0),
    }


HISTORY = history()


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def address(tmp_path_factory):
    series = {f'{name}{{service="shop",hash="abc"}}': samples.items() for name, samples in HISTORY.items()}
    async with backfilled_prometheus(tmp_path_factory.mktemp("prometheus"), series) as url:
        yield url


MANIFEST = """
apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec: {containers: [{name: app, image: "shop:1"}]}
  strategy:
    blueGreen:
      activeService: shop
      previewService: shop-preview
      prePromotionAnalysis:
        templates: [{templateName: checks}]
        args:
        - {name: service, value: shop-preview}
        - {name: hash, valueFrom: {podTemplateHashValue: Latest}}
---
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {name: checks}
spec:
  args:
  - name: service
  - name: hash
  - {name: token, valueFrom: {secretKeyRef: {name: prometheus, key: token}}}
  metrics:
  - {name: checked, count: 10, interval: 1m, initialDelay: 30s, METRIC}
---
apiVersion: bluegreen.dev/v1alpha1
kind: RolloutPolicy
metadata: {name: shop}
spec: {rolloutRef: {name: shop}, metrics: {checked: SETTINGS}}
"""
SELECTOR = '{service="{{args.service}}",hash="{{args.hash}}"}'
LIVE = {"service": "shop", "hash": "abc"}


def manifest(folder, address, query=f"query: 'latency{SELECTOR}'", rule="result[0] < 230", settings="{minSamples: 1}"):
    rule = f"successCondition: '{rule}', failureLimit: 1, " if rule else ""
    metric = f"{rule}provider: {{prometheus: {{address: '{address}', {query}}}}}"
    path = folder / "shop.yaml"
    path.write_text(MANIFEST.replace("METRIC", metric).replace("SETTINGS", settings))
    return path


def exported(folder, *names):
    rows = [",".join(map(str, (time, *(HISTORY[name][time] for name in names)))) for time in HISTORY["latency"]]
    path = folder / "export.csv"
    path.write_text("\n".join([",".join(("timestamp", *names)), *rows]))
    return {"checked": path}


def naive_counts(factor):
    """Count the verdicts of the latency policy without any code of the package."""
    verdicts = Counter()
    for start in range(START, END - 30 - 9 * 60 + 1, 60):
        time = start + 30
        measured = failures = empty = 0
        while measured < 10 and failures <= 1 and empty <= 4:
            recent = [at for at in range(time - 300, time + 1, STEP) if at in HISTORY["latency"]]
            empty = 0 if recent else empty + 1
            if recent:
                measured += 1
                failures += HISTORY["latency"][recent[-1]] * factor >= 230
            time += 60
        verdicts["failed" if failures > 1 else "inconclusive" if empty > 4 else "successful"] += 1
    return {"runs": verdicts.total(), **verdicts}


def without_sources(result):
    (analysis,) = result.to_json()["analyses"]
    return {**analysis, "metrics": [{**metric, "source": ""} for metric in analysis["metrics"]]}


def test_prometheus_and_a_csv_file_agree_with_each_other_and_with_a_naive_loop(address, tmp_path):
    path = manifest(tmp_path, address)

    from_server = without_sources(backtest(path, **PERIOD, args=LIVE, inject=["checked=*1.2"]))
    from_file = without_sources(backtest(path, data=exported(tmp_path, "latency"), inject=["checked=*1.2"]))

    assert from_server == from_file
    for entry, factor in ((from_server, 1), (from_server["injected"][0], 1.2)):
        assert {key: entry[key] for key in ("runs", "successful", "failed", "inconclusive")} == naive_counts(factor)


def test_named_queries_agree_with_a_file_for_a_sequential_test(address, tmp_path):
    queries = f"queries: {{errors: 'errors{SELECTOR}', requests: 'requests{SELECTOR}'}}"
    path = manifest(tmp_path, address, queries, "", "{sequentialTest: {acceptableRate: 0.01, unacceptableRate: 0.05}}")
    options = {"inject": ["checked=+0.04"], "step": "10m"}

    from_server = without_sources(backtest(path, **PERIOD, args=LIVE, **options))

    assert from_server == without_sources(backtest(path, data=exported(tmp_path, "errors", "requests"), **options))
    assert from_server["falseRollbackRate"] < 0.05
    assert from_server["injected"][0]["detectionRate"] > 0.9


def test_errors_can_be_injected_if_the_counter_for_errors_never_existed(address, tmp_path):
    queries = f"queries: {{errors: absent_counter, requests: 'requests{SELECTOR}'}}"
    path = manifest(tmp_path, address, queries, "", "{sequentialTest: {acceptableRate: 0.01, unacceptableRate: 0.05}}")

    (result,) = backtest(path, last="1h", end=PERIOD["end"], args=LIVE, inject=["checked=+0.1"]).analyses

    assert result.successful == result.injected[0].failed == result.runs


def test_a_query_for_the_preview_asks_for_an_argument_that_points_at_the_live_service(address, tmp_path):
    path = manifest(tmp_path, address)
    hour = {"last": "1h", "end": PERIOD["end"]}

    with pytest.raises(SpecError, match=r"needs \{\{args.hash\}\}.*--arg 'hash=\*'"):
        backtest(path, **hour)
    with pytest.raises(SpecError, match=r"returned nothing.*--arg NAME=VALUE must point the query at the live service"):
        backtest(path, **hour, args={"hash": "abc"})
    assert backtest(path, **hour, args={**LIVE, "hash": "*"}) == backtest(path, **hour, args=LIVE)


def test_both_revisions_read_the_history_that_the_revision_argument_selects(address, tmp_path):
    rule = "result.preview[0] < 1.1 * result.active[0]"
    path = manifest(tmp_path, address, """query: 'latency{hash="{{revision}}"}'""", rule)

    (result,) = backtest(path, last="1h", end=PERIOD["end"], args={"revision": "*"}, inject=["checked=*1.2"]).analyses

    assert result.successful == result.injected[0].failed == result.runs


def test_a_metric_with_a_file_is_not_queried(address, tmp_path):
    path = manifest(tmp_path, address, "query: 'not PromQL ('")

    assert backtest(path, last="1h", data=exported(tmp_path, "latency")).analyses[0].runs == 51
    with pytest.raises(BackendError, match="parse error"):
        backtest(path, last="1h")


async def test_a_secret_comes_from_the_directory_and_stays_out_of_the_result(address, tmp_path):
    path = manifest(tmp_path, address, """query: 'label_replace(latency, "token", "{{args.token}}", "", "")'""")
    (tmp_path / "prometheus").mkdir()
    (tmp_path / "prometheus" / "token").touch(0o600)
    (tmp_path / "prometheus" / "token").write_text("hunter2-hunter2")
    hour = {"last": "1h", "end": PERIOD["end"]}

    result = backtest(path, **hour, secrets_dir=tmp_path)

    assert "token=" in result.analyses[0].metrics[0].series[0].name
    assert "hunter2" not in repr((result, result.to_json(), result.analyses[0].metrics[0].series))
    with pytest.raises(SpecError, match=r"needs the secret prometheus/token.*--secrets"):
        backtest(path, **hour)


def test_a_scalar_query_has_no_history_before_and_after_its_series(address, tmp_path):
    options = {"last": "1d", "args": LIVE}
    for end in (datetime.fromtimestamp(time, UTC) for time in (START + 3600, END + 23 * 3600)):
        (vector,) = backtest(manifest(tmp_path, address), **options, end=end).analyses
        path = manifest(tmp_path, address, f"query: 'scalar(latency{SELECTOR})'", "result < 230")

        (scalar,) = backtest(path, **options, end=end).analyses

        assert (scalar.start, scalar.end, scalar.runs) == (vector.start, vector.end, vector.runs)


@pytest.mark.parametrize("query", [f"scalar(latency{SELECTOR})", 'requests{hash="{{args.hash}}"} * 0 / 0'])
def test_a_query_that_is_always_nan_has_no_history(address, tmp_path, query):
    path = manifest(
        tmp_path, address, f"query: '{query}'", "asFloat(result) < 230" if "scalar" in query else "result[0] < 1"
    )

    with pytest.raises(SpecError, match=r"returned only NaN.*must point the query at the live service"):
        backtest(path, last="1h", end=PERIOD["end"], args={"hash": "abc"})
