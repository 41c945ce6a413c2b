"""Checks Argo's notification ConfigMap, and the subscriptions of the Rollouts beside it. Nothing is sent."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from itertools import islice
from typing import Final

from attrs import evolve

from bluegreen.core.spec import JSON
from bluegreen.errors import did_you_mean
from bluegreen.lint import Part
from bluegreen.manifests.schema.fields import Field
from bluegreen.notifications.argo.config import ConfigProblem, NotificationConfig, read_config, secret_values
from bluegreen.notifications.argo.example import PHASES, example_values, unknown_path
from bluegreen.notifications.argo.messages import FieldPath, MessageTemplate, dotted
from bluegreen.notifications.argo.names import CONFIG_MAP_NAME, EVENT_TRIGGERS, SECRET_NAME
from bluegreen.notifications.argo.subscriptions import (
    Subscription,
    annotated_subscriptions,
    default_subscription_problems,
    expanded,
    subscriptions_of,
    unknown_names,
)
from bluegreen.notifications.argo.values import VALUES_MAX, InvalidEntry
from bluegreen.notifications.templates.top_names import top_names

_NOW: Final = datetime(2026, 1, 15, 9, 35, tzinfo=UTC)
_CANARY_TRIGGERS: Final = ("on-rollout-step-completed", "on-experiment-", "on-traffic-weight-updated", "on-skip-steps")
"""The starts of the triggers that only a canary has. Argo's default configuration includes one, so they are ignored."""
_PLAIN_PATH: Final = re.compile(r"\$?((?:\.\w+)+)")


def lint_notifications(objects: Sequence[Field]) -> Iterator[str]:
    """Report the mistakes in the notification ConfigMaps among `objects`. Yield the kind of each object that is read.

    A Rollout's subscriptions are checked against all of the ConfigMaps, because any of them may be the central one.
    """
    configs = list[NotificationConfig]()
    for config_map in _named(objects, "ConfigMap", CONFIG_MAP_NAME):
        namespace = _namespace(config_map)
        secrets = [at for at in _named(objects, "Secret", SECRET_NAME) if _namespace(at) == namespace]
        data = config_map.child("data")
        for entry in data.children():
            if not isinstance(entry.value, str | None):
                entry.error("the value of a ConfigMap's key must be a string", "write | after the colon", key=True)
        config = read_config(_strings(data), secret_values(secrets[0].value) if secrets else None)
        configs.append(config)
        for problem in config_problems(config):
            _report(data, problem)
        yield from ("ConfigMap", *("Secret" for _ in secrets))
    for rollout in (at for at in objects if configs and at.child("kind").value == "Rollout"):
        annotations = rollout.descend(("metadata", "annotations"))
        subscriptions, problems = annotated_subscriptions(_strings(annotations))
        problems += unknown_names(subscriptions, configs)
        for config in configs:
            own = subscriptions_of(evolve(config, subscriptions=[]), {}, subscriptions)
            problems += _undefined_requests(own, config)
        for problem in problems:
            _report(annotations, problem)


def config_problems(config: NotificationConfig) -> list[ConfigProblem]:
    """Return all mistakes in a configuration, including those that only rendering its templates shows."""
    problems = [*config.problems, *default_subscription_problems(config), *_trigger_problems(config)]
    subscriptions = (subscription for item in config.subscriptions for subscription in expanded(config, item))
    problems += _undefined_requests(islice(subscriptions, VALUES_MAX), config)
    used = {True: set[str](), False: set[str]()}
    for name, conditions in config.triggers.items():
        used[name.startswith(_CANARY_TRIGGERS)].update(name for item in conditions or () for name in item.send)
    for name, template in config.templates.items():
        if template and name not in used[True] - used[False]:
            problems += _template_problems(f"template.{name}", template, config)
    return list(dict.fromkeys(problems))


def _undefined_requests(subscriptions: Iterable[Subscription], config: NotificationConfig) -> Iterator[ConfigProblem]:
    """Yield a problem for each subscription to a webhook whose templates define no request. Argo then sends a GET."""
    for key, trigger, name in dict.fromkeys((item.key, item.trigger, item.service) for item in subscriptions):
        service = config.services.get(name)
        if service is None or service.type != "webhook" or trigger.startswith(_CANARY_TRIGGERS):
            continue
        for condition in config.triggers.get(trigger) or ():
            templates = [config.templates.get(template) for template in condition.send]
            # A template that is missing or invalid has been reported already.
            if templates and all(template and template.part(("webhook", name)) is None for template in templates):
                message = f"trigger {trigger} sends only a GET to {name}, because its templates lack webhook.{name}"
                remedy = f"add webhook.{name}, with a method and a body, to template.{condition.send[-1]}"
                yield ConfigProblem(key, message, remedy)


