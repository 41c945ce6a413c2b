"""The command reference matches the program, and the troubleshooting page covers every reason."""

import re

import pytest

from bluegreen.cli.program import COMMANDS
from bluegreen.controller.status import conditions, phase
from bluegreen.core.record import PauseReason, Reason
from tests.manual import cli_reference

STATUS_REASONS = (phase.ABORTED, phase.FROZEN, phase.TIMED_OUT, phase.PAUSED, conditions.INVALID_SPEC)
"""The reasons that the controller writes into the status of a Degraded or Paused Rollout object."""


def test_the_committed_command_reference_is_up_to_date() -> None:
    assert cli_reference.PAGE.read_text() == cli_reference.page(), "run python -m tests.manual.cli_reference"


def test_the_command_reference_names_every_option_of_every_command() -> None:
    introduction, *sections = cli_reference.page().split("\n### bluegreen ")
    by_name = {section.partition("\n")[0]: section for section in sections}
    for name, command in cli_reference.commands_named(COMMANDS):
        rows = "\n".join(re.findall(r"(?m)^\| `-[^|]*", introduction + by_name[name]))
        for option in cli_reference.options_of(command):
            assert re.search(f"`{option.opts[-1]}[` ]", rows), (name, option.opts)


@pytest.mark.parametrize("reason", sorted({*map(str, Reason), *map(str, PauseReason), *STATUS_REASONS}))
def test_the_troubleshooting_page_has_a_heading_for_each_reason(reason: str) -> None:
    text = (cli_reference.PAGE.parents[1] / "how-to" / "troubleshooting.md").read_text()
    assert f"\n### {reason}\n" in text
