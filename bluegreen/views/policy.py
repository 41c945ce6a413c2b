"""Shows where each value of a rollout's policy comes from, for `lint` and `get`."""

from __future__ import annotations

from collections.abc import Mapping

from bluegreen.core.spec import JSON, PolicySource, PolicyValue

_SOURCE_NAMES = {
    PolicySource.ROLLOUT: "rollout policy",
    PolicySource.NAMESPACE: "namespace default",
    PolicySource.CLUSTER: "cluster default",
    PolicySource.BUILT_IN: "built in",
}


def policy_lines(values: Mapping[str, PolicyValue]) -> list[str]:
    """Return lines that show where the policy's values come from, such as the namespace's default policy.

    There is one line per source, with the values that it sets. The result is empty if no default policy applies.
    """
    sources = {setting.source for setting in values.values()}
    if not sources & {PolicySource.NAMESPACE, PolicySource.CLUSTER}:
        return []
    lines = list[str]()
    for source in (source for source in PolicySource if source in sources):
        settings = (f"{name} {_format(setting.value)}" for name, setting in values.items() if setting.source is source)
        lines.append(f"{_SOURCE_NAMES[source]}: {', '.join(settings)}")
    return lines


def _format(value: JSON) -> str:
    return f"{value:g}" if isinstance(value, float) else "none" if value is None else str(value)


def policy_data(values: Mapping[str, PolicyValue]) -> dict[str, JSON]:
    """Return each policy value and its source as JSON values, by field name."""
    return {name: {"value": setting.value, "source": str(setting.source)} for name, setting in values.items()}
