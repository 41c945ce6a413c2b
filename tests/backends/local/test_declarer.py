"""Declaring a revision, as commands do it one after another or at the same time. No process is started."""

import os
import sys
from contextlib import asynccontextmanager
from datetime import UTC, datetime

import pytest
from attrs import evolve

from bluegreen import Engine
from bluegreen.backends import local
from bluegreen.backends.local.replicas.launcher import Launcher
from bluegreen.backends.local.runtime.pod import read_pod
from bluegreen.backends.local.runtime.user import User
from bluegreen.backends.local.state.declarations import SecretCopies, read_settings, write_settings
from bluegreen.client.stores.local import LocalRolloutStore
from bluegreen.core.record import Record
from bluegreen.core.spec import Hook, HookPoint, SecretKeyRef, revision_name
from bluegreen.errors import PermanentBackendError
from bluegreen.io.processes import adopt
from tests.backends.local.test_secret_sources import VALUE, secret

FROM_SECRET = {"envFrom": [{"secretRef": {"name": "shop"}}]}
HOOK = Hook("step", HookPoint.AFTER_PROMOTION, "command", {"argv": ["true"]}, {"a": SecretKeyRef("shop", "A")})


@pytest.fixture
def connect(tmp_path):
    """Connects as a command does that is not the supervisor. The manifest's Secret has the given keys."""

    @asynccontextmanager
    async def connected(rollout, **keys):
        objects = [secret(stringData=keys)] if keys else []
        async with local.connect(rollout, state_dir=tmp_path / "state", drive=False, objects=objects) as backend:
            yield Engine(rollout, backend)

    return connected


@pytest.fixture
def place(tmp_path):
    return local.place(tmp_path / "state", "shop")


def with_hook(rollout):
    return evolve(rollout, policy=evolve(rollout.policy, hooks=(HOOK,)))


async def launch(place, engine, revision):
    """Return how a supervisor would start the revision's replica."""
    store = engine.backend.workloads.store
    row = store.revision(revision)
    pod = read_pod(row.template, command=row.command)[0]
    return await Launcher(place, store).launch(row, pod, store.replicas()[0])


async def test_a_command_that_loses_a_race_leaves_the_winners_secrets(connect, place, make_rollout):
    rollout = make_rollout(container=FROM_SECRET)
    async with connect(rollout, A=VALUE) as engine:
        await engine.apply(rollout)
        outdated = engine.rollout
        winner = await engine.apply(rollout.with_image("shop:v2"))
        workloads = engine.backend.workloads
        await workloads.declarer.declare(outdated.with_image("shop:v3"), outdated, applied=False)
        assert SecretCopies(place).read(winner) == {"Secret shop": {"A": VALUE}}
        assert winner in workloads.store.declarations()

        kept = {await engine.apply(rollout.with_image(image)) for image in ("shop:v4", "shop:v5")}
        assert SecretCopies(place).revisions() == set(workloads.store.declarations()) == kept


async def test_a_new_image_gets_its_copy_although_the_first_try_was_interrupted(connect, place, make_rollout):
    rollout = make_rollout(container=FROM_SECRET)
    async with connect(rollout, A=VALUE) as engine:
        await engine.apply(rollout)
        changed = engine.rollout.with_image("shop:v2")
        await engine.backend.workloads.declarer.declare(changed, engine.rollout, applied=False)
        SecretCopies(place).remove(revision_name(changed.template))
        assert SecretCopies(place).read(await engine.change(lambda _: changed)) == {"Secret shop": {"A": VALUE}}


@pytest.mark.parametrize("runs", [True, False])
async def test_a_revision_that_is_declared_again_under_sudo_still_has_a_path(
    connect, place, make_rollout, monkeypatch, runs
):
    rollout = make_rollout()
    async with connect(rollout) as engine:
        monkeypatch.setenv("PATH", "/first/bin")
        revision = await engine.apply(rollout)
        await engine.backend.workloads.ensure(rollout, revision, 1)
        if runs:
            store = engine.backend.workloads.store
            store.update(store.replicas()[0], pid=os.getpid(), started=adopt(os.getpid()).started)
        monkeypatch.setenv("PATH", "/usr/bin:/bin")
        await engine.apply(rollout)
        monkeypatch.setenv("PATH", "/supervisor/bin")
        assert (await launch(place, engine, revision)).env["PATH"] == ("/first/bin" if runs else "/supervisor/bin")


