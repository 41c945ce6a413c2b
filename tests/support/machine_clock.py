"""A clock that is set forward and back under the programs of a test, as a person or a time server sets a machine's."""

from pathlib import Path

import libfaketime
from attrs import frozen

LIBRARY = Path(libfaketime.__file__).parent / "vendor/libfaketime/src/libfaketime.so.1"
PRELOAD = {
    "LD_PRELOAD": str(LIBRARY),
    "FAKETIME_DONT_FAKE_MONOTONIC": "1",
    # With glibc 2.30 or newer, libfaketime turns on a workaround that makes timed waits on the monotonic clock expire
    # at once. Python waits for the GIL that way, so a program with two busy threads would spin and starve itself.
    "FAKETIME_FORCE_MONOTONIC_FIX": "0",
}


def skewed_clock(seconds: int) -> dict[str, str]:
    """Return the environment variables that shift a program's wall clock by a fixed number of seconds."""
    return {**PRELOAD, "FAKETIME": f"{seconds:+}"}


@frozen
class MachineClock:
    """The time of day of the programs that have these `variables` in their environment. What counts up stays true."""

    file: Path

    def set(self, seconds: float) -> None:
        """So far from the true time is it from now on."""
        new = self.file.with_suffix(".new")
        new.write_text(f"{seconds:+}")
        new.rename(self.file)

    @property
    def variables(self) -> dict[str, str]:
        """What a program needs to have this time."""
        return {**PRELOAD, "FAKETIME_TIMESTAMP_FILE": str(self.file), "FAKETIME_NO_CACHE": "1"}
