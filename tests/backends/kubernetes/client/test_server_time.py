"""Reading the API server's clock from the Date header."""

import pytest

from bluegreen.backends.kubernetes.client.responses import parse_date


def test_a_date_header_gives_seconds_since_1970() -> None:
    assert parse_date("Thu, 01 Jan 2026 12:00:00 GMT") == 1_767_268_800


@pytest.mark.parametrize("header", ["", "yesterday", "Thu, 01 Jan 99999 12:00:00 GMT"])
def test_an_invalid_date_header_gives_no_time(header: str) -> None:
    assert parse_date(header) is None