def _trigger_problems(config: NotificationConfig) -> Iterator[ConfigProblem]:
    for name, conditions in config.triggers.items():
        key = f"trigger.{name}"
        for condition in () if name.startswith(_CANARY_TRIGGERS) else conditions or ():
            if condition.when is None and name not in EVENT_TRIGGERS:
                remedy = did_you_mean(name, EVENT_TRIGGERS, "add a when, or name the trigger after an Event")
                yield ConfigProblem(key, "the trigger never fires: it has no when, and no Event has its name", remedy)
            for expression in filter(None, (condition.when, condition.once_per)):
                for path in expression.paths:
                    if (hint := unknown_path(path)) is not None:
                        remedy = "write a key that contains dots as ['example.com/key']" if "dots" in hint else hint
                        yield ConfigProblem(key, f"a blue-green Rollout has no {dotted(path)}", remedy)
                for phase in expression.compared_with(("rollout", "status", "phase")):
                    if phase and phase not in PHASES:
                        remedy = f"the phases are {', '.join(PHASES)}; for an abort, use rollout.status.abort"
                        yield ConfigProblem(key, f"a Rollout never has the phase {phase}", remedy)


def _template_problems(key: str, template: MessageTemplate, config: NotificationConfig) -> Iterator[ConfigProblem]:
    """Render each part of a template for each phase. Texts that do not parse have been reported already."""
    webhooks = template.part(("webhook",))
    names = list(webhooks) if isinstance(webhooks, dict) else []
    for name in (name for name in names if name not in config.services and config.services):
        remedy = did_you_mean(name, config.services, f"add the key service.webhook.{name}")
        yield ConfigProblem(key, f"webhook.{name} is for an unknown service", remedy)
    types = {"message", "slack", *(service.type.lower() for service in config.services.values() if service)}
    paths: list[FieldPath] = [(part,) for part in template.parts if part in types - {"webhook"}]
    for path, text in template.parsed.items():
        for name in dict.fromkeys(top_names(text.tree)) if path[0] in {*types, "webhook"} else ():
            if hint := unknown_path([name]):
                yield ConfigProblem(key, f"{dotted(path)} reads .{name}, which templates do not have", hint)
    for path in (*paths, *(("webhook", name) for name in names)):
        if any(broken[: len(path)] == path for broken in template.errors):
            continue
        for phase in PHASES:
            missing = list[str]()
            try:
                template.render(path, example_values(phase, str(path[-1])), _NOW, missing)
            except InvalidEntry as error:
                yield ConfigProblem(key, f"rendering fails for a blue-green Rollout: {error}", error.remedy)
            for source in missing:
                if (hint := _missing_remedy(source)) is not None:
                    yield ConfigProblem(key, f"{source} prints <no value> in {dotted(path)}", hint)


def _missing_remedy(source: str) -> str | None:
    """Return a remedy for an expression that printed `<no value>`, or None if a real Rollout may have the value.

    Only paths from the top can be judged. Inside `range` and `with`, the example may simply lack an optional field.
    """
    path = _PLAIN_PATH.fullmatch(source.strip())
    keys = path[1].split(".")[1:] if path else [""]
    return unknown_path(keys) if keys[0] in ("rollout", "analysisRuns") else None


def _report(parent: Field, problem: ConfigProblem) -> None:
    """Report a problem at its key. The lines of the value are not shown, because they may hold a secret."""
    at = parent.child(problem.key)
    if problem.invalid:
        at.error(problem.message, problem.remedy, key=True)
    elif problem.key.startswith("service."):
        at.warn(problem.message, problem.remedy, key=True, rule="notification-service")
    elif problem.key.startswith("template."):
        at.warn(problem.message, problem.remedy, key=True, rule="notification-template")
    elif problem.key.startswith("trigger."):
        at.warn(problem.message, problem.remedy, key=True, rule="notification-trigger")
    else:
        at.warn(problem.message, problem.remedy, key=True, rule="notification-subscription")


def _named(objects: Sequence[Field], kind: str, name: str) -> list[Field]:
    return [at for at in objects if at.child("kind").value == kind and at.descend(("metadata", "name")).value == name]


def _namespace(obj: Field) -> str:
    return Part(obj.value).at("metadata", "namespace").text or obj.document.source.namespace


def _strings(at: Field) -> Mapping[str, str]:
    values: Mapping[str, JSON] = at.value if at.is_mapping else {}
    return {key: value or "" for key, value in values.items() if isinstance(value, str | None)}
