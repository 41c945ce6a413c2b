"""Large real manifests load in linear time, and small manifests that expand to huge ones are rejected."""

import gc
import json
import re
import sys
from collections.abc import Callable
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner

from bluegreen.backends.kubernetes.preflight import check_around
from bluegreen.cli.program import program
from bluegreen.manifests import ManifestError, load, read, read_text
from bluegreen.manifests.syntax import nodes
from tests.fuzz.bounds import calls_in
from tests.manifests.problems import mentions, refused
from tests.manifests.test_manifests_errors import ASKING, MINIMAL, said_of

RENDERED = (Path(__file__).parent / "rendered_chart.yaml").read_text()
SERVICE = "---\napiVersion: v1\nkind: Service\nmetadata: {name: other}\n"
LONG = "x" * 100_000


def rendered(count: int) -> str:
    """Return the output of `helm template` for this many applications."""
    return "".join(RENDERED.replace("shop", f"shop-{number}") for number in range(count))


LAYOUTS: dict[str, Callable[[int], str]] = {
    "one name": lambda number: RENDERED.replace("\nmetadata:\n", f"\nmetadata:\n  namespace: team-{number}\n"),
    "missing objects": lambda number: re.sub(
        "((?:Service|AnalysisTemplate)\nmetadata:\n  name: )", r"\1other-", RENDERED.replace("shop", f"shop-{number}")
    ),
}


def repeated(times: int) -> str:
    """Return a field that repeats a long string through aliases."""
    return f"status: [&long {LONG}{', *long' * times}]\n"


@pytest.mark.nightly
def test_two_thousand_rollouts_in_one_file_pass_lint_with_every_warning() -> None:
    text = rendered(2000)
    assert len(text) > 6 * 2**20
    result = CliRunner().invoke(program, ["lint", "-f", "-"], input=text)
    assert result.exit_code == 0, result.output[-1000:]
    assert result.stdout.endswith("shop-19 and 1980 more: no errors, 10000 warnings\n")
    assert (result.stderr.count("warning: "), result.stderr.count("<stdin>:")) == (4, 10000)


def lines_run(work: Callable[[], object]) -> int:
    """Return the number of Python lines that `work` runs, which does not depend on the machine's load."""
    count = 0

    def trace(*_: object) -> Callable[..., object]:
        nonlocal count
        count += 1
        return trace

    before = sys.gettrace()
    gc.disable()  # a collection would run the finalizers of other tests' garbage
    sys.settrace(trace)
    try:
        work()
    finally:
        sys.settrace(before)
        gc.enable()
    return count


@pytest.mark.search
@pytest.mark.parametrize("layout", LAYOUTS)
def test_each_further_rollout_takes_the_same_work(layout: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("bluegreen.manifests.syntax.problems._SEARCHES_MAX", 1)

    def work(count: int) -> int:
        (tmp_path / "all.yaml").write_text("".join(map(LAYOUTS[layout], range(10, 10 + count))))
        return lines_run(lambda: read(tmp_path, check_around=check_around, elsewhere=("Service", "AnalysisTemplate")))

    re.purge()  # a full cache would evict patterns between the runs
    work(8)  # fills caches
    few, more, most = map(work, (2, 5, 8))
    # One line for each pair of rollouts would add 18.
    assert (most - more) - (more - few) < 18


def test_each_item_of_a_list_has_its_own_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(nodes, "NODES_MAX", 60)
    objects = list(yaml.safe_load_all(MINIMAL))
    assert load(json.dumps({"apiVersion": "v1", "items": objects, "kind": "List"})) == load(MINIMAL)
    with refused("| 60"):
        load(json.dumps({"other": dict(enumerate(objects))}))


@pytest.mark.parametrize(
    "field",
    [
        repeated(10_000),
        f"status: [&a [&long {LONG}, *long, *long], &b [*a, *a, *a], &c [*b, *b, *b], [*c, *c, *c]]\n",
        f"status: [{{? &long {LONG} : 1}}{', {*long : 1}' * 100}]\n",
        f"status: [&map {{a: {LONG}}}{', {<<: *map}' * 100}]\n",
    ],
    ids=["a string", "nested lists", "a key", "a merged mapping"],
)
def test_aliases_of_long_strings_are_rejected(field: str) -> None:
    with refused("| 4194304"):
        read_text(MINIMAL + field)


def test_aliases_of_a_long_string_are_accepted_below_the_limit() -> None:
    assert read_text(MINIMAL + repeated(30)).objects[-1]["status"] == [LONG] * 31


def test_merges_that_add_nothing_count_too() -> None:
    merges = f"status: [&list [{'{}, ' * 90}], &map {{{'<<: *list, ' * 100}}}{', *map' * 100}]\n"
    with refused("| 100000"):
        read_text(MINIMAL + merges)


@pytest.mark.parametrize(
    ("field", "count", "limit"),
    [
        (f"status: [&a [&s {'x' * 10_000}{', *s' * 19}]{', *a' * 19}]\n", 20, "67108864"),
        (f"status: [&a [{'x, ' * 40}], &b [{'*a, ' * 40}]{', *b' * 50}]\n", 50, "4000000"),
    ],
    ids=["characters", "values"],
)
def test_objects_that_are_too_large_together_are_rejected_before_any_is_expanded(
    field: str, count: int, limit: str
) -> None:
    text = MINIMAL + (SERVICE + field) * count
    with refused(f"| {limit}"):
        read_text(text)
    assert calls_in(lambda: said_of(text)) < 1_000_000


def test_placeholders_cannot_repeat_a_long_argument_without_limit() -> None:
    metric = f"{{name: up, provider: {{function: {{text: '{'{{args.a}}{{ args.a }}' * 25}'}}}}}}"
    text = ASKING.replace("ASKED", f"args: [{{name: a, value: {LONG}}}], metrics: [{metric}]")
    with refused("metrics[0] | 4194304"):
        read_text(text)


def test_the_analyses_of_all_rollouts_share_a_limit_for_arguments(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("bluegreen.manifests.analysis.resolution.TOTAL_CHARACTERS_MAX", 40)
    assert read_text(rendered(1)).rollouts
    with pytest.raises(ManifestError) as caught:
        read_text(rendered(2))
    assert all(mentions(problem.message, "40") for problem in caught.value.problems)


def test_a_large_utf16_manifest_in_a_directory_is_read(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("bluegreen.manifests.syntax.files._LARGE_BYTES", 100)
    (tmp_path / "shop.yaml").write_text(MINIMAL, encoding="utf-16")
    assert [rollout.name for rollout in read(tmp_path).rollouts] == ["shop"]
