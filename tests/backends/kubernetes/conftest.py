"""The tests of this folder have a real cluster: the one that all such folders share."""

from __future__ import annotations

import pytest


def pytest_configure(config: pytest.Config) -> None:
    """Loads the cluster's fixtures, unless another folder has done so."""
    config.pluginmanager.import_plugin("tests.cluster.fixtures")
