"""Deploys v1, and promotes v2 after a check of its preview. It listens on the ports 8080 and 8081.

The replicas of v2 keep running after it exits, and another engine would continue from `shop.db`. To clean up:

    python -c 'from shop_runtime import *; Processes(open_database("shop.db")).stop_all()'
    rm shop.db
"""

import asyncio
import sys
from urllib.request import urlopen

from shop_proxy import start_proxy
from shop_runtime import make_backend, open_database

from bluegreen import Engine, RevisionId, Rollout, Slot, release
from bluegreen.core.spec import BlueGreen, RolloutPolicy

PORTS = {Slot.ACTIVE: 8080, Slot.PREVIEW: 8081}
SERVER = """
import http.server, os, sys

class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(sys.argv[1].encode())

http.server.ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
"""


def shop(version: str) -> Rollout:
    container = {"name": "shop", "image": version, "command": [sys.executable, "-c", SERVER, version]}
    strategy = BlueGreen("shop", preview_service="preview", auto_promotion_enabled=False, scale_down_delay_seconds=0)
    policy = RolloutPolicy(settle_seconds=0, drain_min_seconds=1)  # New connections follow a switch at once.
    return Rollout("shop", strategy, {"spec": {"containers": [container]}}, replicas=2, policy=policy)


async def get(slot: Slot) -> str:
    url = f"http://127.0.0.1:{PORTS[slot]}/"
    return await asyncio.to_thread(lambda: urlopen(url, timeout=10).read().decode())


async def check(revision: RevisionId) -> bool:
    preview = await get(Slot.PREVIEW)
    print("active:", await get(Slot.ACTIVE), "preview:", preview)
    return preview == "v2"


async def main() -> None:
    db = open_database("shop.db")
    proxies = [await start_proxy(db, slot, port) for slot, port in PORTS.items()]
    async with Engine(shop("v1"), make_backend(db)) as engine:
        for version in ("v1", "v2"):
            report = await release(engine, shop(version), check=check, timeout_s=60)
            print(report.result, await get(Slot.ACTIVE))
        await engine.wait_until_retired(timeout_s=60)
    for proxy in proxies:
        proxy.close()


if __name__ == "__main__":
    asyncio.run(main())