async def test_a_supervisors_hooks_get_the_secret_of_a_later_manifest(connect, make_rollout):
    rollout = with_hook(make_rollout())
    async with connect(rollout, A="old") as first, connect(rollout, A="new") as second:
        await first.apply(rollout)
        await second.apply(rollout)
        assert await first.backend.secrets.read("shop", "A") == "new"


async def test_a_release_does_not_start_with_a_copy_that_it_would_delete(connect, tmp_path, make_rollout):
    rollout = with_hook(make_rollout())
    async with connect(rollout, A=VALUE) as engine:
        await engine.apply(rollout)
    await LocalRolloutStore(tmp_path / "state", None).handle_for(rollout).check_secrets(rollout)
    (tmp_path / "empty").mkdir()
    with pytest.raises(PermanentBackendError, match="secret shop/A not found"):
        await LocalRolloutStore(tmp_path / "state", tmp_path / "empty").handle_for(rollout).check_secrets(rollout)


async def test_a_flag_in_an_env_file_does_not_mask_an_exit_code(connect, place, make_rollout):
    rollout = make_rollout(container=FROM_SECRET)
    async with connect(rollout, DEBUG="1", A=VALUE) as engine:
        revision = await engine.apply(rollout)
        pod = read_pod(rollout.template, command=("app",))[0]
        mask = await Launcher(place, engine.backend.workloads.store).masking(revision, pod)
        assert mask(f"exited with code 1: {VALUE}") == "exited with code 1: ***"


async def test_a_replicas_libraries_are_not_loaded_before_root_is_given_up(connect, place, make_rollout):
    rollout = make_rollout(env={"LD_PRELOAD": "/home/shop/malloc.so"})
    async with connect(rollout) as engine:
        revision = await engine.apply(rollout)
        await engine.backend.workloads.ensure(rollout, revision, 1)
        store = engine.backend.workloads.store
        write_settings(store, revision, evolve(read_settings(store, revision), user=User(os.getuid(), os.getgid())))
        start = await launch(place, engine, revision)
    assert "LD_PRELOAD" not in start.env
    assert start.wrapper[-3:] == ("--", "/usr/bin/env", "LD_PRELOAD=/home/shop/malloc.so")
    assert start.argv[len(start.wrapper)] == sys.executable


def with_pod_fields(rollout, **fields):
    return rollout.with_template({**rollout.template, "spec": {**rollout.template["spec"], **fields}})


@pytest.mark.parametrize("container", [{}, FROM_SECRET])
async def test_an_empty_value_that_kubernetes_drops_keeps_the_revision(connect, make_rollout, container):
    rollout = make_rollout(container={**container, "resources": {"limits": {}}})
    alike = with_pod_fields(make_rollout(container=container), priorityClassName="")
    async with connect(rollout, A=VALUE) as engine:
        revision = await engine.apply(rollout)
        assert await engine.apply(alike) == revision
        await engine.backend.workloads.ensure(engine.rollout, revision, 1)
        assert await engine.apply(with_pod_fields(rollout, affinity={})) != revision
        assert await engine.apply(alike) == revision
    async with connect(rollout, A="rotated") as engine:
        assert (await engine.apply(alike) != revision) == bool(container)


async def test_an_exact_match_comes_first_and_then_the_stable_revision(connect, make_rollout):
    old = make_rollout()
    new = with_pod_fields(old, priorityClassName="")
    stable, newest = (revision_name(rollout.template) for rollout in (old, new))
    async with connect(old) as engine:
        await engine.backend.workloads.ensure(old, stable, 1)
        await engine.backend.workloads.ensure(new, newest, 1)
        record = evolve(Record.new(datetime.now(UTC)), stable=stable)
        await engine.backend.records.save(record, old, if_version=(await engine.backend.records.load()).version)
        assert await engine.apply(new) == newest
        assert await engine.apply(with_pod_fields(old, tolerations=[])) == stable
