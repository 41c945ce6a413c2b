"""The migration check reports what each migration does on a real database."""

import pytest

from bluegreen.migrations import Dialect, Effect
from bluegreen.migrations.rules import RULES
from tests.migrations.servers.cases import NOT_UNDERSTOOD, RIGHT, Case, findings_of, read_cases
from tests.migrations.servers.effects_page import render, result_of
from tests.migrations.servers.labs import Labs

pytestmark = [pytest.mark.real, pytest.mark.servers, pytest.mark.xdist_group("databases")]

CASES = [case for dialect in Dialect for case in read_cases(dialect)]


@pytest.mark.parametrize("case", CASES, ids=lambda case: f"{case.dialect}: {case.sql}")
def test_the_check_agrees_with_the_database_except_where_a_difference_is_declared(labs: Labs, case: Case) -> None:
    result = result_of(case, labs)
    accepted = (RIGHT, NOT_UNDERSTOOD) if case.expected == RIGHT else (case.expected,)
    assert result.grade in accepted, (result.cells(), result.outcome.broken)


def test_every_rule_about_sql_is_compared_with_a_database() -> None:
    reported = {finding.rule for case in CASES for finding in findings_of(case.files, case.dialect)}
    notes = {name for name, rule in RULES.items() if rule.effects == (Effect.NOTE,)}
    assert set(RULES) - notes - reported == {"not-sql"}


def test_the_page_and_the_results_file_are_current(labs: Labs) -> None:
    for path, text in render(labs).items():
        assert path.read_text() == text, "run: python -m tests.migrations.servers.effects_page"
