"""The exit code of each kind of error."""

from bluegreen.core.exit_code import Exit, code_of
from bluegreen.errors import Conflict, IllegalCommand, Problem, RecordDamaged, RolloutDegraded, SpecError, WaitTimedOut


def test_an_error_says_by_its_exit_code_whose_fault_it_is() -> None:
    found = [
        code_of(SpecError([Problem(("spec",), "is wrong")])),
        code_of(IllegalCommand("there is nothing to promote")),
        code_of(RolloutDegraded(None)),
        code_of(WaitTimedOut("too late")),
        code_of(Conflict("it changed")),
        code_of(RecordDamaged("it is no record")),
    ]
    assert found == [Exit.BAD_INPUT, Exit.BAD_INPUT, Exit.DEGRADED, Exit.TIMED_OUT, Exit.BACKEND, Exit.BACKEND]
