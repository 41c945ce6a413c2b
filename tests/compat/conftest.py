"""Some tests of this folder have the real cluster that others share."""

import tarfile

import pytest

from tests.compat.releases import RELEASED


def pytest_configure(config):
    """Loads the cluster's fixtures, unless another folder has done so."""
    for plugin in ("tests.cluster.fixtures", "tests.controller.world"):
        config.pluginmanager.import_plugin(plugin)


@pytest.fixture(scope="module")
def unpacked(tmp_path_factory):
    """A folder with the stored states, by release and then by situation."""
    folder = tmp_path_factory.mktemp("situations")
    for path in RELEASED.glob("*/situations.tar.gz"):
        with tarfile.open(path) as archive:
            archive.extraction_filter = lambda member, _: member.replace(uid=None, gid=None, deep=False)
            archive.extractall(folder / path.parent.name)
    return folder
