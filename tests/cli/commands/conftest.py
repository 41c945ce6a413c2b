"""Some tests of this folder use the shared test cluster."""


def pytest_configure(config):
    config.pluginmanager.import_plugin("tests.cluster.fixtures")
