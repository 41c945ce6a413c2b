import json
import random
import subprocess
import sys

import pytest

from bluegreen.core.spec import Analysis, BlueGreen, Comparison, Direction, OnNoData, Rollout, SequentialTest
from bluegreen.errors import SpecError
from bluegreen.manifests import read_text
from bluegreen.testing.backtest import backtest, judging
from tests.testing.backtest.inputs import SPIKE, at, metric

PRE = "prePromotionAnalysis"
POST = "postPromotionAnalysis"


def rollout(pre, post):
    analyses = {"pre_promotion_analysis": Analysis(tuple(pre)), "post_promotion_analysis": Analysis(tuple(post))}
    return Rollout("shop", BlueGreen("shop", "shop-preview", **analyses), {"spec": {}})


def replay(declared, path, **options):
    return backtest(Analysis((declared,)), data={declared.name: path}, **options).analyses[0]


def counts(result):
    return result.runs, result.successful, result.failed, result.inconclusive


def test_runs_start_at_every_interval_at_which_the_whole_analysis_fits(csv):
    assert counts(replay(metric(), csv(SPIKE))) == (18, 15, 3, 0)
    assert counts(replay(metric(initial_delay_seconds=120), csv(SPIKE))) == (16, 13, 3, 0)
    assert counts(replay(metric(), csv(SPIKE), step="5m")) == (4, 3, 1, 0)
    assert counts(replay(metric(), csv(SPIKE), step="30s")) == (35, 29, 6, 0)


def test_a_metric_without_an_interval_runs_once_for_each_sample(csv):
    assert counts(replay(metric(count=None, interval_seconds=0), csv(SPIKE, step=5))) == (20, 19, 1, 0)


def test_last_and_end_select_a_part_of_a_file(csv):
    assert counts(replay(metric(), csv(SPIKE), last="5m")) == (4, 4, 0, 0)
    assert counts(replay(metric(), csv(SPIKE), last="4m", end="2026-03-01 01:10", timezone="+01:00")) == (3, 2, 1, 0)
    assert replay(metric(), csv(SPIKE), last="2w").runs == 18


def test_a_sample_is_no_data_after_five_minutes_or_after_its_usual_step(csv):
    once = metric(count=1, on_no_data=OnNoData.INCONCLUSIVE)

    assert counts(replay(once, csv([1, 1, 1, *[None] * 7, 1, 1]))) == (12, 10, 0, 2)
    assert counts(replay(once, csv([1, 1, 1, None, 1], step=10))) == (41, 32, 0, 9)


def test_data_that_is_coarser_than_the_interval_gets_a_warning(csv):
    analysis = Analysis((metric(),))

    (warning,) = backtest(analysis, data={"latency": csv(SPIKE, step=5)}).warnings
    assert "step (5m) is longer than the interval (1m)" in warning
    assert not backtest(analysis, data={"latency": csv(SPIKE)}).warnings


def test_a_run_that_ends_in_an_error_counts_as_failed_and_the_error_is_shown(csv):
    result = backtest(Analysis((metric("1 / result[0] > 0"),)), data={"latency": csv([1] * 5 + [0] * 5)})

    assert counts(result.analyses[0]) == (8, 3, 5, 0)
    assert result.analyses[0].errors == 5
    assert "division by zero" in result.warnings[0]


def test_excluding_the_listed_periods_leaves_no_failed_run(csv):
    path = csv(SPIKE * 2)
    periods = replay(metric(), path).failed_periods

    assert [(period.start, period.end, period.runs, period.metrics) for period in periods] == [
        (at(8), at(10), 3, ("latency",)),
        (at(28), at(30), 3, ("latency",)),
    ]
    result = replay(metric(), path, exclude=["2026-03-01T00:08Z/2026-03-01T00:10Z", (at(28), at(30))])
    assert (*counts(result), result.excluded_runs) == (28, 28, 0, 0, 10)


