"""Analyses, which check metrics before and after a promotion. Names and defaults match Argo Rollouts."""

from __future__ import annotations

import re
from collections.abc import Mapping
from enum import StrEnum

from attrs import field, frozen

from bluegreen.core.spec.values import JSON, convert_enums, keys_only, without_models


class OnNoData(StrEnum):
    """How to count a measurement that returned no data. `skip` counts it as neither a success nor a failure."""

    INCONCLUSIVE = "inconclusive"
    FAIL = "fail"
    PASS = "pass"
    SKIP = "skip"


class Direction(StrEnum):
    """The direction in which a metric gets worse: `higher` for latency or errors, `lower` for success rates."""

    HIGHER = "higher"
    LOWER = "lower"
    EITHER = "either"


@frozen(field_transformer=convert_enums)
class Comparison:
    """A statistical comparison of the new revision's values with the active revision's.

    It uses the Mann-Whitney U test and the Hodges-Lehmann shift. It fails if, with the given `confidence`, the new
    values are worse in `direction` by more than `tolerance`. `tolerance` is a fraction of the active revision's median:
    0.25 means 25%. The default confidence, 0.98, is the same as in Kayenta.
    """

    direction: Direction = Direction.EITHER
    tolerance: float = field(default=0.25, converter=float)
    confidence: float = field(default=0.98, converter=float)


@frozen
class SequentialTest:
    """A sequential test that judges a metric by its numbers of errors and requests, instead of by a threshold.

    All three rates are fractions: 0.01 means 1%. A build with the `unacceptable_rate` of errors is rolled back. A build
    with the `acceptable_rate` is rolled back in at most `false_alarm_rate` of the analyses, if its errors are
    independent.
    """

    acceptable_rate: float = field(converter=float)
    unacceptable_rate: float = field(converter=float)
    false_alarm_rate: float = field(default=0.01, converter=float)


@frozen
class SecretKeyRef:
    """A reference to one key of a Secret. The value is read on demand, and is never stored or displayed."""

    name: str
    key: str


class PodTemplateHash(StrEnum):
    """The values of `podTemplateHashValue`, which sets an analysis argument to a revision's pod template hash.

    `Stable` selects the stable revision, and `Latest` selects the new one.
    """

    STABLE = "Stable"
    LATEST = "Latest"


@frozen(field_transformer=convert_enums)
class Arg:
    """An analysis argument whose value is resolved at measurement time.

    Exactly one of `pod_template_hash`, `field` and `secret` is set. `field` is a path in the Rollout under
    `spec.template`, as written in the manifest.
    """

    name: str
    pod_template_hash: PodTemplateHash | None = None
    field: str = ""
    secret: SecretKeyRef | None = None


@frozen(field_transformer=convert_enums)
class Metric:
    """A metric of an analysis, with its query, its schedule and its pass and fail conditions.

    `query` is the provider's configuration. In it, `{{args.NAME}}` refers to an `Arg` of the analysis, and
    `{{revision}}` to the revision being measured. With `{{revision}}`, both revisions are measured, and the conditions
    use `result.preview` and `result.active`. All other placeholders were substituted when the manifest was loaded.

    `success_condition` and `failure_condition` are as written in the manifest. A `count` of None means one measurement.
    A negative `failure_limit` disables that limit.

    These fields are extensions to Argo's:

    - `on_no_data`: how to count an empty result. If None, the condition decides if it can handle an empty result.
      Otherwise the metric waits for data up to `consecutive_error_limit` times in a row, and is then inconclusive.
    - `min_samples`: the number of real values required. None means 1, or 0 if `on_no_data` is `pass`.
    - `comparison`: a statistical comparison with the active revision.
    - `sequential_test`: a test of the result's `errors` and `requests`. Conditions, if there are any, apply as well.
    - `timeout_seconds`: the timeout for one measurement.
    - `error_backoff_seconds`: the delay after the first error. It doubles with each consecutive error.
    - `error_total_seconds`: retries stop after this long with only errors.
    """

    name: str
    provider: str
    query: Mapping[str, JSON] = field(factory=dict[str, JSON], converter=without_models, repr=keys_only)
    success_condition: str = ""
    failure_condition: str = ""
    count: int | None = None
    interval_seconds: float = field(default=0.0, converter=float)
    initial_delay_seconds: float = field(default=0.0, converter=float)
    failure_limit: int = 0
    inconclusive_limit: int = 0
    consecutive_error_limit: int = 4
    consecutive_success_limit: int = 0
    dry_run: bool = False
    retention: int = 10
    on_no_data: OnNoData | None = None
    min_samples: int | None = None
    comparison: Comparison | None = None
    timeout_seconds: float = field(default=30.0, converter=float)
    error_backoff_seconds: float = field(default=10.0, converter=float)
    error_total_seconds: float = field(default=300.0, converter=float)
    sequential_test: SequentialTest | None = None

    @property
    def wanted(self) -> int:
        """The number of measurements needed to complete the metric."""
        return self.count or 1

    @property
    def samples_wanted(self) -> int:
        """The number of measurements that must return data before the metric can have a verdict."""
        if self.min_samples is not None:
            return self.min_samples
        return 0 if self.on_no_data is OnNoData.PASS else 1

    @property
    def both(self) -> bool:
        """Whether the metric measures both the new revision and the active revision."""
        return self.comparison is not None or _mentions_revision(self.query)


def ignores_revision(metric: Metric) -> bool:
    """Return True if the metric has a comparison, but its query is the same for both revisions.

    Only `{{revision}}` differs between the two measurements. Arguments and image variables have one value for both.
    """
    return metric.comparison is not None and not _mentions_revision(metric.query)


def _mentions_revision(value: JSON) -> bool:
    if isinstance(value, str):
        return re.search(r"\{\{\s*revision\s*\}\}", value) is not None
    if isinstance(value, Mapping):
        return any(_mentions_revision(child) for child in value.values())
    return isinstance(value, list | tuple) and any(_mentions_revision(child) for child in value)


@frozen
class Analysis:
    """A set of metrics that are measured together. All must succeed, except those in dry-run mode.

    `templates` names the AnalysisTemplates that the metrics come from. `values` holds the arguments that were already
    substituted. Both are for display.
    """

    metrics: tuple[Metric, ...]
    args: tuple[Arg, ...] = ()
    templates: tuple[str, ...] = ()
    values: Mapping[str, str] = field(factory=dict[str, str], repr=keys_only)
