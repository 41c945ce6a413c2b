"""Look up the provider of a metric, and have it validate the metric's query."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, NoReturn

from attrs import evolve, frozen

from bluegreen.core.spec import JSON, SecretKeyRef
from bluegreen.errors import did_you_mean
from bluegreen.manifests.schema.fields import Field, Unreadable, mapping
from bluegreen.manifests.schema.pod import job
from bluegreen.manifests.schema.table import reads, reference
from bluegreen.manifests.syntax.problems import shortened
from bluegreen.plugins import METRICS, NoSuchPlugin, find, installed
from bluegreen.ports.abilities import (
    DefaultFailureCondition,
    DefaultSuccessCondition,
    ListProvider,
    SlowProvider,
    check_of,
    has_ability,
    secret_refs_of,
)

FUNCTION = "function"
"""The name of the provider that calls a Python function in a program that imports bluegreen. It has no plugin."""
_JOB = "job"
PLUGIN_PREFIX = "bluegreen/"
_ALTERNATIVES: Mapping[str, str] = {
    "kayenta": "to compare both revisions (preview and active), set `comparison` for this metric in a RolloutPolicy",
    "newRelic": "query New Relic's NerdGraph API with the web provider and method: POST",
    "skywalking": "query SkyWalking's GraphQL API with the web provider and method: POST",
    "wavefront": "query Wavefront's REST API with the web provider",
}
"""The suggested alternative for each unsupported Argo provider."""


@frozen(eq=False)
class ProviderQuery:
    """The provider of a metric, and the manifest field that holds its query.

    - `success_condition` and `failure_condition`: the provider's default conditions, or empty.
    - `takes_s`: the maximum duration of one measurement in seconds, if the provider knows it.
    - `secrets`: required secrets that the query does not list as a `secretKeyRef`.
    - `gives_list`: whether the provider guarantees that the result is a list.
    """

    at: Field
    name: str
    success_condition: str = ""
    failure_condition: str = ""
    takes_s: float = 0.0
    secrets: tuple[SecretKeyRef, ...] = ()
    gives_list: bool = False

    @property
    def query(self) -> dict[str, JSON]:
        """The provider's configuration, as written in the metric."""
        query: dict[str, JSON] = self.at.value
        return query


@reads(reference("MetricProvider"))
def provider(at: Field) -> ProviderQuery:
    """Read a metric's `provider` field. Raises `Unreadable` if the provider is unknown or the field is malformed."""
    query = _single_field(at, "expected exactly one provider", "for example, write prometheus: {...}")
    name = str(query.path[-1])
    if name == "plugin":
        query = _single_field(query, "expected exactly one plugin", f"for example, write {PLUGIN_PREFIX}load: {{...}}")
        name = str(query.path[-1]).removeprefix(PLUGIN_PREFIX)
    elif name == "prometheus":
        _warn_of_dropped_queries(query)
    available = sorted(installed(METRICS))
    if name not in (*available, FUNCTION):
        _reject_provider(query, name, available)
    mapping(query)
    if name == FUNCTION:
        return ProviderQuery(query, name)
    try:
        plugin = find(METRICS, name)
    except NoSuchPlugin as error:
        query.fail(str(error), "install the provider's dependencies", key=True)
    success = str(plugin.SUCCESS_CONDITION) if has_ability(plugin, DefaultSuccessCondition) else ""
    failure = str(plugin.FAILURE_CONDITION) if has_ability(plugin, DefaultFailureCondition) else ""
    return _validate_query(ProviderQuery(query, name, success, failure), plugin)


def _warn_of_dropped_queries(query: Field) -> None:
    """Warn about `queries` under Argo's own key for Prometheus. Argo's CRDs keep unknown fields only under `plugin`."""
    if query.child("queries").value and str(query.document.value.get("apiVersion")).startswith("argoproj.io/"):
        message = "Argo's CRDs do not have this field, so a cluster with those CRDs rejects or drops it"
        remedy = f"write the provider as plugin: {{{PLUGIN_PREFIX}prometheus: {{...}}}}"
        query.child("queries").warn(message, remedy, key=True, rule="needs-plugin-form")


def _reject_provider(query: Field, name: str, available: Sequence[str]) -> NoReturn:
    if name in _ALTERNATIVES:
        query.fail("bluegreen does not support this Argo Rollouts provider", _ALTERNATIVES[name], key=True)
    otherwise = f"these providers are available: {', '.join(available)}"
    if "/" in name:
        query.fail("this metric plugin is not installed, and Argo's Go plugins are not supported", otherwise, key=True)
    remedy = did_you_mean(name, dict.fromkeys(available), otherwise)
    query.fail("no metric provider with this name is installed", remedy, key=True)


def _single_field(at: Field, message: str, remedy: str) -> Field:
    """Return the only field of a mapping. Report an error and raise `Unreadable` if there is not exactly one."""
    keys = list(mapping(at))
    if len(keys) != 1:
        named = shortened(", ".join(keys[:10]), 100) if keys else "none"
        at.fail(f"{message}, found {named}", remedy, key=True)
    return at.child(keys[0])


def _with_samples(value: JSON) -> JSON:
    """Replace every `{{...}}` placeholder with `1`, so that a Job can be validated before its arguments are known."""
    if isinstance(value, dict):
        return {key: _with_samples(child) for key, child in value.items()}
    if isinstance(value, list):
        return [_with_samples(child) for child in value]
    return re.sub(r"\{\{[^{}]*\}\}", "1", value) if isinstance(value, str) else value


def _validate_query(provider_query: ProviderQuery, plugin: Any) -> ProviderQuery:
    """Have the metric provider `plugin` validate the query, and report the problems that it finds.

    If the query is valid, the returned copy also says how long a measurement takes, which secrets it needs, and whether
    its result is a list.
    """
    if provider_query.name == _JOB:
        with suppress(Unreadable):
            job(evolve(provider_query.at, value=_with_samples(provider_query.at.value)))
    at = provider_query.at
    check = check_of(plugin)
    try:
        for problem in check(at.value) if check else ():
            at.descend(problem.path).error(problem.message, problem.remedy)
        if at.valid:
            return evolve(
                provider_query,
                takes_s=float(plugin.takes_s(at.value)) if has_ability(plugin, SlowProvider) else 0.0,
                secrets=tuple(ref for ref, needed in secret_refs_of(plugin, at.value).items() if needed),
                gives_list=has_ability(plugin, ListProvider) and bool(plugin.gives_list(at.value)),
            )
    except Exception as error:
        at.error(
            f"the provider failed while validating this query: {error}",
            "report this to the provider's authors",
            key=True,
        )
    return provider_query
