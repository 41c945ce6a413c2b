"""Gives a page of the manual its own cluster with real pods.

The node cannot pull images. Each public image that the pages release is therefore a stand-in under the same name:
BusyBox's web server, with the words of the real image's start page and the output of its `nginx -v`.
"""

from __future__ import annotations

from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from tests.cluster import conda
from tests.cluster.cache import Missing
from tests.cluster.real_node.images import busybox_layer, write_image, write_layer
from tests.cluster.real_node.node import RealNode, running_node, unsupported

START_PAGES: Final = {"nginx:1.27": "Welcome to nginx!", "nginx:1.28": "Welcome to nginx!", "httpd:2.4": "It works!"}
SERVE: Final = "trap exit TERM; httpd -f -p 80 -h /www & wait"
"""Without the trap, PID 1 would ignore SIGTERM, and each pod would take its whole grace period to stop."""


@contextmanager
def real_pods() -> Generator[dict[str, str]]:
    """Start an empty cluster, move this thread into its network, and yield the variables for the page's shell."""
    if reason := unsupported():
        raise Missing(reason)
    with running_node() as node:
        for image, start_page in START_PAGES.items():
            _load_stand_in(node, image, start_page)
        with node.network.entered():
            yield {"PATH": str(conda.find("kubectl").parent), "KUBECONFIG": str(node.kubeconfig)}


def _load_stand_in(node: RealNode, image: str, start_page: str) -> None:
    program, _, version = image.partition(":")
    with TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "www").mkdir()
        (folder / "www" / "index.html").write_text(f"<h1>{start_page}</h1>\n")
        (folder / "sbin").mkdir()
        (folder / "sbin" / program).write_text(f"#!/bin/sh\necho {program} version: {program}/{version}.0\n")
        (folder / "sbin" / program).chmod(0o755)
        write_layer(folder / "layer.tar", folder, "www", "sbin")
        config = {"Env": ["PATH=/bin:/sbin"], "Cmd": ["sh", "-c", SERVE]}
        write_image(folder / "image.tar", image, config, [busybox_layer(), folder / "layer.tar"])
        node.ctr("images", "import", folder / "image.tar")
