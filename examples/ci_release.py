"""A CI job that releases an image on Kubernetes and ends with what became of it: no controller, no CRD.

    python -m examples.ci_release MANIFEST IMAGE

It promotes by itself what the manifest's analysis has passed. When it fails, traffic is back where it was before this
ends, and the exit code is 1.
"""

from __future__ import annotations

import asyncio
import sys

from attrs import evolve

from bluegreen import Engine, load, metrics, release
from bluegreen.backends import kubernetes


async def main(manifest: str, image: str) -> int:
    """Releases the image as the manifest says; the exit code."""
    rollout = load(manifest).with_image(image)
    rollout = evolve(rollout, strategy=evolve(rollout.strategy, auto_promotion_enabled=True))  # nobody is there to ask
    async with (
        kubernetes.connection() as cluster,
        kubernetes.backend_for(rollout, cluster) as backend,
        kubernetes.backend_for(rollout, cluster, drive=False) as looking,
        metrics.connect(rollout, looking.workloads, services=await kubernetes.addresses(cluster, rollout)) as providers,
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
