"""The Markdown report, as a CommonMark parser with tables reads it."""

from __future__ import annotations

from xml.etree.ElementTree import Element, fromstring

from attrs import evolve
from hypothesis import example, given
from hypothesis import strategies as st
from markdown_it import MarkdownIt

from bluegreen import reports
from bluegreen.core.gates import Yes
from bluegreen.views.report_content import ReportContent
from tests.reports.releases import HOSTILE, NOISE, content_of, hostile, shop
from tests.support.worlds import Says, released


def page_of(content: ReportContent) -> Element:
    html = MarkdownIt("commonmark").enable(["table", "strikethrough"]).render(reports.render(content, "markdown"))
    return fromstring(f"<body>{html.replace('<br>', '&#10;')}</body>")


def rows_of(page: Element) -> list[list[str]]:
    return [["".join(cell.itertext()) for cell in row] for row in page.iter("tr")]


def test_the_summary_has_the_verdict_the_traffic_the_gates_and_a_folded_history() -> None:
    page = page_of(content_of(shop(good=False)))
    assert page[0].text == "❌ shop: release failed"
    assert page[1].findtext("strong").endswith("shop:v1.")
    failure = "expected result[0] >= 0.99, got 0.962 (3 failures, limit 2)"
    assert ["↳ success-rate", "❌ Failed", "1m 11s", failure] in rows_of(page)
    assert "Aborted" in [row[1] for row in rows_of(page.find("details"))]


@given(st.text("ab_*`\\|<>&[]()!#~:@$;\n ", max_size=30).map(lambda text: f"a{text}b"))
@example(HOSTILE)
def test_the_reason_of_a_gate_stays_text_in_its_cell(text: str) -> None:
    page = page_of(content_of(released(gates=(Says("custom", Yes(text)),))))
    assert ["custom", "✅ Passed", "0s", text] in rows_of(page)


def test_hostile_text_creates_no_elements() -> None:
    page = page_of(evolve(content_of(hostile()), why=HOSTILE + NOISE))
    assert not {"script", "img", "a", "em", "s", "h1"} & {element.tag for element in page.iter()}
    assert page.findtext("pre/code").startswith(HOSTILE + "red ")


def test_a_long_report_is_cut_between_rows_and_keeps_its_verdict() -> None:
    content = content_of(released(gates=tuple(Says(f"gate-{number}", Yes("é<" * 200)) for number in range(45))))
    text = reports.render(content, "markdown")
    assert 60 * 1024 < len(text.encode()) <= 64 * 1024 - 2
    page = page_of(content)  # parsing fails if the details are left open
    assert page[0].text == "✅ shop: released"
    assert "cut at 64 KiB" in page[-1].findtext("em")
