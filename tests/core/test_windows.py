"""When release windows are open, also across changes of the clocks, and which windows and approvals are invalid."""

from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st

from bluegreen.codec import dump_rollout, load_rollout
from bluegreen.core.gates import Release
from bluegreen.core.restrictions.windows import SEARCH_STEPS, WindowGate, closure, search_opening
from bluegreen.core.spec import ApprovalRule, OnDeadline, Window, WindowKind
from bluegreen.core.spec.windows import Calendar
from bluegreen.errors import SpecError
from tests.support.worlds import V1, rollout

ALLOW, DENY = WindowKind.ALLOW, WindowKind.DENY
HOUR = 3600


def next_opening(calendars, now):
    moment, is_open = search_opening(calendars, now, SEARCH_STEPS)
    return moment if is_open else None


def at(text):
    return datetime.fromisoformat(text).replace(tzinfo=UTC)


def berlin(kind, schedule, seconds):
    return Window(kind, schedule, seconds, time_zone="Europe/Berlin")


OFFICE = berlin(ALLOW, "0 9 * * mon-thu", 7 * HOUR)
YEAR_END = Window(DENY, start=at("2026-12-18T17:00"), end=at("2027-01-04T10:00"))
NIGHT = berlin(ALLOW, "30 2 * * *", HOUR)


@pytest.mark.parametrize(
    ("windows", "now", "opens"),
    [
        ([], "2026-06-01T00:00", "2026-06-01T00:00"),
        ([OFFICE], "2026-06-01T06:59:59.5", "2026-06-01T07:00"),
        ([OFFICE], "2026-06-01T07:00", "2026-06-01T07:00"),
        ([OFFICE], "2026-06-04T13:59:59.5", "2026-06-04T13:59:59.5"),
        ([OFFICE], "2026-06-04T14:00", "2026-06-08T07:00"),
        ([OFFICE, NIGHT], "2026-06-04T14:00", "2026-06-05T00:30"),
        ([OFFICE, YEAR_END], "2026-12-21T09:00", "2027-01-04T10:00"),
        ([NIGHT], "2026-03-29T00:00", "2026-03-29T01:00"),  # 02:30 does not exist, so it starts at 03:00
        ([NIGHT], "2026-10-25T01:10", "2026-10-25T01:10"),  # 02:10 for the second time: 40 minutes after the start
        ([NIGHT], "2026-10-25T01:30", "2026-10-26T01:30"),  # 02:30 for the second time starts nothing
        ([berlin(DENY, "30 2 * * *", HOUR)], "2026-10-25T01:10", "2026-10-25T01:30"),
        ([Window(DENY, "* * * * sat,sun", 60)], "2026-06-06T00:00", "2026-06-08T00:00"),
        ([Window(ALLOW, start=at("2040-01-01"))], "2026-06-01", "2040-01-01"),
        ([Window(ALLOW, end=at("2026-01-01"))], "2026-06-01", None),
        ([Window(DENY)], "2026-06-01", None),
        ([Window(ALLOW, "0 0 1 1 *", HOUR), Window(DENY, "0 0 1 * *", HOUR)], "2026-06-01", None),
    ],
)
def test_the_next_opening(windows, now, opens):
    assert next_opening([Calendar("", tuple(windows))], at(now)) == (opens and at(opens))


def test_one_calendar_cannot_widen_the_allowed_hours_of_another():
    calendars = [Calendar("company", (OFFICE,)), Calendar("", (Window(ALLOW),))]
    assert closure(calendars, at("2026-06-06")).reason == "outside the allowed windows of calendar company"


@pytest.mark.parametrize(
    ("window", "message"),
    [
        (OFFICE, "outside the allowed windows of the rollout's policy; the window opens Mon 2026-06-08 09:00 Europe/"),
        (Window(DENY, end=at("2026-06-06T00:00:30")), "the window opens Sat 2026-06-06 00:00:30 UTC"),
        (Window(DENY, "* * * * *", 60), "the window stays closed at least until Sat 2026-06-06 01:40 UTC"),
    ],
)
def test_the_gate_says_why_it_is_closed_and_until_when(window, message):
    now = at("2026-06-06")
    assert message in WindowGate((window,)).answer(Release(rollout(), V1, None, 1, now), now).reason


def test_the_gate_looks_less_far_ahead_if_there_are_many_schedules():
    now = at("2026-06-06")
    gate = WindowGate((Window(DENY, "* * * * *", 60),) * 100)
    assert gate.answer(Release(rollout(), V1, None, 1, now), now).reason.endswith("until Sat 2026-06-06 00:02 UTC")


