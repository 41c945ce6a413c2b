"""The configuration that a user declares: a Rollout and its parts.

These objects are immutable and self-contained. Validation and defaults are applied once, and nothing is looked up
later. Defaults match Argo Rollouts. Names are the manifest's field names in snake_case, and every duration in seconds
has `seconds` in its name.
"""

from __future__ import annotations

from bluegreen.core.spec.analysis import (
    Analysis,
    Arg,
    Comparison,
    Direction,
    Metric,
    OnNoData,
    PodTemplateHash,
    SecretKeyRef,
    SequentialTest,
)
from bluegreen.core.spec.dependencies import Dependency
from bluegreen.core.spec.notify import NotifyRule
from bluegreen.core.spec.policy import (
    ApprovalRule,
    GateSpec,
    Hook,
    HookPoint,
    LocalSpec,
    OnDeadline,
    OnFailure,
    OnHookFailure,
    PolicySource,
    ProbeSpec,
    RolloutPolicy,
    RouterSpec,
)
from bluegreen.core.spec.policy_values import PolicyValue
from bluegreen.core.spec.rollout import (
    BlueGreen,
    PodMetadata,
    Rollout,
    ScaleDown,
    Service,
    ServicePort,
    WorkloadRef,
    revision_name,
)
from bluegreen.core.spec.values import JSON, RevisionId
from bluegreen.core.spec.windows import Window, WindowKind

__all__ = [
    "JSON",
    "Analysis",
    "ApprovalRule",
    "Arg",
    "BlueGreen",
    "Comparison",
    "Dependency",
    "Direction",
    "GateSpec",
    "Hook",
    "HookPoint",
    "LocalSpec",
    "Metric",
    "NotifyRule",
    "OnDeadline",
    "OnFailure",
    "OnHookFailure",
    "OnNoData",
    "PodMetadata",
    "PodTemplateHash",
    "PolicySource",
    "PolicyValue",
    "ProbeSpec",
    "RevisionId",
    "Rollout",
    "RolloutPolicy",
    "RouterSpec",
    "ScaleDown",
    "SecretKeyRef",
    "SequentialTest",
    "Service",
    "ServicePort",
    "Window",
    "WindowKind",
    "WorkloadRef",
    "revision_name",
]
