import pytest

from tests.testing.backtest.inputs import at


@pytest.fixture
def csv(tmp_path):
    """Return a function that writes one row for each value, a minute apart. None is a gap."""

    def write(values, heading="value", step=1):
        rows = [f"{at(index * step).isoformat()},{value}" for index, value in enumerate(values) if value is not None]
        path = tmp_path / f"{len(list(tmp_path.iterdir()))}.csv"
        path.write_text("\n".join([f"timestamp,{heading}", *rows]))
        return path

    return write
