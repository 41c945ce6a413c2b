"""Parses the settings at the top of a test script into the rollout and the state in which the test starts."""

from __future__ import annotations

import re
import typing
from collections.abc import Mapping
from difflib import get_close_matches
from enum import Enum
from types import NoneType
from typing import Any, Final

import attrs
from attrs import evolve, frozen

from bluegreen.core.gates import Gate, ManualGate, Stage
from bluegreen.core.spec import (
    Analysis,
    BlueGreen,
    Comparison,
    Dependency,
    Direction,
    Hook,
    HookPoint,
    Metric,
    Rollout,
    RolloutPolicy,
    RouterSpec,
)
from bluegreen.errors import SpecError
from bluegreen.manifests import load_path
from bluegreen.testing.scripts.parser import Script, ScriptError, ScriptSetting

DEFAULT: Final = Rollout(
    "shop",
    BlueGreen("shop", "shop-preview"),
    {"spec": {"containers": [{"name": "shop", "image": "shop:v1"}]}},
    replicas=2,
)
BEGINNINGS: Final = ("v1 is live", "nothing is deployed", "v1 is live and nothing is recorded")
PODS: Final = ("ready after 1s", "ready when told")
_KEYS: Final = ("rollout", "file", "prePromotionAnalysis", "postPromotionAnalysis", "hook", "gate", "begin", "pods")
_NOT_SETTABLE: Final = {"name", "namespace", "strategy", "template", "policy", "services", "gates", "routers", "hooks"}


@frozen
class Scene:
    """The state in which a test script starts.

    It has the rollout, what is already deployed (`begin`), and when new pods become ready (`pods`).
    """

    rollout: Rollout
    begin: str = BEGINNINGS[0]
    pods: str = PODS[0]


def scene(script: Script) -> Scene:
    """Return the initial state that the script's settings describe. Raises `ScriptError` for an invalid setting."""
    initial = Scene(DEFAULT)
    for setting in script.settings:
        try:
            initial = _apply_setting(initial, setting, script)
        except (ValueError, SpecError, OSError) as error:
            raise ScriptError(script.path, setting.line, str(error)) from error
    return initial


def _apply_setting(initial: Scene, setting: ScriptSetting, script: Script) -> Scene:
    rollout = initial.rollout
    value = setting.value
    match setting.key:
        case "file":
            return evolve(initial, rollout=load_path(script.path.parent / value))
        case "rollout":
            return evolve(initial, rollout=with_fields(rollout, value))
        case "prePromotionAnalysis" | "postPromotionAnalysis":
            return evolve(initial, rollout=evolve(rollout, strategy=_with_metric(rollout.strategy, setting.key, value)))
        case "hook":
            hooks = (*rollout.policy.hooks, _parse_hook(value))
            return evolve(initial, rollout=evolve(rollout, policy=evolve(rollout.policy, hooks=hooks)))
        case "gate":
            return evolve(initial, rollout=evolve(rollout, gates=(*rollout.gates, _parse_gate(value))))
        case "begin":
            return evolve(initial, begin=_one_of("begin", value, BEGINNINGS))
        case "pods":
            return evolve(initial, pods=_one_of("pods", value, PODS))
        case key:
            raise ValueError(unknown("setting", key, _KEYS))


def _with_metric(strategy: BlueGreen, key: str, source: str) -> BlueGreen:
    """Parse the metric definition `source`, and return the strategy with that metric added to an analysis.

    `key` selects the analysis: `prePromotionAnalysis` or `postPromotionAnalysis`.
    """
    before = strategy.pre_promotion_analysis if key.startswith("pre") else strategy.post_promotion_analysis
    analysis = Analysis((*(before.metrics if before else ()), _parse_metric(source)))
    if key.startswith("pre"):
        return evolve(strategy, pre_promotion_analysis=analysis)
    return evolve(strategy, post_promotion_analysis=analysis)


def unknown(kind: str, name: str, known: tuple[str, ...] | list[str]) -> str:
    """Return an error message for an unknown name that suggests the closest known name, or lists all of them."""
    matches = get_close_matches(name, known, 1, 0.5)
    hint = f"did you mean {matches[0]}?" if matches else f"choose from: {', '.join(known) or '(none)'}"
    return f"unknown {'router' if kind == 'layer' else kind} {name!r}; {hint}"


def _one_of(setting: str, value: str, known: tuple[str, ...]) -> str:
    if value not in known:
        raise ValueError(unknown(f"`{setting}` value", value, known))
    return value


# Fields, named as in manifests.


def with_fields(rollout: Rollout, source: str) -> Rollout:
    """Return a copy of the rollout with the settings in `source` applied.

    `source` is a comma-separated list of field names and values, such as `replicas 4, scaleDownDelaySeconds 60`. The
    field `layers` takes router names, and `after` takes rollout names, separated by spaces.

    Raises `ValueError` for an unknown field, and `SpecError` if the resulting rollout is invalid.
    """
    changes: dict[type, dict[str, Any]] = {Rollout: {}, BlueGreen: {}, RolloutPolicy: {}}
    for item in re.split(r", *", source):
        name, _, text = item.strip().partition(" ")
        if name == "layers":
            changes[RolloutPolicy]["routers"] = tuple(RouterSpec(name=router) for router in text.split())
            continue
        if name == "after":
            changes[RolloutPolicy]["after"] = tuple(Dependency(other) for other in text.split())
            continue
        owner = next((cls for cls in changes if name in _settable_fields(cls)), None)
        if owner is None:
            raise ValueError(
                unknown("field", name, ["layers", *(field for cls in changes for field in _settable_fields(cls))])
            )
        attribute, kind = _settable_fields(owner)[name]
        changes[owner][attribute] = _parse_value(name, text, kind)
    strategy = evolve(rollout.strategy, **changes[BlueGreen])
    return evolve(
        rollout, strategy=strategy, policy=evolve(rollout.policy, **changes[RolloutPolicy]), **changes[Rollout]
    )