def test_an_excluded_period_outside_the_data_is_pointed_out(csv):
    result = backtest(Analysis((metric(),)), data={"latency": csv(SPIKE)}, exclude=["2025-03-01..2025-03-02"])

    assert "no run overlaps the excluded period 2025-03-01T00:00:00Z/2025-03-02T00:00:00Z" in result.notes[0]


def test_the_confidence_interval_rests_on_the_disjoint_runs(csv):
    result = replay(metric(), csv([50] * 30), step="1s")

    assert (result.runs, result.disjoint_runs) == (1621, 10)
    assert result.false_rollback_interval == (0, pytest.approx(0.2775, abs=1e-4))
    assert replay(metric(), csv([50] * 30, step=10)).disjoint_runs == 25
    half = replay(metric(count=1), csv([50, 150] * 5))
    assert half.false_rollback_interval == pytest.approx((0.2366, 0.7634), abs=1e-4)


def test_detection_is_measured_among_the_runs_that_passed_as_recorded(csv):
    path = csv([50, 50, 50, 50, 90, 50, 50, 150, 50, 50])

    weak, strong, harmless = replay(metric(), path, inject=["latency=*1.2", "latency = +50", "latency=/2"]).injected

    assert (*counts(weak), weak.passed_as_recorded, weak.detection_rate) == (8, 2, 6, 0, 5, 0.6)
    assert (weak.median_detection_seconds, weak.worst_detection_seconds) == (60, 120)
    assert (strong.detection_rate, strong.worst_detection_seconds) == (1, 0)
    assert (*counts(harmless), harmless.detection_rate, harmless.median_detection_seconds) == (8, 8, 0, 0, 0, None)


def test_columns_are_fields_or_series_as_the_conditions_read_them(csv):
    path = csv(["0.999,80"] * 5, "Success,p99")
    fields = metric("result.success > 0.99 && result.latency.p99 < 100", provider="load", query={})

    result = replay(fields, path, inject=["latency.p99=*2", "latency.success=*2", "latency.success=-0.02"])

    assert [injected.failed for injected in result.injected] == [3, 0, 3]
    assert result.metrics[0].series_thresholds == ((0.99,), (100,))
    assert result.metrics[0].smallest_regressions == ("latency.success=*0.9909", "latency.latency.p99=*1.25")
    assert counts(replay(metric("all(result, # < 50)"), path)) == (3, 0, 3, 0)
    assert counts(replay(metric("result[0] < 50"), path)) == (3, 0, 0, 3)
    with pytest.raises(SpecError, match=r"several fields; name one of latency\.success, latency\.latency\.p99"):
        replay(fields, path, inject=["latency=*2"])
    with pytest.raises(SpecError, match=r"needs a column named success and one named latency\.p99"):
        replay(fields, csv([1] * 5))


@pytest.mark.parametrize(
    ("heading", "row"), [("errors,requests", "1,100"), ("requests,errors", "100,1"), ("count,success", "100,0.99")]
)
def test_an_injection_changes_the_error_rate_of_a_sequential_test(csv, heading, row):
    errors = metric("", "errors", count=10, sequential_test=SequentialTest(0.01, 0.05))

    result = replay(errors, csv([row] * 12, heading), inject=["errors=*2", "errors=*6", "errors=+0.05", "errors=+9"])

    assert counts(result) == (3, 3, 0, 0)
    assert [injected.worst_detection_seconds for injected in result.injected] == [None, 120, 120, 0]
    assert result.metrics[0].thresholds == (0.01, 0.05)
    assert list(result.metrics[0].series[0].values) == pytest.approx([0.01] * 12)


def test_a_file_with_a_column_for_each_revision_is_rejected(csv):
    compared = metric("result.preview[0] <= result.active[0] * 1.2", query={"query": 'up{hash="{{revision}}"}'})
    with pytest.raises(SpecError, match="one history for both revisions"):
        replay(compared, csv(["9,2"] * 5, "Preview,active"))


