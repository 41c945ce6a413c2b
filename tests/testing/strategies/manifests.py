"""A Hypothesis strategy for rollout manifests, and the conversion of a `Rollout` to YAML."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import yaml
from hypothesis import strategies as st

from bluegreen.core.spec import (
    JSON,
    Analysis,
    Arg,
    Hook,
    HookPoint,
    Metric,
    PodMetadata,
    Rollout,
    RolloutPolicy,
    RouterSpec,
    Service,
)
from bluegreen.testing.strategies import rollouts

_ARGO = "argoproj.io/v1alpha1"
_BLUEGREEN = "bluegreen.dev/v1alpha1"
_EXTRAS = ("on_no_data", "min_samples", "timeout_seconds", "error_backoff_seconds", "error_total_seconds")
_TIMES = ("interval_seconds", "initial_delay_seconds")


def manifests(**pins: Any) -> st.SearchStrategy[str]:
    """Return a Hypothesis strategy for YAML manifests of a rollout with its Services, AnalysisTemplates and policy.

        @given(manifests(replicas=3))
        def test_the_manifest_loads(text: str) -> None:
            assert load(text).replicas == 3

    `bluegreen.manifests.load` accepts every result. A keyword argument sets the rollout field of that name to a fixed
    value or to a strategy. Custom gates are defined in code, so they are never included.
    """
    return rollouts(**{"gates": (), **pins}).map(manifest)


def manifest(rollout: Rollout) -> str:
    """Return a YAML manifest that loads as this rollout, omitting fields that have their default.

    Custom gates cannot be written as YAML. If an analysis has several templates, all its metrics go into the first.
    """
    written: str = yaml.safe_dump_all(documents(rollout), sort_keys=False)
    return written


def documents(rollout: Rollout) -> list[dict[str, JSON]]:
    """Return a rollout's manifest as a list of dicts: the Rollout, AnalysisTemplates, RolloutPolicy and Services."""
    strategy = rollout.strategy
    analyses = (strategy.pre_promotion_analysis, strategy.post_promotion_analysis)
    objects = [_object(_ARGO, "Rollout", rollout.name, rollout, _spec(rollout))]
    for analysis in analyses:
        if analysis and analysis.templates:
            declared = {
                **_non_empty({"args": [{"name": arg.name} for arg in analysis.args]}),
                **_analysis_spec(analysis),
            }
            objects.append(_object(_ARGO, "AnalysisTemplate", analysis.templates[0], rollout, declared))
    policy = _policy(rollout.policy) | _non_empty({"metrics": dict(_all_extras(rollout))})
    if policy:
        objects.append(
            _object(
                _BLUEGREEN, "RolloutPolicy", rollout.name, rollout, {"rolloutRef": {"name": rollout.name}, **policy}
            )
        )
    return objects + [
        _object("v1", "Service", service.name, rollout, _service(service)) for service in rollout.services
    ]


def _object(version: str, kind: str, name: str, rollout: Rollout, spec: JSON) -> dict[str, JSON]:
    namespace = {} if rollout.namespace == "default" else {"namespace": rollout.namespace}
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, **namespace}, "spec": spec}


def _spec(rollout: Rollout) -> dict[str, JSON]:
    labels = dict(rollout.template.get("metadata", {}).get("labels", {}))
    limits = _non_defaults(rollout, "successful_run_history_limit", "unsuccessful_run_history_limit")
    window = rollout.rollback_window_revisions
    return {
        **_non_defaults(
            rollout, "replicas", "min_ready_seconds", "progress_deadline_seconds", "progress_deadline_abort"
        ),
        **_non_defaults(rollout, "revision_history_limit", "paused"),
        **_non_empty({"analysis": limits, "rollbackWindow": {} if window is None else {"revisions": window}}),
        "selector": {"matchLabels": labels},
        "template": _plain(rollout.template),
        "strategy": {"blueGreen": _blue_green(rollout)},
    }


def _blue_green(rollout: Rollout) -> dict[str, JSON]:
    strategy = rollout.strategy
    blocks = {
        "prePromotionAnalysis": _block(strategy.pre_promotion_analysis),
        "postPromotionAnalysis": _block(strategy.post_promotion_analysis),
        "activeMetadata": _metadata(strategy.active_metadata),
        "previewMetadata": _metadata(strategy.preview_metadata),
    }
    return {
        "activeService": strategy.active_service,
        **_non_defaults(strategy, "preview_service", "preview_replica_count", "auto_promotion_enabled"),
        **_non_defaults(
            strategy, "auto_promotion_seconds", "scale_down_delay_seconds", "scale_down_delay_revision_limit"
        ),
        **_non_defaults(strategy, "abort_scale_down_delay_seconds", "max_unavailable", "anti_affinity"),
        **_non_empty(blocks),
    }


def _metadata(metadata: PodMetadata | None) -> dict[str, JSON]:
    return (
        _non_empty({"labels": _plain(metadata.labels), "annotations": _plain(metadata.annotations)}) if metadata else {}
    )


# Analyses.


def _block(analysis: Analysis | None) -> dict[str, JSON]:
    if analysis is None:
        return {}
    args = {"args": [_arg(arg) for arg in analysis.args]}
    if analysis.templates:
        return {"templates": [{"templateName": analysis.templates[0]}], **_non_empty(args)}
    return {**_non_empty(args), **_analysis_spec(analysis)}


def _analysis_spec(analysis: Analysis) -> dict[str, JSON]:
    dry = [{"metricName": f"^{metric.name}$"} for metric in analysis.metrics if metric.dry_run]
    kept = [
        {"metricName": f"^{metric.name}$", "limit": metric.retention}
        for metric in analysis.metrics
        if metric.retention != 10
    ]
    metrics = [_metric(metric) for metric in analysis.metrics]
    return {**_non_empty({"dryRun": dry, "measurementRetention": kept}), "metrics": metrics}


