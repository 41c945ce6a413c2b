"""A CI job that releases an image on Kubernetes and exits with the result. It needs no controller and no CRD.

    python -m examples.ci_release MANIFEST IMAGE

The revision is promoted once the manifest's analysis and the smoke test have passed. If the release fails or the job is
cancelled, traffic is rolled back before the job exits. The job must be able to reach the preview Service.
"""

import logging
import sys
from urllib.request import urlopen

import bluegreen


def smoke_test(revision: str, preview_url: str) -> bool:
    """Return True if the preview answers. An exception, such as an HTTP error, fails the release too."""
    with urlopen(preview_url, timeout=10) as response:
        return bool(response.status == 200)


def main(manifest: str, image: str) -> int:
    """Release the image using the manifest, and return the exit code."""
    report = bluegreen.deploy(manifest, image=image, backend="kubernetes", check=smoke_test, timeout_s=900)
    print(report)
    return report.exit_code


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO)
    sys.exit(main(*sys.argv[1:3]))
