"""The table in docs/reference/lint.md matches the lint rules."""

import re
from pathlib import Path

from bluegreen.lint.table import RULES

ROOT = Path(__file__).parents[2]


def test_the_page_has_every_rule_with_a_cause_that_fits_on_one_line():
    page = (ROOT / "docs" / "reference" / "lint.md").read_text()
    rows = re.findall(r"^\| `([a-z-]+)` \|(.*)\|$", page, re.MULTILINE)
    assert [name for name, _ in rows] == [rule.name for rule in RULES]
    assert [name for name, cause in rows if not re.fullmatch(r" [^|]{10,90}\. ", cause)] == []


def test_every_name_is_used_and_every_name_that_is_used_is_in_the_table():
    sources = [one.read_text() for one in (ROOT / "bluegreen").rglob("*.py")]
    used = {name for text in sources for name in re.findall(r'\brule="([a-z-]+)"', text)}
    assert used == {one.name for one in RULES if one.check is None}
    assert len({one.name for one in RULES}) == len(RULES)