def test_a_comparison_of_a_query_with_itself_is_inconclusive_as_in_a_release(csv):
    compared = metric("", count=10, comparison=Comparison(Direction.HIGHER, 0.25))

    result = backtest(Analysis((compared,)), data={"latency": csv([100, 101] * 8)}, inject=["latency=*2"])

    assert counts(result.analyses[0]) == (7, 0, 0, 7)
    assert not result.analyses[0].injected[0].detection_rate
    assert any("{{revision}}" in warning for warning in result.warnings)


def test_a_comparison_gets_the_regression_only_in_the_new_revision(csv):
    compared = metric("", count=10, query={"query": "up{{revision}}"}, comparison=Comparison(Direction.HIGHER, 0.25))

    result = backtest(Analysis((compared,)), data={"latency": csv([100, 101] * 8)}, inject=["latency=*1.3"])

    assert counts(result.analyses[0]) == (7, 7, 0, 0)
    assert result.analyses[0].injected[0].detection_rate == 1
    assert result.analyses[0].metrics[0].smallest_regressions == ("latency=*1.27",)
    assert "false rollbacks are understated" in result.notes[0]


@pytest.mark.parametrize(
    ("condition", "draw", "operators"),
    [
        ("result[0] < 150", lambda rng: rng.gauss(100, 15), "*"),
        ("result[0] >= 0.95", lambda rng: rng.uniform(0.96, 1), "*"),
        ("result[0] < 0.05", lambda rng: rng.choice([0, 0, 0, rng.random() / 25]), "+"),
        ("result[0] > -5", lambda rng: rng.gauss(0, 1), "-"),
        ("abs(result[0] - 100) < 40", lambda rng: rng.gauss(100, 5), "**"),
    ],
)
def test_the_smallest_regression_is_caught_in_95_percent_of_runs_and_a_smaller_one_is_not(
    csv, condition, draw, operators
):
    rng = random.Random(1)
    path = csv([draw(rng) for _ in range(300)])
    declared = metric(condition, count=4, failure_limit=1)

    smallest = replay(declared, path).metrics[0].smallest_regressions

    assert "".join(text[len("latency=")] for text in smallest) == operators
    for text in smallest:
        prefix, amount = text[: len("latency=*")], float(text[len("latency=*") :])
        neutral = prefix.endswith("*")
        digits, exponent = f"{amount - neutral:.1e}".split("e")
        smaller = neutral + float(digits) * (1 - 0.1 / abs(float(digits))) * 10 ** int(exponent)
        caught, missed = replay(declared, path, inject=[text, f"{prefix}{smaller}"]).injected
        assert missed.detection_rate < 0.95 <= caught.detection_rate


def test_a_metric_that_cannot_fail_has_no_smallest_regression(csv):
    assert replay(metric(failure_limit=-1, condition=""), csv(SPIKE)).metrics[0].smallest_regressions == ()
    dry = replay(metric(dry_run=True), csv(SPIKE))
    assert (dry.failed, dry.metrics[0].failed, dry.metrics[0].smallest_regressions) == (0, 3, ())


@pytest.mark.parametrize(
    ("condition", "expected"),
    [
        ("100 * result[0] <= 5 && result[0] > -1", (-1, 0.05)),
        ("len(result) == 0 || max(result) < 7", (7,)),
        ("count(result, # > 3) < 2", (3,)),
        ("1 / result[0] > 3 || result[0] * result[0] < 2", ()),
    ],
)
def test_thresholds_are_in_the_units_of_the_data(csv, condition, expected):
    assert replay(metric(condition), csv([1] * 3)).metrics[0].thresholds == expected


def test_samples_that_the_conditions_cannot_tell_apart_are_judged_once(csv, monkeypatch):
    judged = []
    real = judging.judge
    monkeypatch.setattr(judging, "judge", lambda *arguments: judged.append(1) or real(*arguments))
    rng = random.Random(1)

    replay(metric("result.a / result.b < 3"), csv([f"{rng.random()},{1 + rng.random()}" for _ in range(200)], "a,b"))

    assert 0 < len(judged) < 50


