"""Release windows and ReleaseCalendars in manifests."""

from datetime import UTC, datetime

import pytest

from bluegreen.core.spec import Window, WindowKind
from bluegreen.manifests import load, read_text
from bluegreen.manifests.calendars import calendar_of
from tests.manifests.problems import assert_exactly, refused

ROLLOUT = """
apiVersion: bluegreen.dev/v1alpha1
kind: Rollout
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec: {containers: [{name: shop, image: "shop:v1"}]}
  strategy: {blueGreen: {activeService: shop}}
  policy:
    windows: [%s]
"""
OTHER = "---\n{apiVersion: bluegreen.dev/v1alpha1, kind: %s, metadata: {name: all}, spec: %s}"


def test_a_recurring_window_has_the_fields_of_argo_cd() -> None:
    rollout = load(ROLLOUT % '{kind: allow, schedule: "0 9 * * 1-4", duration: 7h30m, timeZone: Europe/Berlin}')
    assert rollout.policy.windows == (Window(WindowKind.ALLOW, "0 9 * * 1-4", 27000, time_zone="Europe/Berlin"),)


@pytest.mark.parametrize(
    ("written", "start", "end"),
    [
        ("from: 2090-12-24, to: 2090-12-24", (12, 23, 23), (12, 24, 23)),
        ('from: "2090-07-01", to: 2090-07-02T18:00', (6, 30, 22), (7, 2, 16)),
        ("from: 2090-07-01 08:00:00, to: 2090-07-02T18:00Z", (7, 1, 6), (7, 2, 18)),
        ("from: 2090-07-01T08:00:00-05:00, to: 2090-07-02 18:00:00 +01", (7, 1, 13), (7, 2, 17)),
    ],
)
def test_times_are_in_the_zone_unless_they_have_an_offset_and_a_last_date_is_included(
    written: str, start: tuple[int, int, int], end: tuple[int, int, int]
) -> None:
    [window] = load(ROLLOUT % f"{{kind: deny, timeZone: Europe/Berlin, {written}}}").policy.windows
    assert (window.start, window.end) == (datetime(2090, *start, tzinfo=UTC), datetime(2090, *end, tzinfo=UTC))


@pytest.mark.parametrize(
    ("window", "expected"),
    [
        ("{from: 2090-01-01}", "kind | kind: allow | kind: deny"),
        ("{kind: deny, to: 2090-02-30}", "to | 2090-02-30"),
        ("{kind: deny, to: 9999-12-31}", "to | 1970 | 8999"),
        ("{kind: deny, from: 20900101}", "from | 20900101"),
        ("{kind: deny, from: 2090-01-02, to: 2090-01-01}", "to"),
        ("{kind: deny, timeZone: ../passwd}", "timeZone | IANA"),
        ("{kind: deny, timeZone: CEST}", "timeZone | Europe/Berlin"),
        ("{kind: deny, timeZone: GMT+2}", "timeZone | Europe/Berlin"),
        ("{kind: deny, timeZone: Asia/Bangalore}", "timeZone | Europe/Berlin"),
        ("{kind: deny, timeZone: Europe/Lisbn}", "timeZone | Europe/Lisbon"),
        ("{kind: deny, schedule: 0 9 * * *, duration: '2'}", "duration | 2 | 30m"),
        ("{kind: deny, schedule: 0 9 * * *, duration: 99999d}", "duration | from | schedule"),
        ("{kind: deny, schedule: 0 9 * * *, duration: 2d}", "duration | 48h"),
        ("{kind: deny, schedule: 0 25 * * *, duration: 2h}", "schedule"),
    ],
)
def test_an_invalid_window_is_reported_at_its_field(window: str, expected: str) -> None:
    with refused(f"spec.policy.windows[1].{expected}"):
        load(ROLLOUT % f"{{kind: allow}}, {window}")
    with refused(f"spec.windows[0].{expected}"):
        load(ROLLOUT % "" + OTHER % ("ReleaseCalendar", f"{{windows: [{window}]}}"))


def test_a_default_policy_with_windows_is_referred_to_a_calendar() -> None:
    with refused("spec.windows | ReleaseCalendar"):
        load(ROLLOUT % "" + OTHER % ("RolloutPolicy", "{defaultFor: cluster, windows: [{kind: deny}]}"))


