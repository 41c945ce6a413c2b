"""Finds the provider of a metric, and lets it check its query."""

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
from bluegreen.manifests.syntax.problems import shortened
from bluegreen.plugins import METRICS, NoSuchPlugin, check_of, find, installed, secret_refs_of

FUNCTION = "function"
"""The provider of programs that import the library; it has no plugin."""
_JOB = "job"
_PREFIX = "bluegreen/"
_INSTEAD: Mapping[str, str] = {
    "kayenta": "compare both revisions: give the metric a comparison in a RolloutPolicy",
    "newRelic": "ask its NerdGraph API by web, with method: POST",
    "skywalking": "ask its GraphQL API by web, with method: POST",
    "wavefront": "ask its REST API by web",
}
"""What to use for those of Argo's providers that are not there."""


@frozen(eq=False)
class ProviderQuery:
    """A provider's name, and the place of its query.

    `success_condition` and `failure_condition` are the provider's defaults, or empty; `takes_s` is the longest time of
    one measurement in seconds, where the provider can tell. `secrets` have to be there, though the query does not name
    them as `secretKeyRef`. `gives_list`: the provider says that the result is a list for sure.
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
        """What the provider is asked."""
        query: dict[str, JSON] = self.at.value
        return query


def provider(at: Field) -> ProviderQuery:
    """The provider of a metric. Raises `Unreadable` when there is no such one, or it cannot be asked this."""
    here = _single_field(at, "a metric has one provider", "write prometheus: {...}, for instance")
    name = str(here.path[-1])
    if name == "plugin":
        here = _single_field(here, "a plugin has one name", f"write {_PREFIX}load: {{...}}, for instance")
        name = str(here.path[-1]).removeprefix(_PREFIX)
    there = sorted(installed(METRICS))
    if name not in (*there, FUNCTION):
        _refuse(here, name, there)
    mapping(here)
    if name == FUNCTION:
        return ProviderQuery(here, name)
    try:
        plugin = find(METRICS, name)
    except NoSuchPlugin as error:
        here.fail(str(error), "install what it needs", key=True)
    success, failure = (str(getattr(plugin, f"{one}_CONDITION", "")) for one in ("SUCCESS", "FAILURE"))
    return _checked(ProviderQuery(here, name, success, failure), plugin)


def _refuse(here: Field, name: str, there: Sequence[str]) -> NoReturn:
    if name in _INSTEAD:
        here.fail("this provider of Argo's is not supported", _INSTEAD[name], key=True)
    otherwise = f"there are: {', '.join(there)}"
    if "/" in name:
        here.fail("no such plugin is installed, and Argo's own, programs in Go, cannot be used", otherwise, key=True)
    here.fail("no such provider is installed", did_you_mean(name, dict.fromkeys(there), otherwise), key=True)


def _single_field(at: Field, message: str, remedy: str) -> Field:
    """The only field of a mapping."""
    keys = list(mapping(at))
    if len(keys) != 1:
        named = f"this names {shortened(', '.join(keys[:10]), 100)}" if keys else "this names none"
        at.fail(f"{message}, and {named}", remedy, key=True)
    return at.child(keys[0])


def _with_samples(value: JSON) -> JSON:
    """The value with a 1 for each placeholder, which fits wherever a text does."""
    if isinstance(value, dict):
        return {key: _with_samples(one) for key, one in value.items()}
    if isinstance(value, list):
        return [_with_samples(one) for one in value]
    return re.sub(r"\{\{[^{}]*\}\}", "1", value) if isinstance(value, str) else value


def _checked(asked: ProviderQuery, plugin: Any) -> ProviderQuery:
    """Lets the provider check its query, and adds what it knows of one that is fine."""
    if asked.name == _JOB:
        with suppress(Unreadable):
            job(evolve(asked.at, value=_with_samples(asked.at.value)))
    at = asked.at
    takes_s = getattr(plugin, "takes_s", None)
    gives_list = getattr(plugin, "gives_list", None)
    check = check_of(plugin)
    try:
        for problem in check(at.value) if check else ():
            at.descend(problem.path).error(problem.message, problem.remedy)
        if at.valid:
            return evolve(
                asked,
                takes_s=float(takes_s(at.value)) if takes_s else 0.0,
                secrets=tuple(ref for ref, needed in secret_refs_of(plugin, at.value).items() if needed),
                gives_list=bool(gives_list and gives_list(at.value)),
            )
    except Exception as error:
        at.error(f"the provider could not check this: {error}", "tell those who made it", key=True)
    return asked
