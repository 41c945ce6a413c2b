"""Writes images as archives that `ctr images import` reads, because the node cannot pull any."""

from __future__ import annotations

import hashlib
import io
import json
import platform
import shutil
import tarfile
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from tests.cluster.cache import kept, once
from tests.cluster.programs import go
from tests.cluster.real_node import tools
from tests.cluster.real_node.subprocesses import run

# With the tag `latest`, the kubelet would try to pull an image.
PAUSE: Final = "localhost/pause:1"
APP: Final = "localhost/app:1"
"""The test application and BusyBox."""
APP_SOURCE: Final = Path(__file__).parent / "app"


def write_small_images(folder: Path) -> None:
    """Write the image of the pod sandbox, and the image of the test application."""
    busybox = busybox_layer()
    app = cached_layer("app", _add_app, APP_SOURCE)
    write_image(folder / "pause.tar", PAUSE, {"Cmd": ["/bin/sleep", "2147483647"]}, [busybox])
    write_image(folder / "app.tar", APP, {"Env": ["PATH=/bin"], "Cmd": ["app"]}, [busybox, app])


def busybox_layer() -> Path:
    """Return a layer with BusyBox's programs in `/bin`."""
    return cached_layer("busybox", _add_busybox, tools.unpacked("busybox-static").parent.name)


def cached_layer(name: str, fill: Callable[[Path], None], *sources: Path | str) -> Path:
    """Return a layer with the files that `fill` puts into a folder. It is built again if its code or sources change."""

    def build(folder: Path) -> None:
        (folder / "root").mkdir()
        fill(folder / "root")
        write_layer(folder / "layer.tar", folder / "root", ".")
        shutil.rmtree(folder / "root")

    return once(kept(f"layer-{name}", Path(fill.__code__.co_filename), *sources), build) / "layer.tar"


def write_layer(layer: Path, root: Path, *paths: str) -> None:
    """Write these paths below `root` as a layer. Every user can read them, whatever the umask was."""
    run("tar", "--create", "--file", layer, "--mode=a+rX", "--directory", root, *paths)


def write_image(archive: Path, tag: str, config: Mapping[str, Any], layers: Sequence[Path]) -> None:
    """Write an image in the format of `docker save`."""
    digests = []
    with tarfile.open(archive, "w", copybufsize=1 << 20) as tar:
        for layer in layers:
            with layer.open("rb") as content:
                digests.append(hashlib.file_digest(content, "sha256").hexdigest())
            tar.add(layer, f"{digests[-1]}.tar")
        architecture = {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
        rootfs = {"type": "layers", "diff_ids": [f"sha256:{digest}" for digest in digests]}
        documents = {
            "config.json": {"architecture": architecture, "os": "linux", "config": config, "rootfs": rootfs},
            "manifest.json": [{"Config": "config.json", "RepoTags": [tag], "Layers": tar.getnames()}],
        }
        for name, document in documents.items():
            encoded = json.dumps(document).encode()
            entry = tarfile.TarInfo(name)
            entry.size = len(encoded)
            tar.addfile(entry, io.BytesIO(encoded))


def _add_busybox(root: Path) -> None:
    (root / "bin").mkdir()
    busybox = shutil.copy(tools.unpacked("busybox-static") / "bin" / "busybox", root / "bin")
    for applet in set(run(busybox, "--list").split()) - {"busybox"}:
        (root / "bin" / applet).symlink_to("busybox")


def _add_app(root: Path) -> None:
    # With `netgo` the program is static. The image has no C library.
    go("build", "-tags=netgo", "-buildvcs=false", "-ldflags=-s -w", "-o", f"{root}/bin/app", module=str(APP_SOURCE))
