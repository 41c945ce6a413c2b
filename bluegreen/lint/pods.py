"""Lint rules for the pod template."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from typing import Final

from bluegreen.lint.part import Part
from bluegreen.lint.rule import Hit
from bluegreen.lint.surroundings import Surroundings

GRACE_S: Final = 30
"""The default terminationGracePeriodSeconds of a pod."""
MIN_SHUTDOWN_S: Final = 5
"""Minimum seconds between SIGTERM and SIGKILL that an application realistically needs to finish a request."""
_SLEEP: Final = re.compile(r"sleep\s+(\d{1,6})(?:\.\d*)?s?")
_WORDS: Final = re.compile(r"[^\s;&|()'\"`]+")

MIGRATIONS: Final = (
    *({word} for word in ("migrate", "--migrate", "db:migrate", "db:prepare", "migrate:latest", "migrate:up")),
    *({word} for word in ("migration:run", "migrations:migrate")),
    *({word, "up"} for word in ("dbmate", "goose")),
    {"alembic", "upgrade"},
    {"flask", "db", "upgrade"},
    {"liquibase", "update"},
    {"ef", "database", "update"},
    {"prisma", "db", "push"},
)
"""Sets of words that identify a database migration command. A command must contain all words of one set."""
_READ_ONLY_WORDS: Final = re.compile(r"jobs?(/.*)?|--(check|plan|dry-run|help)|(.*:)?status")
"""Matches words that mark a command as only inspecting migrations or waiting for them."""
WORKERS: Final = (
    *({"celery", word} for word in ("worker", "beat")),
    *(
        {word}
        for word in ("sidekiq", "rqworker", "resque:work", "dramatiq", "crond", "supercronic", "solid_queue:start")
    ),
    *({word} for word in ("queue:work", "queue:listen", "schedule:work", "jobs:work", "good_job")),
    {"rq", "worker"},
    {"cron", "-f"},
)
"""Sets of words that identify a queue worker or a job scheduler. A command must contain all words of one set."""


def no_prestop(context: Surroundings) -> Iterator[Hit]:
    """Find pods without a preStop hook, which get SIGTERM while they may still receive new connections."""
    containers = context.containers()
    if containers and not any(container.at("lifecycle", "preStop").value for container in containers):
        yield Hit(context.pod.at("spec", "containers"))


def no_time_to_finish(context: Surroundings) -> Iterator[Hit]:
    """Find preStop hooks that leave too little of the termination grace period to finish requests."""
    configured = context.pod.at("spec", "terminationGracePeriodSeconds").number
    grace = GRACE_S if configured is None else int(configured)
    for container in context.containers():
        hook = container.at("lifecycle", "preStop")
        sleep = _sleep_s(hook)
        if sleep and sleep + MIN_SHUTDOWN_S > grace:
            left = grace - sleep
            effect = f"only {left} s remain to finish requests" if left > 0 else "in-flight requests are cut off"
            yield Hit(hook, {"sleep": sleep, "grace": grace, "effect": effect, "enough": sleep + GRACE_S})


def _sleep_s(hook: Part) -> int:
    """Return the number of seconds that a preStop hook sleeps, or 0 if this cannot be determined."""
    if (seconds := hook.at("sleep", "seconds").number) is not None:
        return int(seconds)
    return sum(
        int(duration) for duration in _SLEEP.findall(" ".join(word.text for word in hook.at("exec", "command").items()))
    )


def no_readiness(context: Surroundings) -> Iterator[Hit]:
    """Find containers that serve traffic but have no readiness probe, and so count as ready as soon as they start."""
    # A local replica serves on $PORT even if it declares no ports. Its readiness gates are ignored.
    serving = _serving_containers(context) if context.cluster else context.containers()
    gated = context.cluster and context.pod.at("spec", "readinessGates").value
    names = ("readinessProbe", "startupProbe")
    if serving and not context.rollout.min_ready_seconds and not gated:
        probes = [container.at(name).value for container in serving for name in names]
        if not any(probes):
            yield Hit(serving[0])


def _serving_containers(context: Surroundings) -> list[Part]:
    """Return the containers whose ports the rollout's Services target, or else all containers that declare a port."""
    containers = [container for container in context.containers() if next(container.at("ports").items(), None)]
    targets = {port.target_port for service in context.rollout.services for port in service.ports}
    targeted = [
        container
        for container in containers
        if targets & {value for port in container.at("ports").items() for value in _port_identifiers(port)}
    ]
    return targeted or containers


def _port_identifiers(port: Part) -> Iterator[int | str]:
    if port.at("name").text:
        yield port.at("name").text
    if (number := port.at("containerPort").number) is not None:
        yield int(number)


def migrates_at_start(context: Surroundings) -> Iterator[Hit]:
    """Find containers and init containers that run a database migration at startup."""
    for container in (*context.pod.at("spec", "initContainers").items(), *context.containers()):
        command = _command_words(container)
        if not any(map(_READ_ONLY_WORDS.fullmatch, command)) and _matches_command(command, MIGRATIONS):
            yield Hit(container, {"container": container.at("name").text or "a container"})


def works_in_both(context: Surroundings) -> Iterator[Hit]:
    """Find containers that run a queue worker or job scheduler.

    Such a container takes real jobs as soon as its preview pod starts, before the revision has been promoted.
    """
    for container in context.containers():
        if _matches_command(_command_words(container), WORKERS):
            yield Hit(container, {"container": container.at("name").text or "a container"})


def _matches_command(command: Collection[str], known: Sequence[set[str]]) -> bool:
    programs = {word.rpartition("/")[2] for word in command}
    return any(required <= programs for required in known)


def _command_words(container: Part) -> list[str]:
    """Split a container's command line into words. Without `command`, the image name stands in for the entrypoint."""
    lines = [word.text for key in ("command", "args") for word in container.at(key).items()]
    if not next(container.at("command").items(), None):
        lines.insert(0, image_name(container.at("image").text)[0])
    return [word for line in lines for word in _WORDS.findall(line)]


def moving_tag(context: Surroundings) -> Iterator[Hit]:
    """Find images that have no tag or the `latest` tag, and so can change without a manifest change."""
    for container in context.containers():
        image = container.at("image").text
        if image and not set("${<") & set(image) and image_name(image)[1] in ("", "latest"):
            yield Hit(container.at("image"), {"image": image})


def image_name(image: str) -> tuple[str, str]:
    """Split an image reference into its name and its version: the digest if there is one, otherwise the tag."""
    name, _, digest = image.partition("@")
    folder, slash, last = name.rpartition("/")
    base, _, tag = last.partition(":")
    return f"{folder}{slash}{base}", digest or tag
