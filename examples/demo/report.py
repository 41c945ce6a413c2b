"""Prints the demo's progress and result."""

from __future__ import annotations

import time

from attrs import define, field

from examples.demo.customers import Customers

GOOD = "demo:v2"
BAD = "demo:v3"


@define
class Report:
    """The events of the demo. Times are in seconds on the monotonic clock.

    `failed_by_v2` is the number of requests that had failed after the release of v2 and before that of v3. It is None
    until then. `ended_on` is the image that served requests at the end, or a description of the problem.
    """

    promoted_at: dict[str, float] = field(factory=dict[str, float])
    failed_by_v2: int | None = None
    aborted_at: float = 0.0
    ended_on: str = "an unknown image, because the demo did not finish"
    began_at: float = field(factory=time.monotonic)

    @property
    def good(self) -> bool:
        """True if no request failed during the release of v2, and live traffic ended on v2."""
        return self.failed_by_v2 == 0 and self.ended_on == GOOD

    def log(self, line: str, *, title: str = "") -> None:
        """Print a progress line with the elapsed time."""
        if title:
            print(f"\n{title}")
        print(f"{time.monotonic() - self.began_at:4.0f} s  {line}", flush=True)

    def text(self, traffic: Customers) -> str:
        """Return the final report: the request counts for each build, and the result."""
        bad = traffic.of(BAD)
        lines = ["\nCustomer requests", "build    requests  failed  first response after promotion"]
        for image, count in sorted(traffic.counts.items()):
            promoted = self.promoted_at.get(image)
            switch = f"{(count.first - promoted) * 1000:.0f} ms" if promoted and count.first else ""
            lines.append(f"{image:<9}{count.ok + count.failed:8}{count.failed:8}  {switch}".rstrip())
        lines += [
            f"\nFailed requests during the release of v2: {'?' if self.failed_by_v2 is None else self.failed_by_v2}",
            f"v3 was live for {bad.last - bad.first:.1f} s, "
            f"including {max(bad.last - self.aborted_at, 0) * 1000:.0f} ms after the abort.",
            f"Live traffic ended on {self.ended_on}.",
            "The demo succeeded." if self.good else "The demo FAILED.",
        ]
        return "\n".join(lines)