def test_a_name_selects_the_metric_in_both_analyses_unless_it_names_one(csv):
    policy = rollout([metric()], [metric(count=5), metric(name="other")])
    data = {f"{POST}/latency": csv([50] * 20), "latency": csv(SPIKE), "other": csv([1] * 30)}

    result = backtest(policy, data=data, inject=["latency=*2", f"{PRE}/latency=*2", "other=*100"])

    pre, post = json.loads(json.dumps(result.to_json(), allow_nan=False))["analyses"]
    keys = ("name", "runs", "successful", "failed", "inconclusive")
    assert [[entry[key] for key in keys] for entry in (pre, post)] == [[PRE, 18, 15, 3, 0], [POST, 16, 16, 0, 0]]
    assert [(entry["failed"], entry["detectionRate"]) for entry in pre["injected"]] == [(18, 1), (18, 1), (3, None)]
    assert [(entry["failed"], entry["detectionRate"]) for entry in post["injected"]] == [(16, 1), (0, None), (16, 1)]


def test_metrics_without_history_are_named_and_never_run(csv, tmp_path):
    marker = tmp_path / "ran"
    command = metric("", "smoke", "command", query={"argv": ["touch", str(marker)]})
    policy = rollout([command], [metric(), metric(name="errors")])

    result = backtest(policy, data={"latency": csv(SPIKE)})

    assert [analysis.name for analysis in result.analyses] == [POST]
    assert [(entry.analysis, entry.name) for entry in result.left_out] == [(PRE, "smoke"), (POST, "errors")]
    assert "--last" in result.left_out[1].reason
    with pytest.raises(SpecError, match="metric smoke has no history"):
        backtest(policy, data={"latency": csv(SPIKE)}, inject=["smoke=*2"])
    with pytest.raises(SpecError, match=r"(?s)no metric has history.*metric smoke: .*--data smoke=FILE"):
        backtest(Analysis((command,)), last="1d")
    assert not marker.exists()


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"data": {"latncy": "x.csv"}}, "no metric latncy in the policy .did you mean latency"),
        ({"inject": ["errors=*2"]}, "no metric errors in the policy .available: latency"),
        ({"inject": ["latency"]}, "expected a metric's name and a change"),
        ({"inject": ["latency=1.2"]}, r"write NAME=\*1.2"),
        ({"inject": ["latency=*nan"]}, "invalid change"),
        ({"inject": ["latency=*1e999"]}, "invalid change"),
        ({"inject": ["latency=/0"]}, "cannot divide by 0"),
        ({"inject": ["latency=+20%"]}, r"write \*1.2 for a relative change, or \+0.2"),
        ({"inject": ["latency.p99=*2"]}, "has no field p99"),
        ({"step": "0s"}, "--step: the duration must be at least"),
        ({"step": "soon"}, "--step: 'soon' is not a duration"),
        ({"last": "14"}, "--last: '14' is not a duration"),
        ({"last": "1m"}, "one run takes 2m, but the data covers 1m"),
        ({"last": "1d", "end": "2025-01-01"}, "the periods do not overlap"),
        ({"end": "yesterday"}, "--end: .*yesterday.* is not a time"),
        ({"end": "2026-10-25 02:30", "timezone": "Europe/Berlin"}, "occurs twice"),
        ({"timezone": "Mars"}, "unknown time zone"),
        ({"exclude": ["2026-03-01"]}, "is not a period .write START/END"),
        ({"exclude": ["2026-03-02/2026-03-01"]}, "before it starts"),
        ({"exclude": ["2026-03-01/2026-03-02"]}, "every run overlaps an excluded period"),
        ({"args": {"app": "shop"}}, "no analysis uses the argument app"),
    ],
)
def test_invalid_input_is_an_error_with_a_remedy(csv, options, message):
    with pytest.raises(SpecError, match=message):
        backtest(Analysis((metric(),)), **{"data": {"latency": csv(SPIKE)}} | options)


def test_too_many_runs_are_an_error(csv):
    with pytest.raises(SpecError, match="more than the limit of 2,000,000"):
        replay(metric(), csv(SPIKE, step=5), step="1ms")


