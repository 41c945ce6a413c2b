"""Builds the controller's image from the checkout, by running the instructions of deploy/Containerfile.

The base image cannot be pulled. conda-forge's Python under /srv/python, with Debian's C and C++ libraries, replaces it.
An instruction that this module does not implement is an error, so the image cannot silently differ from the real one.
"""

from __future__ import annotations

import json
import os
import re
import shutil
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from tests.cluster import conda
from tests.cluster.cache import kept, once
from tests.cluster.process import ROOT
from tests.cluster.real_node import tools
from tests.cluster.real_node.images import cached_layer, write_image, write_layer
from tests.cluster.real_node.subprocesses import run

CONTROLLER: Final = "localhost/bluegreen:checkout"
PYTHON: Final = "3.14"
BUILD_STAGE: Final = f"FROM python:{PYTHON}-slim AS build"
FINAL_STAGE: Final = f"FROM python:{PYTHON}-slim"
COPY_SOURCE: Final = "COPY bluegreen bluegreen"
"""The result of the instructions before this one is cached."""
LIBRARIES: Final = ("libc6", "libgcc-s1", "libstdc++6")
"""Without the last two the controller becomes ready, but cannot evaluate any condition."""
UNUSED: Final = ("test", "idlelib", "*.a", "libicu*", "tcl8*", "tk8*")
"""Large parts of conda-forge's Python that would only slow down each start of the node."""


def write_controller_image(archive: Path, tag: str = CONTROLLER, source: Path = ROOT) -> None:
    """Write the image. Raises `RuntimeError` if an instruction fails or is not implemented.

    `source` is a folder whose files replace the checkout's, such as those of a released version. The image always has
    the checkout's Containerfile and dependencies.
    """
    text = re.sub(r"\\\n\s*", "", (ROOT / "deploy" / "Containerfile").read_text())
    steps = [line for line in text.splitlines() if line and not line.startswith("#")]
    if steps[0] != BUILD_STAGE or COPY_SOURCE not in steps or FINAL_STAGE not in steps:
        raise _not_implemented(f"a build without {BUILD_STAGE!r}, {COPY_SOURCE!r} and {FINAL_STAGE!r}")
    dependency_steps = steps[1 : steps.index(COPY_SOURCE)]
    source_steps = steps[steps.index(COPY_SOURCE) : steps.index(FINAL_STAGE)]
    paths, config = _final_stage(steps[steps.index(FINAL_STAGE) + 1 :])
    base = cached_layer(
        "python", _add_python, conda.PACKAGES[f"python{PYTHON}"][0], tools.unpacked("libc6").parent.name
    )

    def install_dependencies(root: Path) -> None:
        print("== installing the dependencies of the controller's image", flush=True)  # noqa: T201
        run("tar", "--extract", "--file", base, "--directory", root, "./srv")
        _build(root, dependency_steps, ROOT)

    inputs = (base.parent.name, *dependency_steps, ROOT / "requirements.lock", ROOT / "pyproject.toml")
    dependencies = once(kept("controller-dependencies", *inputs), install_dependencies)
    with TemporaryDirectory(dir=archive.parent) as name:
        root = Path(name)
        run("cp", "--archive", dependencies / "srv", root)
        # Files are copied again, because some of them, such as the README, are not part of the cache key.
        _build(root, [step for step in dependency_steps if not step.startswith("RUN ")] + source_steps, source)
        write_layer(root / "layer.tar", root, *paths)
        write_image(archive, tag, config, [base, root / "layer.tar"])


def _build(root: Path, steps: Sequence[str], source: Path) -> None:
    """Run instructions of the build stage. Commands see `root`/srv as /srv, in a mount namespace of their own."""
    env = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "VIRTUAL_ENV", "CONDA"))}
    env |= {"PATH": f"/srv/python/bin:{os.defpath}", "UV_PYTHON_PREFERENCE": "only-system", "UV_LINK_MODE": "copy"}
    workdir = "/srv"
    for step in steps:
        match step.split():
            case ["WORKDIR", workdir] if workdir.startswith("/srv/"):
                Path(f"{root}{workdir}").mkdir(exist_ok=True)
            case ["COPY", *names, target] if not names[0].startswith("--") and not target.startswith("/"):
                paths = (source / name if (source / name).exists() else ROOT / name for name in names)
                run("cp", "--recursive", *paths, f"{root}{workdir}/{target}")
            case ["RUN", program, *_] if not program.startswith(("--", "[")):
                script = 'mount --no-mtab --bind "$1/srv" /srv && cd "$2" && exec sh -c "$3"'
                run("unshare", "--mount", "sh", "-c", script, "sh", root, workdir, step.removeprefix("RUN "), env=env)
            case _:
                raise _not_implemented(repr(step))


def _final_stage(steps: Sequence[str]) -> tuple[list[str], dict[str, Any]]:
    """Return the paths that the final stage takes from the build stage, and the image's configuration."""
    paths = []
    config: dict[str, Any] = {}
    for step in steps:
        match step.split():
            case ["COPY", "--from=build", source, target] if source == target:
                paths.append(f".{source}")
            case ["USER", user]:
                config["User"] = user
            case ["ENTRYPOINT", *_]:
                config["Entrypoint"] = json.loads(step.removeprefix("ENTRYPOINT "))
            case _:
                raise _not_implemented(repr(step))
    return paths, config


def _add_python(root: Path) -> None:
    python = conda.installed(f"python{PYTHON}")
    prefix = root / "srv" / "python"
    shutil.copytree(python.parents[1] / "lib", prefix / "lib", symlinks=True, ignore=shutil.ignore_patterns(*UNUSED))
    (prefix / "bin").mkdir()
    shutil.copy(python, prefix / "bin" / "python")
    # The `pip` script of the conda environment has the path of that environment in its first line.
    (prefix / "bin" / "pip").write_text('#!/bin/sh\nexec /srv/python/bin/python -m pip "$@"\n')
    (prefix / "bin" / "pip").chmod(0o755)
    run("cp", "--archive", *(f"{tools.unpacked(library)}/." for library in LIBRARIES), root)


def _not_implemented(what: str) -> RuntimeError:
    return RuntimeError(f"deploy/Containerfile has {what}. Implement that in {Path(__file__).relative_to(ROOT)}")
