"""What is odd about an analysis, and only warned of."""

import pytest

from bluegreen.manifests import ManifestProblem, read_text
from tests.manifests.plugged import plug
from tests.manifests.problems import assert_exactly, matches, mentions, refused
from tests.manifests.test_manifests_analysis import ROLLOUT

UP = "        metrics:\n        - {{name: up, {0}provider: {{web: {{url: 'http://shop-preview/'}}}}}}\n"


@pytest.fixture(autouse=True)
def plugged(monkeypatch: pytest.MonkeyPatch) -> None:
    """No test here asks a real provider."""
    plug(monkeypatch)


def warnings_of(block: str, more: str = "") -> tuple[ManifestProblem, ...]:
    """The warnings about a rollout with this block, but for that its Services are not there."""
    text = ROLLOUT + block.strip("\n") + "\n" + more
    return tuple(one for one in read_text(text).warnings if one.rule != "not-in-files")


def asking(url: str, *, after: bool = False, condition: str = "successCondition: result") -> str:
    """A block, before or after promotion, that asks this."""
    block = f"        metrics: [{{name: up, {condition}, provider: {{web: {{url: '{url}'}}}}}}]\n"
    return (
        f"        metrics: [{{name: x, {condition}, provider: {{web: {{}}}}}}]\n      postPromotionAnalysis:\n{block}"
        if after
        else block
    )


def test_a_count_that_hardly_fails_is_warned_of() -> None:
    (warning,) = warnings_of(UP.format("successCondition: result, count: 2, interval: 1s, failureLimit: 2, "))
    assert warning.path[-1] == "failureLimit"
    assert warning.rule == "hardly-fails"
    assert not warnings_of(UP.format("successCondition: result, count: 2, interval: 1s, failureLimit: 1, "))
    assert not warnings_of(UP.format("successCondition: result, count: 1, failureLimit: 1, ")), "one failure fails it"


@pytest.mark.parametrize("condition", ["true", "'result' == \"result\"", "1 < 2", "labels.result == 1"])
def test_a_condition_that_does_not_look_is_warned_of(condition: str) -> None:
    (warning,) = warnings_of(UP.format(f"failureCondition: {condition!r}, ".replace("\\'", "''")))
    assert warning.path[-1] == "failureCondition"
    assert warning.rule == "nothing-judged"


def test_what_is_not_judged_is_warned_of() -> None:
    (warning,) = warnings_of(UP.format(""))
    assert (warning.rule, warning.path[-1]) == ("nothing-judged", "name")


def test_what_the_provider_or_a_comparison_judges_is_not() -> None:
    policy = "---\napiVersion: bluegreen.dev/v1alpha1\nkind: RolloutPolicy\nmetadata: {name: shop}\n"
    comparison = f"{policy}spec: {{rolloutRef: {{name: shop}}, metrics: {{up: {{comparison: {{}}}}}}}}\n"
    assert "nothing-judged" not in {warning.rule for warning in warnings_of(UP.format(""), comparison)}
    assert not warnings_of("        metrics: [{name: up, provider: {command: {argv: [./smoke]}}}]")


@pytest.mark.parametrize(
    ("url", "odd"),
    [
        ("http://shop/", True),
        ("http://shop.default.svc:8080/", True),
        ("http://shop.default/", True),
        ("http://user:word@shop:8080/health", True),
        ('up{destination_service="shop.default.svc.cluster.local"}', True),
        ('service="shop"', False),
        ("http://shop-preview.shop.svc/health", False),
        ("http://shop-preview/shop", False),
        ("http://shop.example.com/", False),
        ("http://metrics.shop/", False),
        ("http://shop.staging.svc/", False),
        ("http://shop-preview/", False),
        ("shop_requests_total", False),
        ("http://workshop/", False),
        ("http://myshop-2/", False),
    ],
)
def test_a_query_before_promotion_that_names_the_active_service_is_warned_of(url: str, odd: bool) -> None:
    found = warnings_of(asking(url))
    assert bool(found) == odd
    for one in found:
        assert one.rule == "other-service"
        assert matches(one, "url | prePromotionAnalysis | shop | shop-preview")


def test_a_query_after_promotion_that_names_the_preview_service_is_warned_of() -> None:
    (warning,) = warnings_of(asking("http://shop-preview/", after=True))
    assert warning.rule == "other-service"
    assert matches(warning, "url | postPromotionAnalysis | shop-preview | shop")
    assert not warnings_of(asking("http://shop/", after=True))


