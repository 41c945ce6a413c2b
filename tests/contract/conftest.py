"""The modes on the real control plane use the cluster that all folders share."""

import pytest


def pytest_configure(config: pytest.Config) -> None:
    """Load the cluster's fixtures, unless another folder has done so."""
    config.pluginmanager.import_plugin("tests.cluster.fixtures")
    config.pluginmanager.import_plugin("tests.controller.world")
