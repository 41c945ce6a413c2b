"""The situations in which `record_situations.py` stops a release. Tests read the recording, and not this module."""

from attrs import Factory, frozen

from tests.compat.stores import PLACES

NOTES = [
    "called_off",
    "deadline_time",
    "due_hooks",
    "failed",
    "findings",
    "freed",
    "hold",
    "images",
    "incarnation",
    "interrupted",
    "is_return",
    "move",
    "needs",
    "preview_hooks",
    "queued",
    "restrictions",
    "skips_on_abort",
    "stable_order",
    "timer_starts",
    "unfit",
    "unserved",
]
"""The fields of `Record` that some state in every place must have. Schema 1 kept such facts in `Record.layers`."""
PHASES = ["Degraded", "Healthy", "Paused", "Progressing", "Promoting"]
APPROVALS = {
    "machine": ["operator", "rerun"],
    "configmap": ["operator", "rerun"],
    "status": ["operator", "rerun", "verified", "withdrawn"],
}
"""The kinds of entry in `Record.approvals`, by place. Only the controller can verify who approves."""


@frozen
class Situation:
    """A release that is stopped after the steps `before`, and continues with the steps `after`.

    The steps are those of `simulation.py`, and begin once `shop:v1` is Healthy. Each item of `after` ends with `run`,
    whose result is recorded. `strategy` and `policy` are fields of `spec.strategy.blueGreen` and of the RolloutPolicy.
    """

    meaning: str
    before: str
    after: list
    strategy: dict = Factory(dict)
    policy: dict = Factory(dict)
    places: tuple = PLACES


def webhook(name, **fields):
    return {"name": name, "webhook": {"url": "https://hooks.example/shop"}, **fields}


def hooks(**names):
    """Return a policy with a webhook for each of the space-separated names at each hook point."""
    return {"hooks": {point: [webhook(name) for name in names[point].split()] for point in names}}


MANUAL = {"autoPromotionEnabled": False}
ANALYSIS = {"templates": [{"templateName": "errors"}]}
PRE_ANALYSIS = {"prePromotionAnalysis": ANALYSIS}
POST_ANALYSIS = {"postPromotionAnalysis": ANALYSIS}
CONTRACT = hooks(afterRetirement="contract vacuum")
MIGRATION = hooks(beforePreview="migrate", onAbort="revert")
ALWAYS = {"hooks": {"afterPromotion": [webhook("purge", always=True)]}}
TWO_APPROVERS = {"approvals": [{"gate": "business", "minApprovals": 2, "deadlineSeconds": 60, "onDeadline": "abort"}]}