def test_a_window_that_is_over_gets_a_warning_and_a_calendar_beside_a_rollout_a_note() -> None:
    windows = "{kind: deny, to: 2020-01-01}, {kind: deny, to: 2090-01-01}"
    loaded = read_text(ROLLOUT % windows + OTHER % ("ReleaseCalendar", "{windows: []}"))
    over = [warning.path for warning in loaded.warnings if warning.rule == "window-over"]
    assert over == [("spec", "policy", "windows", 0, "to")]
    assert_exactly(loaded.notes, "0:0 | ReleaseCalendar")


@pytest.mark.parametrize(
    ("operator", "values", "expected"),
    [
        ("In", ["prod"], [True, False, False]),
        ("NotIn", ["prod"], [False, True, True]),
        ("Exists", [], [True, True, False]),
        ("DoesNotExist", [], [False, False, True]),
    ],
)
def test_a_selector_matches_as_in_kubernetes(operator: str, values: list[str], expected: list[bool]) -> None:
    selector = {
        "matchLabels": {"kubernetes.io/metadata.name": "shop"},
        "matchExpressions": [{"key": "tier", "operator": operator, "values": values}],
    }
    calendar = calendar_of({"metadata": {"name": "all"}, "spec": {"windows": [], "namespaceSelector": selector}})
    assert [calendar.selects("shop", labels) for labels in ({"tier": "prod"}, {"tier": "test"}, {})] == expected
    assert not calendar.selects("other", {"tier": "prod"})
    assert (calendar.needs_labels("shop"), calendar.needs_labels("other")) == (True, False)


def test_a_deny_window_without_an_end_gets_a_warning_in_a_policy_but_not_in_a_calendar() -> None:
    windows = "{kind: deny}, {kind: deny, from: 2090-01-01}, {kind: allow}, {kind: deny, to: 2090-01-01}, "
    windows += "{kind: deny, schedule: '0 0 * * *', duration: 1h}"
    loaded = read_text(ROLLOUT % windows + OTHER % ("ReleaseCalendar", "{windows: [{kind: deny}]}"))
    endless = [warning.path for warning in loaded.warnings if warning.rule == "window-never-ends"]
    assert endless == [("spec", "policy", "windows", 0), ("spec", "policy", "windows", 1)]


@pytest.mark.parametrize(
    ("fields", "fact"),
    [
        ("schedule: '0 16 * * fri-mon', duration: 1h", "fri,sat,sun,mon"),
        ("schedule: '0 24 * * *', duration: 1h", "0-23"),
        ("schedule: '0 16 * *', duration: 1h", "0 9 * * mon-fri"),
    ],
)
def test_the_remedy_for_an_invalid_window_fits_the_mistake(fields: str, fact: str) -> None:
    with refused(f"schedule | {fact}"):
        load(ROLLOUT % f"{{kind: deny, {fields}}}")


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ("from: 2090-01-01, to: 2090-01-02", [("from", "window-unquoted-date"), ("to", "window-unquoted-date")]),
        ("to: 2090-01-02 18:00:00, timeZone: Europe/Berlin", [("to", "window-unquoted-date")]),
        ('to: "2090-01-02T00:00:00Z", timeZone: Europe/Berlin', [("to", "window-midnight-utc")]),
        ("to: 2090-01-02T00:00:00.000Z, timeZone: Europe/London", [("to", "window-midnight-utc")]),
        ('from: !!str 2090-01-01, to: "2090-01-02", timeZone: Europe/London', []),
        ("to: 2090-01-02T01:00, timeZone: Europe/Berlin", []),
        ("to: 2090-01-02T00:00:00+00:00", []),  # as `freeze --until` writes it
    ],
)
def test_a_date_that_yaml_tools_rewrite_gets_a_warning(fields: str, expected: list[tuple[str, str]]) -> None:
    window = f"{{kind: deny, {fields}}}"
    for manifest in (ROLLOUT % window, ROLLOUT % "" + OTHER % ("ReleaseCalendar", f"{{windows: [{window}]}}")):
        warnings = [(warning.path[-1], warning.rule) for warning in read_text(manifest).warnings]
        assert [warning for warning in warnings if warning[1].startswith("window-")] == expected


@pytest.mark.parametrize(
    ("written", "shown"),
    [
        (">\n        year\n        end\n", "year end"),
        ("\xa0year\xa0end\xa0", "year end"),
        ("holi\xadday 👩\u200d💻", "holiday 👩💻"),
    ],
)
def test_no_description_makes_a_window_invalid(written: str, shown: str) -> None:
    [window] = load(ROLLOUT.replace(" [%s]", f"\n    - kind: deny\n      description: {written}")).policy.windows
    assert window.description == shown
