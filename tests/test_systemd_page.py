"""The unit on the manual's page on servers is the example unit, which tests/cli/test_program.py verifies."""

from tests.cli.support import ROOT


def test_the_page_shows_the_example_unit() -> None:
    unit = (ROOT / "examples" / "systemd" / "bluegreen@.service").read_text()
    page = (ROOT / "docs" / "how-to" / "run-on-a-server.md").read_text()
    assert f'```ini title="bluegreen@.service"\n{unit}```\n' in page
