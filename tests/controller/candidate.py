"""A process that stands for election, and says when it might write.

    python -m tests.controller.candidate KUBECONFIG NAMESPACE LASTS_S

prints a moment, of a clock that all processes of the machine share, whenever it finds that it leads. SIGTERM ends it.
"""

import asyncio
import signal
import sys
import time

from bluegreen.backends.kubernetes.client.api import connect
from bluegreen.controller.runtime.leader_election import LeaderElector


def say(what: object) -> None:
    """A line, at once."""
    sys.stdout.write(f"{what}\n")
    sys.stdout.flush()


async def main(kubeconfig: str, namespace: str, lasts_s: str) -> None:
    """Until SIGTERM."""
    told = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, told.set)
    async with connect(kubeconfig=kubeconfig) as api, LeaderElector(api, namespace, lasts_s=float(lasts_s)) as elector:
        say("here")
        while not told.is_set():
            moment = time.monotonic()  # first: else a stall between the two would date an old answer anew
            if elector.leads():
                say(moment)
            await asyncio.sleep(0.01)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
