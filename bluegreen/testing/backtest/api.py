"""The `backtest` function."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Mapping
from datetime import datetime, timedelta, tzinfo

from bluegreen.core.spec import Analysis, Rollout
from bluegreen.manifests import Loaded
from bluegreen.testing.backtest.results import Backtest


def backtest(
    policy: Rollout | Analysis | Loaded | str | os.PathLike[str],
    *,
    name: str | None = None,
    data: Mapping[str, str | os.PathLike[str]] | None = None,
    last: str | timedelta | None = None,
    end: str | datetime | None = None,
    args: Mapping[str, str] | None = None,
    inject: Iterable[str] = (),
    exclude: Iterable[str | tuple[str | datetime, str | datetime]] = (),
    step: str | timedelta | None = None,
    timezone: str | tzinfo | None = None,
    secrets_dir: str | os.PathLike[str] | None = None,
    on_progress: Callable[[int, int, str], None] | None = None,
) -> Backtest:
    """Replay the analyses of a policy over recorded metrics, starting at many different times.

    - `policy`: a manifest's path, the result of `manifests.read`, a rollout, or one analysis. `name` selects one of
      several rollouts in a manifest.
    - `data`: a CSV file for each metric, by the metric's name. A name applies to both analyses, unless it is written
      as `prePromotionAnalysis/NAME` or `postPromotionAnalysis/NAME`.
    - `last`, `end`: the period to replay, such as `14d`. Only with `last` are Prometheus metrics without a file read
      from their server. The period ends now, or with the files if no server is read.
    - `args`: new values for the analyses' arguments. An argument with a literal value is substituted when the manifest
      is loaded, so to change it, pass a path or the result of `manifests.read`. The name `revision` sets
      `{{revision}}`. For a revision's hash, the value `*` selects all revisions.
    - `inject`: regressions, such as `latency=*1.2`, `errors=+0.05`, `success=-0.02` or `smoke.p99=*2`.
    - `exclude`: periods to leave out, each as `START/END` or as a pair of times.
    - `step`: the time between the starts of two runs. The default is the shortest interval of the analysis.
    - `timezone`: the zone of times that have none, such as `Europe/Berlin`. The default is UTC.
    - `secrets_dir`: the directory with the secrets that a Prometheus query needs, as files `NAME/KEY`.
    - `on_progress`: called with the work done, the total, and a description. Its exceptions stop the backtest.

    Only Prometheus is ever contacted. No Job, command, web check or load generator is run.

    Raises `SpecError` if an argument or a file is invalid, or if no metric has history. Raises `BackendError` if
    Prometheus cannot be read.
    """
    raise NotImplementedError
