"""The result of a backtest. Its parts are defined beside the code that renders them."""

from __future__ import annotations

import os

from attrs import frozen

from bluegreen.reports.backtest.content import BacktestContent


@frozen
class Backtest(BacktestContent):
    """The result of `backtest`.

    - `rollout`: the rollout's name, or "" for an analysis without a rollout.
    - `analyses`: the analyses that have a metric with history, with the pre-promotion analysis first.
    - `excluded`: the start and end of each excluded period.
    - `warnings`: reasons to distrust the rates, such as data that is coarser than the interval.
    - `notes`: other facts about the data and the method.
    """

    def write(self, path: str | os.PathLike[str]) -> None:
        """Write the HTML report, and create missing parent directories.

        Raises `CommandError` if the name does not end with `.html` or `.htm`, and `OSError` if writing fails.
        """
        from bluegreen.reports.backtest import page

        page.write(self, path)
