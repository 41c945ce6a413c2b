"""Runs a first deployment with `decide` alone. Run it with `python -m examples.decide_loop`.

Three variables stand in for your system, and a fourth stands in for the clock.
"""

from datetime import UTC, datetime
from itertools import count

from bluegreen import Healthy, Rollout, RouterState, Snapshot, decide
from bluegreen.codec import dump_record, load_record
from bluegreen.core.actions import Ensure, Point
from bluegreen.core.snapshot import NOTHING, LayerSeen, Observed, RevisionState, WorkloadsState
from bluegreen.core.spec import BlueGreen, RevisionId

shop = Rollout(name="shop", strategy=BlueGreen(active_service="shop"), replicas=3)
versions = map(str, count(1))

revisions: dict[RevisionId, RevisionState] = {}
router = RouterState(active=NOTHING, version=next(versions))
saved = ""
now = started = datetime(2030, 1, 1, tzinfo=UTC)

while True:
    # 1. Load the record, and then observe the system.
    record = load_record(saved) if saved else None
    snapshot = Snapshot(
        workloads=Observed(WorkloadsState(RevisionId("v1"), tuple(revisions.values())), now),
        layers=(LayerSeen("service", Observed(router, now)),),
        running_since=started,
    )

    # 2. Decide, and save the record before any action.
    decision = decide(shop, record, snapshot, now)
    saved = dump_record(decision.record)
    print(type(decision.record.phase).__name__, *decision.actions)
    if isinstance(decision.record.phase, Healthy):
        break

    # 3. Run the actions. A first deployment needs only these two kinds.
    for action in decision.actions:
        match action:
            case Ensure(revision, replicas):
                revisions[revision] = RevisionState(revision, 1, replicas, available=replicas, version=next(versions))
            case Point(revision=revision, if_version=version) if version == router.version:
                router = RouterState(active=revision, version=next(versions))

    # 4. Wait until the system changes, or until wake_at.
    if not decision.actions and decision.wake_at:
        now = decision.wake_at