def fields_text(rollout: Rollout) -> str:
    """Format the rollout's settings for the `rollout:` line of a test script, as in `layers edge, replicas 4`.

    `layers` lists the router names. `with_fields` parses this format. Default values, the pod template, gates, hooks
    and analyses are left out.
    """
    owners = ((Rollout, rollout, DEFAULT), (BlueGreen, rollout.strategy, DEFAULT.strategy))
    items = ["layers " + " ".join(router.name for router in rollout.policy.routers)]
    items += ["after " + " ".join(other.name for other in rollout.policy.after)] if rollout.policy.after else []
    for owner, actual, default in (*owners, (RolloutPolicy, rollout.policy, DEFAULT.policy)):
        for name, (attribute, _) in _settable_fields(owner).items():
            value = getattr(actual, attribute)
            simple = value is None or isinstance(value, bool | int | float | str)
            if simple and value != getattr(default, attribute):
                items.append(f"{name} {_format_value(value)}")
    return ", ".join(items)


def _format_value(value: Any) -> str:
    if value is None or value == "":
        return "none"
    return str(value).lower() if isinstance(value, bool) else str(value)


def _settable_fields(owner: type) -> dict[str, tuple[str, Any]]:
    """Return the fields of the class `owner` that a script can set, as `{camelCaseName: (attribute name, type)}`."""
    hints = typing.get_type_hints(owner, None, {"Gate": Gate})
    names = [field.name for field in attrs.fields(owner) if field.name not in _NOT_SETTABLE and field.init]
    return {re.sub(r"_(\w)", lambda match: match[1].upper(), name): (name, hints[name]) for name in names}


def _parse_value(name: str, text: str, kind: Any) -> Any:
    kinds = [member for member in (typing.get_args(kind) or (kind,)) if member is not NoneType]
    if text == "none":
        return None if NoneType in typing.get_args(kind) else ""
    kind = kinds[0]
    if kind is bool:
        if text not in ("true", "false"):
            raise ValueError(f"{name} must be true or false, got {text!r}")
        return text == "true"
    try:
        return kind(text)
    except ValueError as error:
        known = (
            f"one of {', '.join(member.value for member in kind)}"
            if issubclass(kind, Enum)
            else f"of type {kind.__name__}"
        )
        raise ValueError(f"{name} must be {known}, got {text!r}") from error


def _parse_options(owner: type, source: str) -> tuple[str, dict[str, Any]]:
    """Split a setting such as `errors < 0.05, count 3` into its first part and a dict of the options after it.

    The options are fields of the class `owner`. A comma separates items only if a field name follows it, because metric
    conditions can contain commas too.
    """
    fields = _settable_fields(owner)
    head, *items = re.split(rf", *(?=(?:{'|'.join(fields)}|comparison) )", source)
    options: dict[str, Any] = {}
    for item in items:
        name, _, text = item.partition(" ")
        if name == "comparison":
            options[name] = Comparison(Direction(text))
            options["query"] = {"revision": "{{revision}}"}
        else:
            options[fields[name][0]] = _parse_value(name, text.strip(), fields[name][1])
    return head.strip(), options


def _parse_metric(source: str) -> Metric:
    """Parse a test script's definition of a metric, such as `errors < 0.05, count 3, intervalSeconds 10`.

    By default, each metric has its own metric provider, named after the metric (`errors`). This lets a script make one
    metric's provider fail without affecting the other metrics.
    """
    head, options = _parse_options(Metric, source)
    name, _, condition = head.partition(" ")
    if condition:
        options["success_condition"] = f"result {condition}"
    return Metric(name, options.pop("provider", name), **options)


def _parse_hook(source: str) -> Hook:
    """Parse a hook such as `migrate beforePreview, deadlineSeconds 30, onDeadline abort`."""
    head, options = _parse_options(Hook, source)
    name, _, point = head.partition(" ")
    return Hook(name, HookPoint(point.strip()), "command", **options)


def _parse_gate(source: str) -> Gate:
    """Parse a test script's definition of a manual approval gate, such as `sign-off postPromotion, deadlineSeconds 60`.

    The definition gives the gate's name, the point in the release at which it applies, and any options.
    """
    head, options = _parse_options(ManualGate, source)
    name, _, stage = head.partition(" ")
    return ManualGate(name, Stage(stage.strip()), **options)


def names_of(rollout: Rollout) -> Mapping[str, list[str]]:
    """Return the router, metric and hook names that a script may refer to, by kind."""
    return {
        "layer": [router.name for router in rollout.policy.routers],
        "metric": [metric.name for metric in rollout.strategy.metrics],
        "hook": [hook.name for hook in rollout.policy.hooks],
    }
