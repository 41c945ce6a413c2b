"""Real releases on the memory backend, and the content of their reports."""

from __future__ import annotations

from typing import Any

from bluegreen.core.spec import Hook, HookPoint
from bluegreen.reports.latest import latest_attempt
from bluegreen.views.report_content import ReportContent
from bluegreen.views.rollout import view_of
from tests.support.analyses import analysis, metric
from tests.support.worlds import Play, healthy

HOSTILE = (
    '</title></td></pre></details><script>document.title="owned"</script><img src=x onerror=alert(1)> '
    "a|b \\| **bold** _em_ `code` [link](http://localhost/) ![x](x) &amp; ]]> ~~gone~~\n\n# heading\n```\n| row |"
)
NOISE = "\x1b[31mred\x1b[0m \x00\x08\ud800\uffff\u202e"
MIGRATE = Hook("migrate", HookPoint.BEFORE_PREVIEW, "command", {"command": ["migrate"]})


def content_of(play: Play) -> ReportContent:
    """Return what `bluegreen report` would report now."""
    return latest_attempt(play.rollout, play.record, view_of(play.rollout, play.record, play.look(), play.now, None))


def measure(play: Play, **values: list[Any]) -> None:
    """Finish each measurement with the next value of its metric, until none is left. An exception is an error."""
    queues = {name.replace("_", "-"): list(queue) for name, queue in values.items()}
    while due := [key for key in play.running if queues.get(key.metric)]:
        for key in sorted(due, key=str):
            value = queues[key.metric].pop(0)
            if isinstance(value, Exception):
                play.finish(key, error=str(value))
            else:
                play.finish(key, value)
        play.go(10)


def shop(*, good: bool) -> Play:
    """Release shop:v2 with a migration and two analyses. A bad build fails the first analysis."""
    play = healthy(image="shop:v1", layers=("ingress", "mesh"), preview_service="shop-preview")
    rate = metric(count=8, failure_limit=2)
    latency = metric("latency", count=8, success_condition="result.p95 < 300", failure_limit=2)
    errors = metric("error-rate", count=5, success_condition="", failure_condition="result[0] > 0.02")
    play.apply(
        "shop:v2",
        hooks=(MIGRATE,),
        pre_promotion_analysis=analysis(rate, latency),
        post_promotion_analysis=analysis(errors),
    )
    play.go(4)
    play.finish(next(iter(play.running)), {"exitCode": 0})
    play.go(3)
    rates = [0.998, 0.996, 0.999, 0.995, 0.997, 0.998, 0.996, 0.999]
    if not good:
        rates[3:] = [0.992, 0.981, 0.991, 0.972, 0.962]
    measure(
        play,
        success_rate=[[rate] for rate in rates],
        latency=[{"p95": p95} for p95 in (182, 204, 191, 236, 228, 251, 219, 240)],
        error_rate=[[0.004], [0.006], [0.003], [0.008], [0.005]],
    )
    return play


def hostile() -> Play:
    """Fail a release with markup and control characters in its image, a condition, a value and an error."""
    play = healthy()
    condition = 'result.rate >= 0.99 && result.note != "</code><script>alert(1)</script>"'
    play.apply(HOSTILE, pre_promotion_analysis=analysis(metric(success_condition=condition, error_backoff_seconds=1)))
    play.go(3)
    measure(play, success_rate=[{"rate": 1, "note": HOSTILE}, OSError(HOSTILE + NOISE), {"rate": 0.5, "note": ""}])
    return play
