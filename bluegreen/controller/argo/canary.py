"""Hands a Rollout over to another controller after its strategy has changed from blue-green to canary.

bluegreen adds a label to the selectors of the Rollout's Services, so that each selects one revision. The other
controller does not know this label, so bluegreen must remove it. It does so only when just one revision has pods,
because a Service without the label selects the pods of every revision.
"""

from __future__ import annotations

from datetime import datetime
from typing import Final

from attrs import evolve

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import SERVICE, Object
from bluegreen.backends.kubernetes.routers.marks import marked_rollout
from bluegreen.controller.declaration.fallback_rollout import ClosedGate, current_template
from bluegreen.controller.declaration.spec_reader import SpecReader
from bluegreen.core import commands
from bluegreen.core.gates import Stage
from bluegreen.core.record import Degraded, EntryKind, Healthy, Reason, Record
from bluegreen.core.spec import Rollout

STRATEGY: Final = "spec.strategy"
"""The actor that the history shows for an abort that a switch to the canary strategy has caused."""


def is_canary(declared: Object) -> bool:
    """Return True if the object declares the canary strategy, which this controller does not implement."""
    strategy = (declared.get("spec") or {}).get("strategy") or {}
    return "canary" in strategy


async def rollout_for_handoff(api: Api, specs: SpecReader, declared: Object, record: Record) -> Rollout:
    """Return the temporary spec that is used while a Rollout that switched to canary is handed to Argo's controller.

    The spec routes all of the Rollout's Services to the stable revision, and scales other revisions down without the
    usual delay.
    """
    spec = declared["spec"]
    metadata = declared["metadata"]
    names = [
        service["metadata"]["name"] for service in await managed_services(api, metadata["namespace"], metadata["name"])
    ]
    fields = {key: spec[key] for key in ("replicas", "minReadySeconds", "revisionHistoryLimit") if key in spec}
    strategy = {"activeService": names[0] if names else "", "scaleDownDelaySeconds": 0, "abortScaleDownDelaySeconds": 1}
    template = await current_template(api, declared, record) or spec.get("template")
    declaration = {
        **fields,
        "selector": spec.get("selector"),
        "template": template,
        "strategy": {"blueGreen": strategy},
    }
    routers = [{"service": {"active": name}, "name": name} for name in names]
    rollout = await specs.read_without_analysis(api, {**declared, "spec": declaration}, routers)
    return evolve(rollout, gates=tuple(ClosedGate(stage) for stage in Stage))


def abort_for_canary(declared: Object, record: Record, now: datetime) -> Record:
    """Return the record with its release aborted if the object has switched to canary.

    Nothing would evaluate the release's gates after the switch. If the object switches back to blue-green, the release
    is retried.
    """
    if record.current is None:
        return record
    if not is_canary(declared):
        aborted = was_aborted_for_canary(record)
        return commands.retry(record, record.current, STRATEGY, now) if aborted else record
    if isinstance(record.phase, Healthy | Degraded):
        return record
    return commands.abort(record, record.current, STRATEGY, now, why="the strategy was changed to canary")


def was_aborted_for_canary(record: Record) -> bool:
    """Return True if the release is aborted and the last abort came from `abort_for_canary`."""
    phase = record.phase
    last = next((entry for entry in reversed(record.history) if entry.kind is EntryKind.ABORTED), None)
    return isinstance(phase, Degraded) and phase.reason is Reason.ABORTED and last is not None and last.by == STRATEGY


async def managed_services(api: Api, namespace: str, rollout: str) -> list[Object]:
    """Return the Services in the namespace that this rollout manages."""
    services, _ = await api.list(SERVICE, namespace)
    return [service for service in services if marked_rollout(service) == rollout]
