"""Checks a test's event log (`Trace`) against the invariants that every rollout must satisfy.

    invariants.check(trace)

Invariants 1 to 8 are the safety rules in `bluegreen.core.decide`. One example is that live traffic is routed only to an
available revision. Invariants 9 to 20 cover a lost record, limited capacity, the status, hooks,
`closePreview` and rollbacks.

An engine's action is checked against the snapshot that the engine saw, not against the actual state. This is because
the engine cannot prevent pod failures or outside changes between its read and its write. The checks for races between
two engines, and the checks of the final state, use the actual state of the backend.

If the test declared that it injects no more faults (`trace.end_faults()`), the rollout must also have finished by the
end of the trace.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

from bluegreen.testing.invariants.capacity import check_capacity_is_freed
from bluegreen.testing.invariants.convergence import check_abort_rolls_back, check_rollout_finishes, check_routers_agree
from bluegreen.testing.invariants.determinism import check_decisions_deterministic
from bluegreen.testing.invariants.hold import check_hold
from bluegreen.testing.invariants.hooks import check_hooks_do_not_overlap, check_hooks_finish, check_no_work_is_skipped
from bluegreen.testing.invariants.lost_record import check_lost_record_skips_no_gate
from bluegreen.testing.invariants.preview import check_preview_is_closed
from bluegreen.testing.invariants.promotion import check_all_gates_passed
from bluegreen.testing.invariants.replicas import check_needed_replicas_kept
from bluegreen.testing.invariants.retirement import check_retirement_hooks
from bluegreen.testing.invariants.returns import check_returns_are_final, check_rollback_stops_replicas
from bluegreen.testing.invariants.status import check_cause_is_named, check_status_needs_ready_replica
from bluegreen.testing.invariants.trace_queries import Broken, Facts
from bluegreen.testing.invariants.traffic import check_no_router_left_empty, check_traffic_needs_availability
from bluegreen.testing.trace import Trace

__all__ = ["Violation", "check"]

Invariant = Callable[[Facts], Iterator[Broken]]

INVARIANTS: Final[dict[int, tuple[str, Invariant]]] = {
    1: ("live traffic is routed only to a revision observed as available", check_traffic_needs_availability),
    2: ("no decision leaves a router that had traffic without a backend", check_no_router_left_empty),
    3: ("a revision that has traffic or is needed for a rollback is never scaled down", check_needed_replicas_kept),
    4: ("nothing is promoted unless every gate passed in this attempt", check_all_gates_passed),
    5: ("an abort always rolls traffic back", check_abort_rolls_back),
    6: ("all routers route to the same revision, or are switching to it", check_routers_agree),
    7: ("the rollout finishes once faults stop", check_rollout_finishes),
    8: ("decisions are deterministic, and an idle engine has no work left to do", check_decisions_deterministic),
    9: ("losing the record never lets a revision skip a gate", check_lost_record_skips_no_gate),
    10: ("a revision that may be scaled down never starves the live one for ever", check_capacity_is_freed),
    11: ("the status is Healthy only while the active route has a ready replica", check_status_needs_ready_replica),
    12: ("a rollout that waits or fails names the cause", check_cause_is_named),
    13: ("an afterRetirement hook starts only when no other revision can get traffic", check_retirement_hooks),
    14: ("with closePreview, the preview reaches nothing between releases", check_preview_is_closed),
    15: ("a rollback is final, and no check delays an undo", check_returns_are_final),
    16: ("the previous revision is kept during a hold, and replaces only a dead one", check_hold),
    17: ("no hook starts while another runs or is being stopped", check_hooks_do_not_overlap),
    18: ("only an abort, a return, an approval or its deadline cuts a hook short", check_hooks_finish),
    19: ("an attempt that skips its checks skips no work", check_no_work_is_skipped),
    20: ("the revision that a rollback leaves stops at once", check_rollback_stops_replicas),
}
"""The description and the check function of each invariant, by number."""


class Violation(AssertionError):
    """A trace violates an invariant.

    The message says which invariant, when, and for which routers or revisions. It also shows the preceding events.
    """


def violations(trace: Trace, *numbers: int) -> Iterator[str]:
    """Yield a message for each violation of the given invariants (default: all), invariant by invariant."""
    for _, message in _violations_with_moments(trace, *numbers):
        yield message


def check(trace: Trace) -> None:
    """Raise `Violation` if the trace violates any invariant. The message lists the first five violations.

    Invariants 1 to 8 are the engine's safety rules. These are the others:

    - 9: Losing the record never lets a revision skip a gate, as long as the engine can observe replicas of the revision
      that was stable. Without them, a restore looks like a first deployment.
    - 10: Once faults have ended and its scale-down delay has expired, no old revision starves the live one.
    - 11: The status is Healthy only while the active route has a ready replica. This is checked once the engine has
      read the routers and the workloads.
    - 12: A rollout names the backend's reason for missing replicas, and an action that has failed for 10 seconds.
    - 13: An `afterRetirement` hook starts only when no other revision can get traffic.
    - 14: With `closePreview`, the preview reaches nothing between releases.
    - 15: After a completed return to an earlier revision, the revision that it left gets live traffic again only if it
      is declared, or if the live revision has nothing available. An `undo` without a revision never declares it, and
      never reverses another such `undo`. A revision that has failed, or was aborted or undone, gets no replicas and no
      traffic until an operator asks for it. An `undo` to a good revision waits for no check and no pause, and no
      declaration cancels it. A failed gate of a return sends no traffic back.
    - 16: After a shortage, the previous revision is kept until the live one has had 75% of its replicas available for
      60 seconds. An automatic rollback needs a previous revision that has stayed fully available, and either two
      observations with nothing available, 30 seconds apart, or two exits that leave no replica running. If both
      revisions were down, it needs another exit. After those 30 seconds it is required, whatever the latest attempt is
      doing. Only what an engine observed and stored counts.
    - 17: No hook starts while another runs or is being stopped. Only the `onAbort` hooks of one attempt run together.
    - 18: Only an abort, a return, an approval or its deadline cuts a hook short.
    - 19: A promotion needs a result of each `beforePreview` hook, except in a return. A completed release has run each
      hook with `always`.
    - 20: A rejected revision that had live traffic stops once the switch back has propagated, or 60 seconds later if it
      has crashed, unless `abortScaleDownDelaySeconds` is set.
    """
    failures = list(_violations_with_moments(trace))
    if not failures:
        return
    first_moment, _ = failures[0]
    listed = "\n".join(message for _, message in failures[:5])
    omitted = f"\n(and {len(failures) - 5} more)" if len(failures) > 5 else ""
    raise Violation(f"{listed}{omitted}\n\n{trace.around(first_moment)}")


def _violations_with_moments(trace: Trace, *numbers: int) -> Iterator[tuple[int, str]]:
    """Yield (index of the trace entry, message) for each invariant violation in the trace.

    `numbers` selects the invariants to check, from 1 to 20. By default, all are checked.
    """
    facts = Facts.of(trace)
    for number in numbers or INVARIANTS:
        name, invariant = INVARIANTS[number]
        for broken in invariant(facts):
            at_s = trace.moments[broken.number].at_s
            location = f"at {at_s:.2f} s, moment {broken.number}"
            yield broken.number, f"Invariant {number} ({name}) is broken {location}: {broken.sentence}"
