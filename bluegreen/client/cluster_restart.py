"""Asks the controller of a Rollout object to restart its pods, and waits for the result.

Only `spec.restartAt` and the object's status are used, as with `kubectl argo rollouts restart`.
"""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound, NotInstalled
from bluegreen.backends.kubernetes.client.kinds import Kind, Object
from bluegreen.backends.kubernetes.rollout_client import INVALID_SPEC, conditions_by_type, reason_in
from bluegreen.client.controlled import client
from bluegreen.client.output import ProgressOutput
from bluegreen.client.signals import StopSignal
from bluegreen.core.exit_code import Exit
from bluegreen.core.verdict import Ending
from bluegreen.engine.follow import Countdown, PolledSource, follow


async def restart_pods(
    api: Api, kind: Kind, namespace: str, name: str, progress: ProgressOutput, stop: StopSignal
) -> Ending:
    """Set `spec.restartAt`, and wait until the old pods are gone and the active revision is fully available."""
    # Timestamps are whole seconds. Round up, so that a pod from the current second counts as old.
    at = f"{datetime.now(UTC) + timedelta(seconds=1):%Y-%m-%dT%H:%M:%SZ}"
    requested = await api.patch(kind, namespace, name, {"spec": {"restartAt": at}})
    progress.echo(f"Set spec.restartAt of Rollout {name} to {at}. Its controller replaces the pods.")
    answer = Countdown(client.ANSWER_S)
    unobserved = f"no controller has observed Rollout {name}, so no pod was restarted. Start the controller"
    waits_for = ""

    async def read() -> Object:
        try:
            return await api.get(kind, namespace, name)
        except NotInstalled:
            raise
        except NotFound:
            return {}

    async def judge(current: Object) -> Ending | None:
        nonlocal waits_for
        if not current:
            return Ending(Exit.DEGRADED, f"Rollout {name} was deleted")
        if not _is_observed(current, requested):
            return Ending(stop.received or Exit.TIMED_OUT, unobserved) if answer.is_over else None
        ending = _ending(current, requested)
        if ending.code is None and ending.reason != waits_for:
            waits_for = ending.reason
            progress.echo(f"{name}: Waiting: {waits_for}")
        return ending.if_final()

    ending = await follow(PolledSource(read, requested), judge, stop)
    unfinished = f"the restart has not finished ({waits_for}). The controller continues it"
    return ending or Ending(stop.received, unfinished if waits_for else unobserved)


def _is_observed(current: Object, requested: Object) -> bool:
    observed = str((current.get("status") or {}).get("observedGeneration", ""))
    return observed.isdecimal() and int(observed) >= int(requested["metadata"]["generation"])


def _ending(current: Object, requested: Object) -> Ending:
    """Decide from the Rollout's status whether the restart has ended. A later `restartAt` includes this restart."""
    status = current["status"]
    at = current["spec"].get("restartAt")
    if not at or datetime.fromisoformat(at) < datetime.fromisoformat(requested["spec"]["restartAt"]):
        return Ending(Exit.DEGRADED, "the restart was withdrawn: another client changed spec.restartAt")
    done = status.get("restartedAt")
    replaced = bool(done) and datetime.fromisoformat(done) >= datetime.fromisoformat(requested["spec"]["restartAt"])
    available = status.get("availableReplicas", 0)
    desired = current["spec"].get("replicas", 1)
    if replaced and available >= desired:
        return Ending(Exit.OK)
    was_degraded = (requested.get("status") or {}).get("phase") == "Degraded"  # for example, by an aborted release
    if status.get("phase") == "Degraded" and reason_in(current) == INVALID_SPEC:
        # Argo's own message may be about an earlier failure.
        cause = (conditions_by_type(current).get(INVALID_SPEC) or status).get("message", "")
        return Ending(Exit.DEGRADED, f"the Rollout's spec is invalid: {cause}")
    if status.get("phase") == "Degraded" and not was_degraded:
        return Ending(Exit.DEGRADED, f"the Rollout is Degraded: {status.get('message', '')}")
    pods = f"{available} of {desired} pods are available" + ("" if replaced else ", and old pods remain")
    detail = (conditions_by_type(current).get("Progressing") or {}).get("message")  # it names a budget that blocks
    return Ending(None, f"{pods}; {detail}" if detail and not replaced else pods)
