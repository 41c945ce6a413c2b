"""A job on one machine that is stopped while it waits for the scale-down."""

import pytest

from tests.cli.support import Cli, Manifest, read_until

pytestmark = [pytest.mark.real, pytest.mark.search]


def test_it_has_succeeded(cli: Cli, manifest: Manifest) -> None:
    cli("run", "-f", manifest.write())
    second = manifest.write("shop:v2", strategy={"scaleDownDelaySeconds": 600})
    job = cli.start("run", "-f", second, "--abort-on-stop")
    read_until(job, "the scale-down delay")
    job.terminate()
    assert (job.wait(60), manifest.live()) == (0, "shop:v2")
