"""Loads analysis templates without a rollout, as a backtest does."""

from collections.abc import Mapping
from pathlib import Path

from bluegreen.core.spec import Analysis
from bluegreen.manifests.assemble import assemble_analysis
from bluegreen.manifests.syntax.files import from_paths
from bluegreen.manifests.syntax.problems import ProblemList


def read_analysis(path: Path, args: Mapping[str, str]) -> Analysis:
    problems = ProblemList()
    return assemble_analysis(str(path), from_paths([path], problems), args, problems)
