"""Checks of a rollout's release windows. The scenarios are simulated without them, so that the date does not matter."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime

from bluegreen.core.restrictions.windows import HORIZON, SEARCH_STEPS, closure, search_opening
from bluegreen.core.spec import WindowKind
from bluegreen.core.spec.windows import Calendar
from bluegreen.testing.verification.report import FROM_MANIFEST, Answer, AnswerBuilder, Evidence

OPENS = AnswerBuilder("Does the release window open?", FROM_MANIFEST)


def check_windows(evidence: Evidence) -> Iterator[Answer]:
    """Yield a finding on whether the windows allow a promotion from now on, or from the assumed start time."""
    windows = evidence.rollout.policy.windows
    if not windows:
        return
    assumptions = evidence.assumptions
    now = datetime.now(UTC) if assumptions.guessed("begins") else assumptions.begins
    calendars = (Calendar("", windows),)
    closed = closure(calendars, now)
    opening, is_open = search_opening(calendars, now, SEARCH_STEPS)
    if closed and opening and not is_open and opening <= now + HORIZON:
        message = (
            f"The release window stays closed at least until {closed.local_time(opening)}. The search ended there, "
            f"after {SEARCH_STEPS:,} closed periods, so the window may or may not open later."
        )
        yield OPENS.warning("window-opening-unknown", message, "use fewer, longer periods, such as one for each day")
        return
    if not is_open:
        outlook = "does not open within five years" if opening else "never opens"
        message = f"The release window {outlook}, so every promotion needs an override."
        remedy = "add an allow window that is not over and that no deny window covers, or end the deny window"
        yield OPENS.fault("window-never-opens", message, remedy)
        return
    allowed = [window for window in windows if window.kind is WindowKind.ALLOW]
    ends = [window.end for window in allowed if window.end]
    if allowed and len(ends) == len(allowed):
        last = max(ends).astimezone(UTC)
        message = f"The last allow window ends at {last:%Y-%m-%d %H:%M} UTC. After that, nothing is promoted."
        yield OPENS.warning("window-closes-for-good", message, "add a recurring allow window, or use deny windows")
    elif closed and opening:
        yield OPENS.fine(f"Yes. It is closed at first, and opens {closed.local_time(opening)}.")
    else:
        yield OPENS.fine("Yes. It is open when the release begins.")
