"""The names of Argo's notification objects, annotations and triggers. This module is quick to import."""

import re
from typing import Final

CONFIG_MAP_NAME: Final = "argo-rollouts-notification-configmap"
SECRET_NAME: Final = "argo-rollouts-notification-secret"
SUBSCRIBE: Final = "notifications.argoproj.io/subscribe."
SUBSCRIPTIONS: Final = "notifications.argoproj.io/subscriptions"
NOTIFIED: Final = "notified.notifications.argoproj.io"
"""The annotation that lists the messages that have been sent for a Rollout."""
EVENT_REASONS: Final = (
    *("RolloutAddedToInformer", "RolloutUpdated", "RolloutNotCompleted", "RolloutCompleted", "RolloutPaused"),
    *("RolloutResumed", "RolloutAborted", "RolloutRetry", "RolloutFrozen", "ProgressDeadlineExceeded"),
    *("NewReplicaSetCreated", "ScalingReplicaSet", "SwitchService"),
    *(f"AnalysisRun{phase}" for phase in ("Running", "Successful", "Inconclusive", "Failed", "Error")),
    *("ReplicaSetCreateError", "TrafficRoutingError", "ReconciliationError", "RolloutHookFailed"),
    *("RolloutApproved", "RolloutRejected", "RolloutApprovalIgnored", "RolloutRequestIgnored", "DependencyUnmet"),
    "RolloutRestrictionRemoved",
)
"""The reasons of the Events on a Rollout that can trigger a notification."""


def trigger_name(reason: str) -> str:
    """Return the trigger of an Event's reason: `on-rollout-paused` for `RolloutPaused`."""
    return "on-" + re.sub(r"(?<=.)(?=[A-Z][a-z])|(?<=[a-z0-9])(?=[A-Z])", "-", reason).lower()


EVENT_TRIGGERS: Final = dict.fromkeys(map(trigger_name, EVENT_REASONS))
