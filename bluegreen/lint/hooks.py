"""Lint rules for hooks."""

from __future__ import annotations

import posixpath
import re
from collections import Counter
from collections.abc import Iterator
from typing import Final

from bluegreen.core.spec import Hook, HookPoint
from bluegreen.lint.part import Part
from bluegreen.lint.pods import image_name
from bluegreen.lint.rule import Hit
from bluegreen.lint.surroundings import Surroundings

_USE_VARIABLE: Final = "write $(BLUEGREEN_IMAGE) instead"
_REMOVE_IMAGE: Final = "remove `image`, so that the container runs the image of the revision that is being released"
_VERSION: Final = r"v?\d[\w.+-]*"
"""Matches the name of a release directory, such as `v2` or `2024-05-01`."""
_TAG: Final = r"(?:v\d|\d+\.)[\w.+-]*"
"""Matches a tag that is a version, such as `v2` or `1.4`. A port, as in `shop:8080`, does not match."""


def hard_coded_image(context: Surroundings) -> Iterator[Hit]:
    """Find hooks that name a version of the rollout's image, which `set image` and `undo` do not update.

    Another version than the declared one counts too, because such a hook is already out of date.
    """
    images = {container.at("name").text: container.at("image").text for container in context.containers()}
    main = next(iter(images.values()), "")
    pattern = _image_pattern(main)
    seen = Counter[HookPoint]()
    for hook in context.rollout.policy.hooks:
        path = ("spec", "policy", "hooks", str(hook.point), seen[hook.point])
        seen[hook.point] += 1
        containers = _job_containers(Part(hook.options, (*path, "job"))) if hook.kind == "job" else []
        for container in containers:
            image = container.at("image")
            inherited = images.get(container.at("name").text) or main
            if image.text and image_name(image.text)[0] == image_name(inherited)[0]:
                yield Hit(image, {"hook": hook.name, "image": image.text, "remedy": _REMOVE_IMAGE})
        for text in _expanded_strings(hook, path, containers):
            if pattern and (match := pattern.search(text.text)):
                # Only the declared image is quoted, because the rest of an `env` value may be a secret.
                image_text = main if match[1] == main else f"a version of {main}"
                yield Hit(text, {"hook": hook.name, "image": image_text, "remedy": _USE_VARIABLE})


def _image_pattern(image: str) -> re.Pattern[str] | None:
    """Return a pattern that finds any version of an image or release directory in a string.

    Return None if the image is a plain word such as `shop` or `.`, which has no version and occurs in unrelated text.
    """
    path = posixpath.normpath(image)
    name, version = image_name(path)
    folder, _, last = path.rpartition("/")
    if version:
        versions = rf"{re.escape(path)}|{re.escape(name)}:{_TAG}"
    elif folder and re.fullmatch(_VERSION, last):
        versions = rf"{re.escape(folder)}/{_VERSION}"
    elif folder or re.search(r"\d", last):
        versions = re.escape(path)
    else:
        return None
    start = r"(?<![\w.-])" if folder else r"(?<![\w./:-])(?:\./)?"  # `v1` is not meant in `/api/v1`
    return re.compile(rf"{start}({versions})(?![\w@-]|\.\w)")


def _job_containers(job: Part) -> list[Part]:
    pod = job.at("spec", "template", "spec")
    return [*pod.at("initContainers").items(), *pod.at("containers").items()]


def _expanded_strings(hook: Hook, path: tuple[str | int, ...], containers: list[Part]) -> Iterator[Part]:
    """Yield the strings of a hook in which `$(BLUEGREEN_IMAGE)` is expanded, each with its path in the manifest."""
    options = Part(hook.options)
    if hook.kind == "command":
        yield from Part(options.at("argv").value, (*path, "command")).items()
        for index, (_, value) in enumerate(options.at("env").fields()):
            yield Part(value.value, (*path, "env", index, "value"))
    elif hook.kind == "webhook":
        yield from _strings(Part(options.at("body").value, (*path, "webhook", "body")))
    for container in containers:
        yield from (*container.at("command").items(), *container.at("args").items())
        yield from (variable.at("value") for variable in container.at("env").items())


def _strings(part: Part) -> Iterator[Part]:
    yield part
    for child in (*part.items(), *(value for _, value in part.fields())):
        yield from _strings(child)