def _metric(metric: Metric) -> dict[str, JSON]:
    limits = ("failure_limit", "inconclusive_limit", "consecutive_error_limit", "consecutive_success_limit")
    times = {name: getattr(metric, name) for name in _TIMES}
    return {
        "name": metric.name,
        **{_camel(name.removesuffix("_seconds")): f"{value:g}s" for name, value in times.items() if value},
        **_non_defaults(metric, "count", *limits, "success_condition", "failure_condition"),
        "provider": {metric.provider: _plain(metric.query)},
    }


def _all_extras(rollout: Rollout) -> Iterator[tuple[str, JSON]]:
    strategy = rollout.strategy
    for where, analysis in (
        ("prePromotionAnalysis", strategy.pre_promotion_analysis),
        ("postPromotionAnalysis", strategy.post_promotion_analysis),
    ):
        for metric in analysis.metrics if analysis else ():
            assert analysis is not None
            template = analysis.templates[0] if analysis.templates else where
            entry = {**_non_defaults(metric, *_EXTRAS), "timeoutSeconds": metric.timeout_seconds}
            if metric.comparison is not None:
                entry["comparison"] = _non_defaults(metric.comparison, "direction", "tolerance", "confidence")
            if metric.sequential_test is not None:
                rates = ("acceptable_rate", "unacceptable_rate", "false_alarm_rate")
                entry["sequentialTest"] = _non_defaults(metric.sequential_test, *rates)
            yield f"{template}/{metric.name}", entry


def _arg(arg: Arg) -> dict[str, JSON]:
    if arg.secret is not None:
        return {"name": arg.name, "valueFrom": {"secretKeyRef": {"name": arg.secret.name, "key": arg.secret.key}}}
    if arg.pod_template_hash is not None:
        return {"name": arg.name, "valueFrom": {"podTemplateHashValue": str(arg.pod_template_hash)}}
    return {"name": arg.name, "valueFrom": {"fieldRef": {"fieldPath": arg.field}}}


# The policy, and Services.


def _policy(policy: RolloutPolicy) -> dict[str, JSON]:
    hooks = {str(point): [_hook(hook) for hook in policy.hooks if hook.point is point] for point in HookPoint}
    drain = {} if policy.drain_min_seconds == 5 else {"minSeconds": policy.drain_min_seconds}
    drain |= {} if policy.drain_max_seconds is None else {"maxSeconds": policy.drain_max_seconds}
    local = _non_defaults(policy.local, "command", "listen", "hosts")
    routers = [] if policy.routers == (RouterSpec(),) else [_router(router) for router in policy.routers]
    entry = {"routers": routers, "drain": drain, "hooks": _non_empty(hooks), "local": local}
    after = [{"name": needed.name, **_non_defaults(needed, "namespace", "version")} for needed in policy.after]
    scalars = _non_defaults(policy, "layer_deadline_seconds", "settle_seconds", "on_failure", "close_preview")
    return {**scalars, **_non_empty({**entry, "after": after})}


def _router(router: RouterSpec) -> dict[str, JSON]:
    entry: dict[str, JSON] = {router.kind: _plain(router.options), "name": router.name}
    if router.probe is not None:
        entry["probe"] = {
            "url": router.probe.url,
            **_non_defaults(router.probe, "header", "preview_url", "preview_headers"),
        }
    return entry


def _hook(hook: Hook) -> dict[str, JSON]:
    options = hook.options
    if hook.kind == "command":
        entry = {"command": list(options["argv"]), **_non_empty({"env": _pairs(hook, options.get("env", {}))})}
    else:
        headers = _non_empty({"headers": _pairs(hook, options.get("headers", {}))})
        entry = {"webhook": {**_plain(options), **headers}}
    settings = _non_defaults(hook, "deadline_seconds", "on_deadline", "on_failure", "always")
    return {"name": hook.name, **entry, **settings}


def _pairs(hook: Hook, pairs: Mapping[str, str]) -> list[dict[str, JSON]]:
    refs = {f"{{{{args.{name}}}}}": ref for name, ref in hook.secrets.items()}
    return [
        {"name": name, "valueFrom": {"secretKeyRef": {"name": refs[value].name, "key": refs[value].key}}}
        if value in refs
        else {"name": name, "value": value}
        for name, value in pairs.items()
    ]


def _service(service: Service) -> dict[str, JSON]:
    ports = [{"name": port.name, "port": port.port, "targetPort": port.target_port} for port in service.ports]
    return {"selector": dict(service.selector), "ports": ports}


# Values.


def _non_defaults(instance: Any, *names: str) -> dict[str, JSON]:
    """Return the fields `names` of an attrs object as a dict with camelCase keys, omitting those at their default."""
    fields = {attribute.name: attribute for attribute in type(instance).__attrs_attrs__}
    return {_camel(name): _plain(getattr(instance, name)) for name in names if not _is_default(instance, fields[name])}


def _is_default(instance: Any, field: Any) -> bool:
    default = field.default
    return bool(getattr(instance, field.name) == (default.factory() if hasattr(default, "factory") else default))


def _non_empty(entry: Mapping[str, JSON]) -> dict[str, JSON]:
    return {key: value for key, value in entry.items() if value}


def _camel(name: str) -> str:
    head, *rest = name.split("_")
    return head + "".join(part.capitalize() for part in rest)


def _plain(value: Any) -> JSON:
    """Convert a value to the plain dicts, lists and strings that YAML can represent."""
    if isinstance(value, Mapping):
        return {key: _plain(item) for key, item in value.items()}
    if isinstance(value, str):
        return str(value)
    if isinstance(value, Sequence):
        return [_plain(item) for item in value]
    return value
