"""The limit of open files of a process that supervises many rollouts."""

import os
import resource

import pytest

from bluegreen.io.descriptors import DescriptorLimit


@pytest.mark.parametrize(
    ("rollouts", "hard", "soft", "warnings"),
    [(30, 524288, 1024, 0), (100, 524288, 3732, 0), (100, 2048, 2048, 0), (100, 1024, 1024, 1)],
)
def test_the_limit_is_raised_only_when_needed_and_a_shortage_is_reported_once(
    monkeypatch: pytest.MonkeyPatch, rollouts: int, hard: int, soft: int, warnings: int
) -> None:
    limits = [(1024, hard)]
    warned: list[str] = []
    limit = DescriptorLimit(warned.append)
    with monkeypatch.context() as patch:
        patch.setattr(resource, "getrlimit", lambda _resource: limits[-1])
        patch.setattr(resource, "setrlimit", lambda _resource, new: limits.append(new))
        patch.setattr(os, "listdir", lambda _path: ["descriptor"] * 10)
        limit.make_room(rollouts)
        limit.make_room(rollouts)
    assert limits[-1] == (soft, hard)
    assert len(warned) == warnings
