"""What the demo prints, and whether it went as it should."""

from __future__ import annotations

import time

from attrs import define, field

from examples.demo.customers import Customers

GOOD = "demo:v2"
BAD = "demo:v3"


@define
class Report:
    """What happened. Times are seconds of the machine's monotonic clock.

    `failed_by_v2` is how many requests had failed when v2 had been released and v3 had not; None before that.
    `ended_on` is the image that answered at the end, or what was wrong then.
    """

    promoted_at: dict[str, float] = field(factory=dict[str, float])
    failed_by_v2: int | None = None
    aborted_at: float = 0.0
    ended_on: str = "nothing: it did not come to its end"
    began_at: float = field(factory=time.monotonic)

    @property
    def good(self) -> bool:
        """Whether v2's release failed no request, and live traffic ended on v2."""
        return self.failed_by_v2 == 0 and self.ended_on == GOOD

    def say(self, line: str, *, title: str = "") -> None:
        """Prints what happens now, and when that is."""
        if title:
            print(f"\n{title}")
        print(f"{time.monotonic() - self.began_at:4.0f} s  {line}", flush=True)

    def text(self, seen: Customers) -> str:
        """What the customers saw of each build, and the end of the story."""
        bad = seen.of(BAD)
        lines = ["\nWhat the customers saw", "build    requests  failed  first answer after its promotion"]
        for image, count in sorted(seen.counts.items()):
            promoted = self.promoted_at.get(image)
            switch = f"{(count.first - promoted) * 1000:.0f} ms" if promoted and count.first else ""
            lines.append(f"{image:<9}{count.ok + count.failed:8}{count.failed:8}  {switch}".rstrip())
        lines += [
            f"\nThe release of v2 failed {'?' if self.failed_by_v2 is None else self.failed_by_v2} requests.",
            f"v3 was live for {bad.last - bad.first:.1f} s, "
            f"the last {max(bad.last - self.aborted_at, 0) * 1000:.0f} ms of it after it was given up.",
            f"Live traffic ended on {self.ended_on}.",
            "All as it should be." if self.good else "NOT as it should be.",
        ]
        return "\n".join(lines)
