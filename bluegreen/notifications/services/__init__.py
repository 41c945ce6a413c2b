"""The services that send Argo's notifications: `slack`, `webhook`, and plugins.

For the key `service.TYPE.NAME` of Argo's ConfigMap (`service.TYPE` has the name TYPE):

    notifier = make_notifier(TYPE, NAME, options)
    queue.submit(Message(f"{NAME}:{recipient}", subject, partial(notifier.send, rendered, recipient), secrets))

`options` is the key's parsed YAML, with each `$key` already replaced by its secret. Constructing a notifier does no
I/O, and a notifier holds no connection, so it needs no closing and may be constructed again at any time.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Final, Protocol

from bluegreen import plugins
from bluegreen.errors import Problem, SpecError

NOTIFIERS: Final = "bluegreen.notifiers"
"""The entry point group of services. An entry point's name is the TYPE in `service.TYPE.NAME`."""
BUILT_IN: Final = ("slack", "webhook")


class Notifier(Protocol):
    """A service. Its entry point is called with `(name, options)`, and raises `SpecError` for invalid options."""

    async def send(self, notification: Mapping[str, Any], recipient: str) -> None:
        """Make one try to send a notification. `recipient` comes from the subscription, and may be empty.

        `notification` is a template of the ConfigMap with its texts rendered and its structure unchanged, such as
        `{"message": "...", "slack": {"attachments": "[...]"}, "webhook": {"NAME": {"method": "POST", "body": "..."}}}`.

        Raises `BackendError` if the try should be repeated, and `PermanentBackendError` if it should not.
        """


def service_types() -> tuple[str, ...]:
    """Return the sorted types of the built-in and the installed services."""
    return tuple(sorted({*BUILT_IN, *plugins.installed(NOTIFIERS)}))


def make_notifier(service_type: str, name: str, options: Mapping[str, Any]) -> Notifier:
    """Construct a service.

    Raises `SpecError` if the type is not installed or the options are invalid. The paths are relative to the options.
    The built-in services never quote an option's value in an error. Like Argo, they ignore unknown options, and the
    case of an option's name.
    """
    try:
        return _factory(service_type)(name, options)
    except SpecError:
        raise
    except plugins.NoSuchPlugin as error:
        raise SpecError([Problem((), str(error), "install the plugin's dependencies")]) from None
    except Exception as error:
        # The exception's text may quote a secret.
        message = f"the {service_type} plugin rejected its options with {type(error).__name__}"
        raise SpecError([Problem((), message, "check the options in the plugin's documentation")]) from None


def _factory(service_type: str) -> Callable[[str, Mapping[str, Any]], Notifier]:
    if service_type == "slack":
        from bluegreen.notifications.services.slack import SlackNotifier

        return SlackNotifier
    if service_type == "webhook":
        from bluegreen.notifications.services.webhook import WebhookNotifier

        return WebhookNotifier
    if service_type not in service_types():
        remedy = f"use one of {', '.join(service_types())}, or install a plugin in the entry point group {NOTIFIERS}"
        raise SpecError([Problem((), f"the notification service {service_type} is not supported", remedy)])
    factory: Callable[[str, Mapping[str, Any]], Notifier] = plugins.find(NOTIFIERS, service_type)
    return factory