@pytest.mark.property
@given(st.integers(0, 23), st.integers(1, 30), st.integers(0, 23), st.integers(1, 12), st.integers(0, 24 * 60))
def test_the_next_opening_is_the_first_open_hour(allow_at, allow_hours, deny_at, deny_hours, start):
    allow = Window(ALLOW, f"0 {allow_at} * * *", allow_hours * HOUR)
    deny = Window(DENY, f"0 {deny_at} * * 1-5", deny_hours * HOUR)

    def is_open(moment):
        since_allow = (moment.hour - allow_at) % 24
        since_deny = (moment.hour - deny_at) % 24
        is_denied = since_deny < deny_hours and (moment - timedelta(hours=since_deny)).weekday() < 5
        return since_allow < allow_hours and not is_denied

    hours = [at("2026-01-01") + timedelta(hours=start + hour) for hour in range(24 * 8)]
    assert next_opening([Calendar("", (allow, deny))], hours[0]) == next(filter(is_open, hours))


@pytest.mark.parametrize(
    ("fields", "place"),
    [
        ({"windows": (Window("block"),)}, "kind"),
        *(({"windows": (Window(DENY, time_zone=zone),)}, "timeZone") for zone in ("Berlin", "Europe", "", "../x")),
        ({"windows": (Window(DENY, time_zone="localtime"),)}, "timeZone"),
        *(({"windows": (Window(DENY, text, 1),)}, "schedule") for text in ("0 0 30 2 *", "* * * * * *", "0 25 * * *")),
        ({"windows": (Window(DENY, "0 9 * * *"),)}, "duration"),
        ({"windows": (Window(DENY, duration_seconds=5),)}, "duration"),
        ({"windows": (Window(DENY, "0 9 * * *", 5, end=at("2027-01-01")),)}, "to"),
        ({"windows": (Window(DENY, start=at("2027-01-01").replace(tzinfo=None)),)}, "from"),
        ({"windows": (Window(DENY, start=at("2027-01-01"), end=at("2027-01-01")),)}, "to"),
        ({"windows": (OFFICE,) * 101}, "windows"),
        *(({"approvals": (ApprovalRule(name),)}, "gate") for name in ("", "A/b", "promotion")),
        ({"approvals": (ApprovalRule("a"), ApprovalRule("a"))}, "gate"),
        *(({"approvals": (ApprovalRule("a", count),)}, "minApprovals") for count in (0, 21, True, "2")),
        ({"approvals": (ApprovalRule("a", deadline_seconds=0),)}, "deadlineSeconds"),
        ({"approvals": (ApprovalRule("window", deadline_seconds=5),)}, "deadlineSeconds"),
        ({"approvals": (ApprovalRule("a", on_deadline=OnDeadline.CONTINUE),)}, "onDeadline"),
        ({"approvals": tuple(ApprovalRule(f"g{number}") for number in range(21))}, "approvals"),
    ],
)
def test_an_invalid_value_is_refused_with_its_place_and_a_remedy(fields, place):
    with pytest.raises(SpecError) as caught:
        rollout(**fields)
    assert [(problem.path[-1], bool(problem.remedy)) for problem in caught.value.problems] == [(place, True)]


def test_windows_and_approvals_are_stored_with_the_rollout():
    declared = rollout(windows=(OFFICE, YEAR_END), approvals=(ApprovalRule("business", 2, 60, OnDeadline.ABORT),))
    assert load_rollout(dump_rollout(declared)) == declared


@pytest.mark.parametrize(
    ("text", "shown"),
    [("a\x1b[2J\n", "a [2J"), ("a\udcffb", "a b"), ("a  b", "a  b"), ("a" * 501, "a" * 499 + "…")],
    ids=["escape", "surrogate", "printable", "long"],
)
def test_a_description_is_cleaned_for_display(text, shown):
    assert Window(DENY, description=text).description == shown


def test_a_recurring_window_causes_no_wake_up_during_a_freeze_without_an_end():
    daily = Window(ALLOW, "0 9 * * *", 3600)
    now = at("2026-06-06T09:30")
    assert sorted(WindowGate((daily,)).next_changes(now)) == [at("2026-06-06T10:00"), at("2026-06-07T09:00")]
    assert not list(WindowGate((daily, Window(DENY))).next_changes(now))
