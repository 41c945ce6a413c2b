"""The Rollout, validated and with its defaults."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from datetime import datetime
from enum import StrEnum
from typing import TYPE_CHECKING, Any

from attrs import evolve, field, frozen

from bluegreen.core.spec.analysis import Analysis, Metric
from bluegreen.core.spec.policy import RolloutPolicy
from bluegreen.core.spec.values import JSON, RevisionId
from bluegreen.errors import Problem, SpecError

if TYPE_CHECKING:
    from bluegreen.core.gates import Gate


@frozen
class PodMetadata:
    """Labels and annotations that pods have only as long as their revision is the active one, or the preview."""

    labels: Mapping[str, str] = field(factory=dict[str, str])
    annotations: Mapping[str, str] = field(factory=dict[str, str])


class ScaleDown(StrEnum):
    """What becomes of the pods that a referenced workload runs itself.

    `never`: they stay. `onsuccess`: they go once the rollout has the traffic. `progressively`: they go as far as those
    of the first revision are available.
    """

    NEVER = "never"
    ON_SUCCESS = "onsuccess"
    PROGRESSIVELY = "progressively"


@frozen
class WorkloadRef:
    """The workload whose pod template is released, in the place of one of the Rollout's own."""

    name: str
    kind: str = "Deployment"
    scale_down: ScaleDown = ScaleDown.NEVER


@frozen
class BlueGreen:
    """Argo's `strategy.blueGreen`: the fields that are about deciding."""

    active_service: str
    preview_service: str = ""
    preview_replica_count: int | None = None
    auto_promotion_enabled: bool = True
    auto_promotion_seconds: int = 0
    scale_down_delay_seconds: int = 30
    """0 retires the previous revision as soon as the rollback window opens."""
    scale_down_delay_revision_limit: int | None = None
    abort_scale_down_delay_seconds: int = 30
    """0 keeps an aborted revision for good, as in Argo."""
    max_unavailable: int | str = "25%"
    """How many replicas, or what part of them, may be missing while pods are restarted. One may in any case."""
    anti_affinity: Mapping[str, JSON] | None = None
    active_metadata: PodMetadata | None = None
    preview_metadata: PodMetadata | None = None
    pre_promotion_analysis: Analysis | None = None
    post_promotion_analysis: Analysis | None = None

    @property
    def analyses(self) -> tuple[Analysis, ...]:
        """Those that are declared; the one before the promotion comes first."""
        return tuple(one for one in (self.pre_promotion_analysis, self.post_promotion_analysis) if one)

    @property
    def metrics(self) -> tuple[Metric, ...]:
        """The metrics of all analyses, in this order."""
        return tuple(metric for analysis in self.analyses for metric in analysis.metrics)


@frozen
class ServicePort:
    """One port of a Service. `target_port` is the container's port, by number or by name."""

    port: int
    target_port: int | str
    name: str = ""
    protocol: str = "TCP"


@frozen
class Service:
    """A Kubernetes Service, as far as a release is concerned."""

    name: str
    ports: tuple[ServicePort, ...] = ()
    selector: Mapping[str, str] = field(factory=dict[str, str])


@frozen
class Rollout:
    """One declared rollout, whole and valid.

    Raises `SpecError` with every problem at once when it is not. `template` is the pod template as in the manifest.
    `gates` are gates of your own, asked after those that the manifest declares; they live in code, so only their names
    are stored with the rollout, and a process that does not have them refuses to drive it.
    """

    name: str
    strategy: BlueGreen
    template: Mapping[str, JSON] = field(factory=dict[str, JSON])
    workload_ref: WorkloadRef | None = None
    """Where the template is instead, when it is not here."""
    namespace: str = "default"
    replicas: int = 1
    min_ready_seconds: int = 0
    progress_deadline_seconds: int = 600
    progress_deadline_abort: bool = False
    rollback_window_revisions: int | None = None
    revision_history_limit: int = 10
    successful_run_history_limit: int = 5
    """How many analysis runs of earlier attempts are kept that were successful; likewise those that were not."""
    unsuccessful_run_history_limit: int = 5
    paused: bool = False
    paused_by_hand: bool | None = None
    """Somebody paused it, not its manifest: it stays so until somebody resumes it (False), whatever is declared
    meanwhile. A manifest says nothing of that (None)."""
    restart_at: datetime | None = None
    """Pods that were made before this moment are to be replaced. The controller sees to it."""
    policy: RolloutPolicy = field(factory=RolloutPolicy)
    services: tuple[Service, ...] = ()
    gates: tuple[Gate, ...] = ()

    def __attrs_post_init__(self) -> None:
        from bluegreen.core.spec.check import problems  # it knows the Rollout, which would know it

        if found := problems(self):
            raise SpecError(found)

    def with_image(self, image: str, container: str | None = None) -> Rollout:
        """The same rollout with another image on its only container, or on the one named.

        Raises `SpecError` when the template has no such container, or several and none is named, or stands elsewhere.
        """
        if self.workload_ref is not None:
            where = f"{self.workload_ref.kind} {self.workload_ref.name}"
            message = f"the template stands in {where}"
            raise SpecError([Problem(("spec", "workloadRef"), message, "set the image there")])
        containers: list[dict[str, JSON]] = list(self.template.get("spec", {}).get("containers", ()))
        names = [str(one.get("name", "")) for one in containers]
        if container is None and len(containers) == 1:
            container = names[0]
        if container is None or container not in names:
            path = ("spec", "template", "spec", "containers")
            known = ", ".join(names) or "none"
            what = f"no container named {container!r}" if container is not None else "which container's image?"
            raise SpecError([Problem(path, f"{what} The template has: {known}", "name one of them")])
        changed = [{**one, "image": image} if one.get("name", "") == container else one for one in containers]
        template = {**self.template, "spec": {**self.template["spec"], "containers": changed}}
        return evolve(self, template=template)

    def with_strategy(self, **changes: Any) -> Rollout:
        """The same rollout with other fields of its strategy: `with_strategy(auto_promotion_enabled=False)`."""
        return evolve(self, strategy=evolve(self.strategy, **changes))

    def with_template(self, template: Mapping[str, JSON]) -> Rollout:
        """The same rollout with another pod template (an undo, for instance)."""
        return evolve(self, template=template)


def revision_name(template: Mapping[str, JSON]) -> RevisionId:
    """The name of the revision that a pod template makes: ten letters of a hash of its content, the same for ever.

    For adapters whose system has no such name of its own.
    """
    text = json.dumps(template, sort_keys=True, separators=(",", ":"), ensure_ascii=False)
    return RevisionId(hashlib.sha256(text.encode()).hexdigest()[:10])