TEMPLATE = """
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {name: checks}
spec:
  args:
  - {name: limit, value: "100"}
  - {name: token, valueFrom: {secretKeyRef: {name: prometheus, key: token}}}
  metrics:
  - name: latency
    successCondition: result[0] < {{args.limit}}
    provider:
      prometheus: {address: "http://prometheus.invalid", query: up, headers: [{key: X-Token, value: "{{args.token}}"}]}
"""
ROLLOUT = """
---
apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata: {name: NAME}
spec:
  selector: {matchLabels: {app: NAME}}
  template:
    metadata: {labels: {app: NAME}}
    spec: {containers: [{name: app, image: "shop:1"}]}
  strategy:
    blueGreen:
      activeService: NAME
      postPromotionAnalysis: {templates: [{templateName: checks}], args: [{name: limit, value: "120"}]}
---
apiVersion: bluegreen.dev/v1alpha1
kind: RolloutPolicy
metadata: {name: NAME}
spec: {rolloutRef: {name: NAME}, metrics: {latency: {onNoData: fail}}}
"""


@pytest.mark.parametrize("rollouts", [(), ("shop",), ("cart", "shop")])
def test_args_replace_literal_arguments_of_the_manifest(csv, tmp_path, rollouts):
    path = tmp_path / "shop.yaml"
    path.write_text(TEMPLATE + "".join(ROLLOUT.replace("NAME", name) for name in rollouts))
    options = {"data": {"latency": csv(SPIKE)}, "name": "shop" if rollouts else None}

    assert backtest(path, **options).analyses[0].failed == 1
    assert backtest(path, **options, args={"limit": "200"}).analyses[0].failed == 0
    with pytest.raises(SpecError, match="is a secret") as raised:
        backtest(path, **options, args={"token": "hunter2"})
    assert "hunter2" not in str(raised.value)


def test_one_of_several_rollouts_must_be_named(tmp_path):
    path = tmp_path / "shop.yaml"
    path.write_text(TEMPLATE + ROLLOUT.replace("NAME", "shop") + ROLLOUT.replace("NAME", "cart"))

    with pytest.raises(SpecError, match="pass one of default/shop, default/cart as --name"):
        backtest(path)
    with pytest.raises(SpecError, match="did you mean shop"):
        backtest(path, name="shops")


def test_a_loaded_rollout_rejects_a_new_value_for_an_argument_that_is_already_substituted():
    service = "---\napiVersion: v1\nkind: Service\nmetadata: {name: shop}\n"
    service += "spec: {selector: {app: shop}, ports: [{port: 80}]}"
    (loaded,) = read_text(TEMPLATE + ROLLOUT.replace("NAME", "shop") + service).rollouts

    with pytest.raises(SpecError, match="limit was substituted when the manifest was loaded"):
        backtest(loaded, args={"limit": "200"})


def test_progress_rises_to_its_total(csv):
    calls = []

    replay(metric(), csv(SPIKE), inject=["latency=*2"], on_progress=lambda *call: calls.append(call))

    done = [call[0] for call in calls]
    assert done == sorted(done)
    assert {call[1] for call in calls} == {done[-1]}
    assert "Injecting latency=*2" in [call[2] for call in calls]


@pytest.mark.search
def test_the_package_imports_neither_hypothesis_nor_click():
    program = "import sys, bluegreen.testing.backtest; sys.exit(bool({'hypothesis', 'click'} & sys.modules.keys()))"

    subprocess.run([sys.executable, "-c", program], check=True)


def test_too_many_runs_show_the_period_so_that_a_stray_time_can_be_found(csv):
    with pytest.raises(SpecError, match=r"limit of 2,000,000: metric latency has data from 2026-03-01\S+ to 2036-"):
        replay(metric(), csv([1, 1], step=10 * 366 * 24 * 60))


def test_a_column_beside_the_value_is_judged_only_if_a_condition_names_it(csv):
    path = csv(["500,1"] * 5, "p99,Value")
    assert counts(replay(metric("all(result, # < 50)"), path)) == (3, 3, 0, 0)
    assert counts(replay(metric("result.latency.p99 < 50", provider="load", query={}), path)) == (3, 0, 3, 0)
