"""Where the values of a rollout's policy come from, as `lint` and `get` say it."""

from __future__ import annotations

from collections.abc import Mapping

from bluegreen.core.spec import JSON, PolicySource, PolicyValue

_FROM = {
    PolicySource.ROLLOUT: "its own policy",
    PolicySource.NAMESPACE: "the default for its namespace",
    PolicySource.CLUSTER: "the default for the cluster",
    PolicySource.BUILT_IN: "built in",
}


def policy_lines(values: Mapping[str, PolicyValue]) -> list[str]:
    """What each source says of a rollout's policy; nothing if no default counts for it."""
    sources = {one.source for one in values.values()}
    if not sources & {PolicySource.NAMESPACE, PolicySource.CLUSTER}:
        return []
    lines = list[str]()
    for source in (one for one in PolicySource if one in sources):
        said = (f"{name} {_shown(one.value)}" for name, one in values.items() if one.source is source)
        lines.append(f"{_FROM[source]}: {', '.join(said)}")
    return lines


def _shown(value: JSON) -> str:
    return f"{value:g}" if isinstance(value, float) else "none" if value is None else str(value)


def policy_data(values: Mapping[str, PolicyValue]) -> dict[str, JSON]:
    """The values by their names as JSON."""
    return {name: {"value": one.value, "source": str(one.source)} for name, one in values.items()}
