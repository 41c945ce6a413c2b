"""Traefik, from conda-forge."""

import re
from pathlib import Path
from typing import Any, ClassVar

import yaml

from bluegreen.backends.gateways.traefik import Traefik
from bluegreen.core.snapshot import Slot
from tests.backends.gateways.file_proxies.proxy import Proxy, takeover_file
from tests.cluster import conda
from tests.metrics.servers.running import Server
from tests.support.manual import documented_file
from tests.support.waiting import until

OFFLINE = "global: {checkNewVersion: false, sendAnonymousUsage: false}\n"


def manual_file(name: str) -> str:
    """The file of this name below /etc/traefik, as the manual shows it."""
    return documented_file("traefik", f"/etc/traefik/{name}")


def _router(path: str, service: str) -> dict[str, Any]:
    return {"entryPoints": ["web"], "rule": f"PathPrefix(`/{path}`)", "service": service}


class TraefikProxy(Proxy):
    """One Traefik."""

    kind = Traefik
    preview: ClassVar = {"X-Preview": "yes"}
    throttle = "0s"

    @property
    def file(self) -> Path:
        """What has the rollout's services."""
        return self.folder / "dynamic" / "shop.yaml"

    def options(self) -> dict[str, Any]:
        return {"file": str(self.file), "api": f"http://127.0.0.1:{self.admin}"}

    def configure(self) -> Server:
        self.file.parent.mkdir()
        for name in ("dynamic/routers.yaml", "dynamic/shop.yaml"):
            (self.folder / name).write_text(manual_file(name))
        places = {
            "/etc/traefik": self.folder,
            '":80"': f'"127.0.0.1:{self.ports[Slot.ACTIVE]}"',
            "127.0.0.1:8080": f"127.0.0.1:{self.admin}",
            "Duration: 0s": f"Duration: {self.throttle}",
        }
        (self.folder / "traefik.yaml").write_text(OFFLINE + self.here(manual_file("traefik.yaml"), **places))
        command = [conda.required("traefik"), f"--configFile={self.folder}/traefik.yaml"]
        return Server(command, f"http://127.0.0.1:{self.admin}/api/http/services/shop_active@file", self.folder)

    def add_existing_application(self, address: str) -> None:
        services = {"legacy": {"loadBalancer": {"servers": [{"url": f"http://{address}"}]}}}
        middlewares = {
            "admin": {"basicAuth": {"users": ["ann:{SHA}qUqP5cyxm6YcTAhz05Hph5gvu9M="]}},
            "internal": {"ipAllowList": {"sourceRange": ["192.0.2.0/24"]}},
            "old": {"stripPrefix": {"prefixes": ["/old"]}},
        }
        routers = {name: _router(name, "shop_active") | {"middlewares": [name]} for name in middlewares}
        document = {"http": {"services": services, "middlewares": middlewares, "routers": routers}}
        self.file.with_name("legacy.yaml").write_text(yaml.safe_dump(document))
        self.file.write_text(takeover_file("traefik", "yaml"))

    def with_other_application(self, text: str, address: str | None) -> str:
        if address:
            return f"{text}    shop-api: {{loadBalancer: {{servers: [{{url: 'http://{address}'}}]}}}}\n"
        return re.sub(r"    shop-api:.*\n(      .*\n)*", "", text)

    async def route_directly(self, pool: str) -> None:
        document = {"http": {"routers": {"direct": _router("direct", pool)}}}
        self.file.with_name("direct.yaml").write_text(yaml.safe_dump(document))
        router = self.router()

        async def is_loaded() -> bool:
            return pool in await router.direct_routes([pool])

        await until(is_loaded)

    def edited(self, text: str, slot: Slot, pool: str) -> str:
        found = yaml.safe_load(text)
        found["http"]["services"][f"shop_{slot}"]["weighted"]["services"][0]["name"] = pool
        return yaml.safe_dump(found)
