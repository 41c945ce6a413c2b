"""The names of Argo's notification objects and annotations. This module is quick to import."""

from typing import Final

CONFIG_MAP_NAME: Final = "argo-rollouts-notification-configmap"
SECRET_NAME: Final = "argo-rollouts-notification-secret"
SUBSCRIBE: Final = "notifications.argoproj.io/subscribe."
SUBSCRIPTIONS: Final = "notifications.argoproj.io/subscriptions"
NOTIFIED: Final = "notified.notifications.argoproj.io"
"""The annotation that lists the messages that have been sent for a Rollout."""