def test_a_label_with_the_name_of_the_service_is_not_warned_of() -> None:
    query = """http://prometheus/?query=up{app="{{args.app}}"}"""
    assert not warnings_of(f"        args: [{{name: app, value: shop}}]\n{asking(query)}")


def test_an_argument_that_brings_the_name_in_is_what_is_shown() -> None:
    template = """---
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {name: up}
spec:
  args: [{name: service}]
  metrics: [{name: up, successCondition: result, provider: {web: {url: "http://{{args.service}}/"}}}]
"""
    block = "        templates: [{templateName: up}]\n        args:\n        - {name: service, value: shop}"
    (warning,) = warnings_of(block, template)
    assert warning.path == ("spec", "strategy", "blueGreen", "prePromotionAnalysis", "args", 0, "value")
    given = template.replace("{name: service}", "{name: service, value: shop}")
    (other,) = warnings_of("        templates: [{templateName: up}]", given)
    assert other.path[-1] == "url"


TWO = """
        metrics:
        - {name: fast, successCondition: result, provider: {web: {}}}
        - {name: right, successCondition: result, provider: {web: {}}}
"""


@pytest.mark.parametrize(("pattern", "odd"), [(".*", True), ("fast", False), ("fast|right", True)])
def test_an_analysis_of_dry_runs_alone_is_warned_of(pattern: str, odd: bool) -> None:
    found = warnings_of(f"{TWO}        dryRun: [{{metricName: {pattern}}}]")
    assert [one.rule for one in found] == (["all-dry-run"] if odd else [])
    assert all(one.path[-1] == "dryRun" for one in found)


def test_a_template_may_make_a_dry_run_of_everything_too() -> None:
    template = f"""---
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {{name: two}}
spec:
  dryRun: [{{metricName: .*}}]{TWO.replace("        ", "  ")}
"""
    (warning,) = warnings_of("        templates: [{templateName: two}]", template)
    assert warning.path[-1] == "prePromotionAnalysis"
    assert warning.rule == "all-dry-run"


def test_a_function_is_warned_of_where_a_manifest_asks_for_one() -> None:
    (warning,) = warnings_of("        metrics: [{name: up, successCondition: result, provider: {function: {name: f}}}]")
    assert warning.path[-1] == "function"
    assert warning.rule == "needs-program"


def test_a_metric_of_both_colours_may_name_either() -> None:
    assert not warnings_of(asking("http://shop/{{revision}}"))


def test_without_a_preview_service_the_remedy_is_another() -> None:
    text = ROLLOUT.replace("      previewService: shop-preview\n", "") + asking("http://shop/")
    warnings = [one for one in read_text(text).warnings if one.rule == "other-service"]
    assert_exactly(warnings, "url | podTemplateHashValue: Latest")


def test_a_template_that_nobody_uses_is_noted() -> None:
    template = (
        "---\napiVersion: argoproj.io/v1alpha1\nkind: {0}\nmetadata: {{name: {1}}}\nspec: {{metrics: [{{name: x}}]}}\n"
    )
    text = ROLLOUT + UP.format("successCondition: result, ")
    text += template.format("AnalysisTemplate", "lost") + template.format("ClusterAnalysisTemplate", "found")
    lost, found = read_text(text).notes
    assert mentions(lost.message, "AnalysisTemplate lost")
    assert mentions(found.message, "ClusterAnalysisTemplate found")


def test_an_argument_that_no_template_declares_is_left_out() -> None:
    template = """---
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {name: up}
spec:
  args: [{name: service}]
  metrics: [{name: up, successCondition: result, provider: {web: {url: "http://{{args.service}}/"}}}]
"""
    block = "        templates: [{templateName: up}]\n        args:\n        - {name: service, value: there}\n"
    (warning,) = warnings_of(f"{block}        - {{name: region, value: north}}", template)
    assert warning.path[-2:] == (1, "name")
    assert warning.rule == "unused-argument"
    assert mentions(warning.remedy, "service")
    with refused("args[1].name | service"):
        warnings_of(f"{block}        - {{name: servce, value: north}}", template)


def test_a_condition_that_a_yaml_comment_cuts_off_asks_for_quotes() -> None:
    block = "        metrics:\n        - name: up\n          provider: {web: {}}\n"
    with refused("successCondition | quote"):
        warnings_of(f"{block}          successCondition: all(result, # < 1)")