SITUATIONS = {
    "deadline-half-used": Situation(
        "The new revision never starts. Engines have observed 40 of the 60 seconds of its progress deadline.",
        "image shop:broken, run 40",
        ["sleep 600, run 10", "run 20"],
    ),
    "hook-running": Situation(
        "The first beforePreview hook has passed, and the second is running. Neither may run again.",
        "image shop:v2, run 15",
        ["run 40"],
        policy=hooks(beforePreview="backup migrate", afterPromotion="announce"),
    ),
    "aborted-before-creation": Situation(
        "A revision was aborted before it was created, and another is declared. The onAbort hook gets the old image.",
        "image shop:v2, run 5, command abort, image shop:v3",
        ["run 60"],
        policy=MIGRATION,
    ),
    "promoted-early": Situation(
        "An operator promoted the revision while it was starting. That ends one pause, and not the next release's.",
        "image shop:slow, run 5, command promote, run 5",
        ["run 30", "image shop:v3, run 30"],
        MANUAL,
    ),
    "paused-without-traffic": Situation(
        "The revision waits for promotion and has never served. After an abort, it is scaled down without draining.",
        "image shop:v2, run 5",
        ["run 30", "command abort, run 20"],
        {**MANUAL, "abortScaleDownDelaySeconds": 1},
        {"drain": {"minSeconds": 300}},
    ),
    "paused-on-timer": Situation(
        "The revision is promoted automatically after 60 seconds, of which 20 have passed.",
        "image shop:v2, run 20",
        ["run 30", "run 30"],
        {"autoPromotionSeconds": 60},
    ),
    "analysis-running": Situation(
        "The pre-promotion analysis has two of its four measurements. A manual promotion follows it.",
        "image shop:v2, run 15",
        ["run 40", "command promote, run 20"],
        {**MANUAL, **PRE_ANALYSIS},
    ),
    "analysis-accepted": Situation(
        "An operator approved an inconclusive analysis. It does not run again, and the manual promotion still holds.",
        "metric 3, image shop:v2, run 15, approve prePromotionAnalysis",
        ["run 40", "command promote, run 20"],
        {**MANUAL, **PRE_ANALYSIS},
    ),
    "rerun-requested": Situation(
        "An operator requested a rerun of an inconclusive analysis. It runs once more, and the request passes no gate.",
        "metric 3, image shop:v2, run 15, command promote",
        ["run 40", "metric 0, command promote, run 50"],
        PRE_ANALYSIS,
    ),
    "one-of-two-approvers": Situation(
        "One of two verified approvals is there. It is counted once, and the gate holds until the second arrives.",
        "image shop:v2, run 5, approver first business, run 5",
        ["run 10", "approver second business, run 20"],
        policy=TWO_APPROVERS,
        places=("status",),
    ),
    "approval-withdrawn": Situation(
        "Two approvals met the gate's deadline, and one was then withdrawn. The gate holds, but does not time out.",
        "image shop:v2, run 5, approver first business, approver second business, run 5, withdraw second, run 5",
        ["command promote, run 90", "approver third business, run 20"],
        MANUAL,
        TWO_APPROVERS,
        places=("status",),
    ),
    "waiting-for-dependency": Situation(
        "The promotion waits for a later version of another rollout.",
        "dependency 1.0, image shop:v2, run 5",
        ["run 20", "dependency 2.0, run 20"],
        policy={"after": [{"name": "payments", "version": "2.0"}]},
    ),
    "promoted-fully": Situation(
        "An operator ran promote --full while the revision was starting. The analysis and the pause are skipped.",
        "image shop:slow, run 5, command promote_full, run 5",
        ["run 30"],
        {**MANUAL, **PRE_ANALYSIS},
    ),
    "switch-pending": Situation(
        "The traffic switch was saved, but the router has not accepted it.",
        "image shop:v2, run 5, refuse_switches, command promote, run 2",
        ["run 30"],
        MANUAL,
    ),
    "fast-track-pending": Situation(
        "A return to the previous revision is on the fast track, but the router has not accepted it. No gate applies.",
        "image shop:v2, run 5, command promote, run 5, refuse_switches, image shop:v1, run 2",
        ["run 30"],
        {**MANUAL, "scaleDownDelaySeconds": 600},
    ),
    "post-analysis-running": Situation(
        "The new revision is live, and its analysis has two of four measurements. A failure rolls it back.",
        "image shop:v2, run 15",
        ["metric 9, run 30"],
        POST_ANALYSIS,
    ),
    "post-analysis-suspended": Situation(
        "The rollout was scaled to zero during the post-promotion analysis, which starts again with the replicas.",
        "image shop:v2, run 15, replicas 0, run 5",
        ["run 20", "replicas 4, run 60"],
        POST_ANALYSIS,
    ),
    "previous-retained": Situation(
        "The previous revision is kept for 90 seconds. The backend's clock lets a new engine end that delay on time.",
        "image shop:v2, run 20",
        ["run 10", "sleep 600, run 5"],
        {"scaleDownDelaySeconds": 90},
    ),
    "capacity-freed": Situation(
        "The previous revision has shrunk to free capacity. It shrinks again only after the stable one was retried.",
        "image shop:v2, run 5, capacity 6, replicas 6, run 25",
        ["run 10", "run 120"],
        {"scaleDownDelaySeconds": 15},
    ),
    "retirement-hooks-due": Situation(
        "Two afterRetirement hooks are due once the previous revision is gone.",
        "image shop:v2, run 10",
        ["run 10", "run 80"],
        {"scaleDownDelaySeconds": 40},
        CONTRACT,
    ),
    "retirement-hook-running": Situation(
        "The first afterRetirement hook has passed, and the second is running. The old revision stays unfit.",
        "image shop:v2, run 20",
        ["run 30", "image shop:v1, run 30"],
        policy=CONTRACT,
    ),
    "retirement-hook-failed": Situation(
        "The second afterRetirement hook has failed. Only a retry runs it again, and the first does not run again.",
        "image shop:v2, run 20, hooks fail, run 20, hooks pass",
        ["run 30", "command retry, run 30"],
        policy=CONTRACT,
    ),
    "previous-unfit": Situation(
        "The afterRetirement hooks have passed. The old revision starts only after an operator approves that.",
        "image shop:v2, run 40",
        ["image shop:v1, run 30", "approve unfit, run 40"],
        policy=CONTRACT,
    ),
    "needs-revision": Situation(
        "The revision was promoted after a revision of another rollout. It warns when that rollout goes back.",
        "dependency 3.0, image shop:v2, run 20",
        ["run 5", "dependency 2.0, run 5"],
        policy={"after": [{"name": "payments"}]},
    ),
    "needs-version": Situation(
        "The revision needs version 2.0 of another rollout, which serves 3.0. It warns only below 2.0.",
        "dependency 3.0, image shop:v2, run 20",
        ["dependency 2.0, run 5", "dependency 1.0, run 5"],
        policy={"after": [{"name": "payments", "version": "2.0"}]},
    ),
    "aborted-with-hook": Situation(
        "The release was aborted, and its onAbort hook is running. A retry needs a new promotion.",
        "image shop:v2, run 5, command abort, run 5",
        ["run 60", "command retry, run 20", "command promote, run 20"],
        MANUAL,
        hooks(onAbort="revert"),
    ),
    "retry-requested": Situation(
        "The analysis has failed, and an operator has requested a retry. Exactly one more attempt runs.",
        "metric 9, image shop:v2, run 15, command retry",
        ["run 60"],
        PRE_ANALYSIS,
    ),
    "frozen": Situation(
        "The post-promotion analysis has failed with onFailure: freeze. The revision stays live until an abort.",
        "metric 9, image shop:v2, run 15",
        ["run 30", "command abort, run 60"],
        POST_ANALYSIS,
        {"onFailure": "freeze"},
    ),
    "previous-held": Situation(
        "The live revision has lost replicas, and has had them back for 20 seconds. The previous one stays for 60.",
        "image shop:v2, run 5, unready shop:v2 3 10, run 30",
        ["run 35", "run 60"],
        {"scaleDownDelaySeconds": 15},
    ),
    "queued-behind-hook": Situation(
        "A third revision was declared while the hook of the second runs. Its own hook starts only after that one.",
        "image shop:v2, run 2, image shop:v3, run 2",
        ["run 3", "run 40"],
        policy=MIGRATION,
    ),
    "queued-called-off": Situation(
        "The revision that waits for a hook was aborted. It never starts, and runs no hook.",
        "image shop:v2, run 2, image shop:v3, run 2, abort_queued",
        ["run 40"],
        policy=MIGRATION,
    ),
    "called-off": Situation(
        "A stopped job aborted its revision before that could start. No onAbort hook runs, and a retry releases it.",
        "image shop:v2, run 2, image shop:v3, run 2, abort_queued, run 20",
        ["run 20", "command retry, run 40"],
        policy=MIGRATION,
    ),
    "always-hook-running": Situation(
        "Traffic has been rolled back, and the always hook for that move is running. It runs once for each move.",
        "image shop:v2, run 20, command abort, run 3",
        ["run 30", "image shop:v3, run 30"],
        {"scaleDownDelaySeconds": 600},
        ALWAYS,
    ),
    "full-promotion-after-hook": Situation(
        "An aborted revision is promoted fully. Its beforePreview hook has passed before, and does not run again.",
        "image shop:slow, run 15, command abort, run 50, command promote_full, run 2",
        ["run 40"],
        policy=hooks(beforePreview="migrate"),
    ),
    "window-closed": Situation(
        "The revision waits for a window that opens two minutes after the start.",
        "image shop:v2, run 5",
        ["run 20", "run 100"],
        policy={"windows": [{"kind": "deny", "from": "2026-01-01T00:00:30Z", "to": "2026-01-01T00:02:00Z"}]},
    ),
    "stale-request": Situation(
        "A client requested the abort of another revision. The history says so, and the release still waits.",
        "image shop:v2, run 5, stale_request",
        ["run 10", "command promote, run 20"],
        MANUAL,
    ),
    "live-revision-down": Situation(
        "The only revision has no available replica, until they come back.",
        "unready shop:v1 4 20, run 5",
        ["run 40"],
    ),
}
