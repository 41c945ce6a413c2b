"""Which format a file gets, how it is written, and what it must not contain."""

from __future__ import annotations

from pathlib import Path

import pytest
from attrs import evolve

from bluegreen import reports
from bluegreen.errors import CommandError
from tests.reports.releases import MIGRATE, content_of, measure
from tests.support.analyses import analysis, metric
from tests.support.worlds import healthy, released


@pytest.mark.parametrize(
    ("name", "format", "start"),
    [
        ("a.xml", None, "<?xml"),
        ("a.md", None, "## "),
        ("a.HTML", None, "<!DOCTYPE"),
        ("a.htm", None, "<!DOCTYPE"),
        ("a.txt", "markdown", "## "),
        ("a", "junit", "<?xml"),
    ],
)
def test_a_file_is_created_with_its_parents_and_then_replaced(
    tmp_path: Path, name: str, format: str | None, start: str
) -> None:
    path = tmp_path / "build" / "reports" / name
    content = content_of(released())
    for _ in range(2):
        reports.write(content, path, format)
    text = path.read_text(encoding="utf-8")
    assert text.startswith(start)
    assert text == reports.render(content, reports.format_of(path, format))


def test_markdown_is_appended_to_a_file_without_a_suffix(tmp_path: Path) -> None:
    path = tmp_path / "step_summary_1"
    path.write_text("| an unfinished table |")
    reports.write(content_of(released()), path)
    assert path.read_text(encoding="utf-8").startswith("| an unfinished table |\n\n## ✅ shop: released\n")


@pytest.mark.parametrize(
    ("name", "format", "remedy"),
    [("a.pdf", None, "use .xml"), ("a.xml", "pdf", "one of junit"), ("", None, "empty"), (".", "html", "directory")],
)
def test_an_unusable_name_or_format_is_refused_with_a_remedy(name: str, format: str | None, remedy: str) -> None:
    with pytest.raises(CommandError, match=remedy):
        reports.format_of(name, format)


@pytest.mark.parametrize("format", reports.FORMATS)
def test_a_report_has_nothing_from_the_environment_a_query_or_a_hook(format: str) -> None:
    play = healthy()
    container = {"name": "main", "image": "v2", "args": ["hunter2"], "env": [{"name": "KEY", "value": "hunter2"}]}
    play.apply(
        template={"spec": {"containers": [container]}},
        hooks=(evolve(MIGRATE, options={"command": ["migrate", "hunter2"]}),),
        pre_promotion_analysis=analysis(metric(query={"address": "http://ann:hunter2@localhost"})),
    )
    play.go(1)
    play.finish(next(iter(play.running)), {"exitCode": 0, "output": "hunter2"})
    play.go(3)
    measure(play, success_rate=[[0.5]])
    text = reports.render(content_of(play), format)
    assert "got 0.5" in text
    assert "hunter2" not in text
