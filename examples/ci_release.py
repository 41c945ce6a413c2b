"""A CI job that releases an image on Kubernetes and exits with the result. It needs no controller and no CRD.

    python -m examples.ci_release MANIFEST IMAGE

The revision is promoted automatically once the manifest's analysis passes. If the release fails, traffic is rolled back
before the job exits with code 1.
"""

from __future__ import annotations

import asyncio
import sys

from attrs import evolve

from bluegreen import Engine, load, metrics, release
from bluegreen.backends import kubernetes


async def main(manifest: str, image: str) -> int:
    """Release the image using the manifest, and return the exit code."""
    rollout = load(manifest).with_image(image)
    rollout = evolve(rollout, strategy=evolve(rollout.strategy, auto_promotion_enabled=True))  # CI has no operator.
    async with (
        kubernetes.connection() as cluster,
        kubernetes.backend_for(rollout, cluster) as backend,
        kubernetes.backend_for(rollout, cluster, drive=False) as read_only,
        metrics.connect(
            rollout, read_only.workloads, services=await kubernetes.addresses(cluster, rollout)
        ) as providers,
        Engine(rollout, evolve(backend, metrics=providers)) as engine,
    ):
        report = await release(engine, rollout, timeout_s=600, by="ci")
        print(f"{image} was {report.result}. {report.why}".strip())
        if report.result != "released":
            return 1
        await engine.wait_until_retired(timeout_s=600)
    return 0


if __name__ == "__main__":
    sys.exit(asyncio.run(main(*sys.argv[1:3])))
