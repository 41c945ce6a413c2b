"""What a server means by `Retry-After`."""

from datetime import UTC, datetime, timedelta
from email.utils import format_datetime

import pytest

from bluegreen.io.retry_after import RETRY_AFTER_MAX_S, retry_after_s


@pytest.mark.parametrize(
    ("value", "seconds"),
    [
        ("0", 0),
        (" 120 ", 120),
        ("9" * 400, RETRY_AFTER_MAX_S),
        ("Wed, 21 Oct 2015 07:28:00 GMT", 0),
        ("Fri, 31 Dec 9999 23:59:59 GMT", RETRY_AFTER_MAX_S),
        *((said, None) for said in ("", "-1", "1.5", "²", "soon")),
    ],
)
def test_a_number_of_seconds_or_a_date_and_nothing_else(value: str, seconds: float | None) -> None:
    assert retry_after_s(value) == seconds


def test_a_date_counts_from_now() -> None:
    found = retry_after_s(format_datetime(datetime.now(UTC) + timedelta(seconds=90), usegmt=True))
    assert found is not None
    assert 80 < found <= 90
