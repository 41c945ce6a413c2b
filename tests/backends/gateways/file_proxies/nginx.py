"""nginx: a recent one from conda-forge, and the older one from Debian."""

import grp
import os
import pwd
import re
import signal
from pathlib import Path
from typing import Any

from bluegreen.backends.gateways.nginx import Nginx
from bluegreen.core.snapshot import Slot
from tests.backends.gateways.file_proxies.proxy import LOGIN, Proxy, takeover_file
from tests.cluster import conda
from tests.metrics.servers.running import Server, needed
from tests.support.manual import documented_file


def _worker_user() -> str:
    """Return the `user` directive for root. conda-forge's nginx defaults to the group `nobody`, which Debian lacks."""
    return f"user nobody {grp.getgrgid(pwd.getpwnam('nobody').pw_gid).gr_name}; " if os.geteuid() == 0 else ""


class NginxProxy(Proxy):
    """One nginx."""

    kind = Nginx
    temporary = ("client_body", "proxy", "fastcgi", "scgi", "uwsgi")
    """The modules that it has, and that want a folder."""

    @property
    def file(self) -> Path:
        """What the configuration includes."""
        return self.folder / "shop.conf"

    def program(self) -> str:
        """Return the path of the nginx executable, or skip the test if it is not installed."""
        return conda.required("nginx")

    def options(self) -> dict[str, Any]:
        return {
            "file": str(self.file),
            "pid": str(self.folder / "nginx.pid"),
            "status": f"http://127.0.0.1:{self.admin}/.bluegreen",
        }

    def configure(self) -> Server:
        main = documented_file("nginx", "/etc/nginx/nginx.conf")
        places = {
            "/etc/nginx/bluegreen": self.folder,
            "listen 8080;": f"listen 127.0.0.1:{self.ports[Slot.PREVIEW]};",
            "listen 80;": f"listen 127.0.0.1:{self.ports[Slot.ACTIVE]};",
            "127.0.0.1:8081": f"127.0.0.1:{self.admin}",
        }
        paths = "".join(f"{one}_temp_path {self.folder}/{one};" for one in self.temporary)
        main = self.here(main, **places).replace("http {", f"http {{ access_log off; {paths}")
        (self.folder / "nginx.conf").write_text(
            f"{_worker_user()}daemon off; worker_processes 1; pid {self.folder}/nginx.pid; "
            f"events {{}}\nerror_log {self.folder}/notices.log notice;\nerror_log stderr;\n{main}"
        )
        self.file.write_text(documented_file("nginx", "/etc/nginx/bluegreen/shop.conf"))
        (self.folder / "var/log/nginx").mkdir(parents=True)  # conda-forge's default error log, which `nginx -T` opens
        command = [self.program(), "-p", str(self.folder), "-e", "stderr", "-c", str(self.folder / "nginx.conf")]
        return Server(command, f"http://127.0.0.1:{self.admin}/.bluegreen", self.folder)

    def add_existing_application(self, address: str) -> None:
        self.add_before("server {", f"upstream legacy {{ server {address} max_fails=3; }}")
        forward = "proxy_pass http://$shop_active; proxy_set_header Host $host;"
        self.add_before(
            "location / {",
            f'location /admin {{ if ($http_authorization != "{LOGIN}") {{ return 401; }} {forward} }}',
            f"location /internal {{ allow 192.0.2.0/24; deny all; {forward} }}",
            f"location /old/ {{ rewrite ^/old(.*) $1 break; {forward} }}",
        )
        self.file.write_text(takeover_file("nginx", "nginx"))

    def add_before(self, text: str, *directives: str) -> None:
        """Insert directives into `nginx.conf`, before the first occurrence of `text`."""
        main = self.folder / "nginx.conf"
        main.write_text(main.read_text().replace(text, "\n".join((*directives, text)), 1))

    def with_other_application(self, text: str, address: str | None) -> str:
        added = f"upstream shop-api {{ server {address}; }}\n" if address else ""
        return re.sub(r"upstream shop-api .*\n", "", text) + added

    async def route_directly(self, pool: str) -> None:
        self.add_before("location / {", f"location /direct {{ proxy_pass http://{pool}; }}")
        self.told()

    def edited(self, text: str, slot: Slot, pool: str) -> str:
        return re.sub(rf'(\$shop_{slot} {{ default) "[^"]*"', rf'\1 "{pool}"', text)

    def reloads(self) -> int:
        """Return how often nginx has been told to reload, according to its log."""
        return (self.folder / "notices.log").read_text().count("(SIGHUP) received")

    def told(self) -> None:
        os.kill(int((self.folder / "nginx.pid").read_text()), signal.SIGHUP)


class DebianNginxProxy(NginxProxy):
    """One that is too old for `keepalive_min_timeout`: 1.22 in Debian 12, 1.26 in Debian 13."""

    def program(self) -> str:
        return needed("nginx", "nginx")

    def configure(self) -> Server:
        server, main = super().configure(), self.folder / "nginx.conf"
        main.write_text(self.here(main.read_text(), **{"keepalive_min_timeout 75s;": ""}))
        return server
