"""Hands over a Rollout that was blue-green and is canary now, which is the business of another controller.

Its live Services select a single revision by our label, of which the other controller knows nothing. The label is
removed only when a single revision has pods: earlier, the Services would select both.
"""

from __future__ import annotations

from datetime import datetime
from typing import Final

from attrs import evolve

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import SERVICE, Object
from bluegreen.backends.kubernetes.routers.service_selector import MANAGED_BY
from bluegreen.controller.declaration.fallback_rollout import ClosedGate, current_template
from bluegreen.controller.declaration.spec_reader import SpecReader
from bluegreen.core import commands, stored_text
from bluegreen.core.gates import Stage
from bluegreen.core.record import Degraded, Healthy, Reason, Record
from bluegreen.core.spec import Rollout

STRATEGY: Final = "spec.strategy"
"""As whom a release is aborted because the object is canary now."""


def is_canary(declared: Object) -> bool:
    """Whether the object declares the strategy that this controller does not have."""
    strategy = (declared.get("spec") or {}).get("strategy") or {}
    return "canary" in strategy


async def rollout_for_handoff(api: Api, specs: SpecReader, declared: Object, record: Record) -> Rollout:
    """A rollout that points every managed Service at the stable revision, and keeps others no longer than needed."""
    spec = declared["spec"]
    metadata = declared["metadata"]
    names = [one["metadata"]["name"] for one in await managed_services(api, metadata["namespace"], metadata["name"])]
    kept = {key: spec[key] for key in ("replicas", "minReadySeconds", "revisionHistoryLimit") if key in spec}
    strategy = {"activeService": names[0] if names else "", "scaleDownDelaySeconds": 0, "abortScaleDownDelaySeconds": 1}
    template = await current_template(api, declared, record) or spec.get("template")
    declaration = {**kept, "selector": spec.get("selector"), "template": template, "strategy": {"blueGreen": strategy}}
    routers = [{"service": {"active": name}, "name": name} for name in names]
    rollout = await specs.read_without_analysis(api, {**declared, "spec": declaration}, routers)
    return evolve(rollout, gates=tuple(ClosedGate(stage) for stage in Stage))


def abort_for_canary(declared: Object, record: Record, now: datetime) -> Record:
    """The record with its release aborted if the object is canary now: nobody would ask its gates any more. When the
    object is blue-green again, that release starts again."""
    if record.current is None:
        return record
    if not is_canary(declared):
        aborted = was_aborted_for_canary(record)
        return commands.retry(record, record.current, STRATEGY, now) if aborted else record
    if isinstance(record.phase, Healthy | Degraded):
        return record
    return commands.abort(record, record.current, STRATEGY, now, why="it is canary now")


def was_aborted_for_canary(record: Record) -> bool:
    """Whether the release was aborted by `abort_for_canary`, and by nobody else."""
    phase = record.phase
    last = next((one for one in reversed(record.history) if one.what == stored_text.ABORTED), None)
    return isinstance(phase, Degraded) and phase.reason is Reason.ABORTED and last is not None and last.by == STRATEGY


async def managed_services(api: Api, namespace: str, rollout: str) -> list[Object]:
    """Return the Services in the namespace that this rollout manages."""
    found, _ = await api.list(SERVICE, namespace)
    return [one for one in found if (one["metadata"].get("annotations") or {}).get(MANAGED_BY) == rollout]
