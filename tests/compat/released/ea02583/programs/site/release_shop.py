"""Releases two versions with the adapters of `shop_runtime`, as in the manual."""

import asyncio
import sys
from urllib.request import urlopen

from shop_runtime import Database, Slot, backend, free_port, serve

from bluegreen import Engine, RevisionId, Rollout, release
from bluegreen.spec import BlueGreen, RolloutPolicy

SERVER = """
import http.server, os, sys
class Shop(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(sys.argv[1].encode())
    def log_message(self, *_): pass
http.server.ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Shop).serve_forever()
"""


def shop(version: str) -> Rollout:
    container = {"name": "shop", "image": version, "command": [sys.executable, "-c", SERVER, version]}
    strategy = BlueGreen("shop", preview_service="preview", auto_promotion_enabled=False, scale_down_delay_seconds=0)
    policy = RolloutPolicy(settle_seconds=0, drain_min_seconds=1)  # every new connection follows the switch at once
    return Rollout("shop", strategy, {"spec": {"containers": [container]}}, replicas=2, policy=policy)


async def main() -> None:
    ports = {slot: free_port() for slot in Slot}
    proxies = [await serve(Database("shop.db"), slot, port) for slot, port in ports.items()]

    async def ask(slot: Slot) -> str:
        url = f"http://127.0.0.1:{ports[slot]}/"
        return await asyncio.to_thread(lambda: urlopen(url, timeout=10).read().decode())

    async def check(revision: RevisionId) -> bool:
        assert await ask(Slot.ACTIVE) == "v1"
        return await ask(Slot.PREVIEW) == "v2"

    async with Engine(shop("v1"), backend("shop.db")) as engine:
        for version in ("v1", "v2"):
            report = await release(engine, shop(version), check=check, timeout_s=60)
            assert (report.result, await ask(Slot.ACTIVE)) == ("released", version)
        await engine.wait_until_retired(timeout_s=60)
    for proxy in proxies:
        proxy.close()
