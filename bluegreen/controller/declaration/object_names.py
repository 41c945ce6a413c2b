"""Stores the names of the Services and the workload that a Rollout uses, so that an abort works if the spec loses them.

A status condition holds the names of the last usable spec. It changes only when a name does. New names replace the
stored ones only once their objects exist (`check_names`), so a misspelled name is never stored over a good one.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Any, Final

from attrs import asdict, field, frozen

from bluegreen.backends.kubernetes.client.kinds import PLAIN_NAME, Object
from bluegreen.backends.kubernetes.rollout_client import conditions_by_type, is_written_by_argo
from bluegreen.controller.status.conditions import Condition, merge_conditions
from bluegreen.core.record import Record, active_routes
from bluegreen.core.spec import Rollout, RouterSpec

NAMES: Final = "bluegreen.dev/Names"
"""The type of the status condition whose message holds the names."""


def _plain(value: Any) -> str:
    return str(value) if isinstance(value, str) and PLAIN_NAME.fullmatch(value) else ""


def _strings(fields: Mapping[str, Any]) -> dict[str, str]:
    return {str(key): str(value) for key, value in fields.items() if _plain(value)}


def _options(routers: Mapping[str, Any]) -> dict[str, dict[str, str]]:
    return {name: _strings(options) for name, options in routers.items()}


@frozen
class ObjectNames:
    """The objects that a Rollout uses, with the field names of a manifest. Any client can have written the values."""

    strategy: Mapping[str, str] = field(factory=dict[str, str], converter=_strings)
    """`activeService` and `previewService`."""
    routers: Mapping[str, Mapping[str, str]] = field(factory=dict[str, Any], converter=_options)
    """The options of each `service` router, by its name. Empty if the rollout also has a router of another kind."""
    workload: Mapping[str, str] = field(factory=dict[str, str], converter=_strings)
    """The `workloadRef`."""
    lease: str = field(default="", converter=_plain)
    """The controller's leader election Lease as `NAMESPACE/NAME`, from which a client can tell that it is down."""

    @staticmethod
    def of(rollout: Rollout) -> ObjectNames:
        """Return the names in a usable spec."""
        strategy = rollout.strategy
        routers = rollout.policy.routers
        has_other_routers = any(router.kind != "service" for router in routers)
        ref = rollout.workload_ref
        return ObjectNames(
            {"activeService": strategy.active_service, "previewService": strategy.preview_service},
            {} if has_other_routers else {router.name: router.options for router in routers},
            {"kind": ref.kind, "name": ref.name, "scaleDown": ref.scale_down} if ref else {},
        )

    @property
    def services(self) -> set[str]:
        """The names of all Services."""
        return {name for fields in (self.strategy, *self.routers.values()) for name in fields.values()}

    def router_specs(self, record: Record) -> list[RouterSpec]:
        """Return the routers of the last usable spec. If any has another kind than `service`, only names are known."""
        if self.routers or not self.strategy:
            return [RouterSpec(name=name, options=options) for name, options in self.routers.items()]
        return [RouterSpec("", route.name) for route in active_routes(record) if route.name != RouterSpec().name]

    def update_conditions(self, conditions: Sequence[Any], now: datetime) -> list[Any]:
        """Return a copy of a Rollout's status `conditions` that stores these names."""
        content = {key: value for key, value in asdict(self).items() if value}
        desired = [Condition(NAMES, "True", "Resolved", json.dumps(content, separators=(",", ":")))] if content else []
        return merge_conditions({"status": {"conditions": list(conditions)}}, desired, now, without=[NAMES])


def stored_names(declared: Object) -> ObjectNames:
    """Return the names in a Rollout's status. They are empty if they are damaged, or no longer apply."""
    with suppress(KeyError, ValueError, TypeError, AttributeError, RecursionError):
        if "deletionTimestamp" not in declared["metadata"] and not is_written_by_argo(declared):
            return ObjectNames(**json.loads(conditions_by_type(declared)[NAMES]["message"]))
    return ObjectNames()
