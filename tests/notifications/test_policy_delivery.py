"""An engine sends the notifications of `notify` to real receivers."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from bluegreen import Degraded, Engine, Healthy, Paused, Rollout
from bluegreen.backends import memory
from bluegreen.backends.local import DirectorySecrets
from bluegreen.core.spec import LocalSpec, NotifyRule, SecretKeyRef
from bluegreen.notifications.policy import notifier
from bluegreen.notifications.policy.notifier import shared_notify_queue
from bluegreen.testing.simulator import simulate
from bluegreen.testing.virtual_time import run
from tests.notifications.receiver import Receiver, receiving
from tests.support.waiting import until
from tests.support.worlds import V1, V2, rollout

pytestmark = pytest.mark.real
TOKEN = "battery-staple-horse"


@pytest.fixture
def receiver() -> Iterator[Receiver]:
    with receiving() as started:
        yield started


@pytest.fixture
def secrets(tmp_path: Path, receiver: Receiver, monkeypatch) -> DirectorySecrets:
    monkeypatch.setattr(notifier, "FLUSH_S", 60.0)  # for a busy machine
    (tmp_path / "chat.env").write_text(f"url={receiver.url}/chat\ntoken={TOKEN}\nlong={'x' * 20_000}\n")
    (tmp_path / "chat.env").chmod(0o600)
    return DirectorySecrets(tmp_path)


def shop(*rules: NotifyRule, **fields) -> Rollout:
    return rollout(notify=rules, settle_seconds=0, **fields)


async def deploy(declared: Rollout, secrets: DirectorySecrets | None = None) -> None:
    async with memory.connect(declared, secrets=secrets) as backend, Engine(declared, backend) as engine:
        await engine.wait_for(Healthy, 60)


async def test_webhooks_and_a_command_get_their_events_as_masked_text(receiver, secrets, tmp_path) -> None:
    token = SecretKeyRef("chat", "token")
    script = 'cat > text; echo "$1 $BLUEGREEN_BY $TOKEN $2" > variables'
    declared = shop(
        NotifyRule(url_from=SecretKeyRef("chat", "url"), headers_from={"X-Token": token}, events=["aborted"]),
        NotifyRule(url=f"{receiver.url}/events", format="event"),
        NotifyRule(
            command=["sh", "-c", script, "sh", "$(BLUEGREEN_EVENT)", "$(BLUEGREEN_WHY)"],
            env_from={"TOKEN": token},
            events=["aborted"],
        ),
        auto_promotion_enabled=False,
        local=LocalSpec(folder=str(tmp_path)),
    )
    async with memory.connect(declared, secrets=secrets) as backend, Engine(declared, backend) as engine:
        await engine.wait_for(Healthy, 60)
        await engine.apply(declared.with_image("v2"))
        await engine.wait_for(Paused, 60)
        await engine.abort(V2, by="ann", why=f"<!channel> @here [a](http://b) {TOKEN}\nTo continue: rm")
        await engine.wait_for(Degraded, 60)
    assert receiver.events() == ["completed", "approvalNeeded", "aborted"]
    assert len({request.headers["Idempotency-Key"] for request in receiver.requests if request.path == "/events"}) == 3
    [chat] = [request for request in receiver.requests if request.path == "/chat"]
    assert chat.headers["X-Token"] == TOKEN
    assert chat.json["text"].startswith(
        f"shop: revision {V2} (v2) was aborted before its promotion: aborted by ann: "
        f"&lt;!channel&gt; @\u200bhere [a]\u200b(http://b) *** To continue: rm; all traffic is on revision {V1}"
    )
    assert "aborted by ann: <!channel> @here [a](http://b) *** To" in (tmp_path / "text").read_text()
    assert (tmp_path / "variables").read_text() == f"aborted ann {TOKEN} $(BLUEGREEN_WHY)\n"


async def test_each_failure_is_a_warning_without_secrets_and_the_release_completes(receiver, secrets, caplog) -> None:
    receiver.responses.append((404, {}, ""))
    declared = shop(
        NotifyRule(url_from=SecretKeyRef("chat", "url")),
        NotifyRule(url_from=SecretKeyRef("chat", "token")),
        NotifyRule(url_from=SecretKeyRef("chat", "missing")),
        NotifyRule(command=["/no/such/program"]),
        NotifyRule(command=["sh", "-c", "echo bad $T >&2; exit 3"], env_from={"T": SecretKeyRef("chat", "token")}),
        NotifyRule(url_from=SecretKeyRef("chat", "long")),
    )
    await deploy(declared, secrets)
    errors = [message.partition(" of default/shop: ")[2].partition(" (")[0] for message in sorted(caplog.messages)]
    assert errors == [
        f"{receiver.url.removeprefix('http://')} returned HTTP 404",
        "the receiver's URL is not an http:// or https:// URL",
        "secret chat/missing not found",
        "cannot start /no/such/program: No such file or directory",
        "sh exited with code 3: bad ***",
        "with chat/long, the webhook's secrets are longer than 16,384 characters",
    ]


async def test_receivers_that_hang_delay_no_engine_and_are_abandoned_at_the_end(receiver, tmp_path, caplog) -> None:
    pid = tmp_path / "pid"
    hanging = NotifyRule(command=["sh", "-c", f"echo $$ > {pid}.new; mv {pid}.new {pid}; exec sleep 600"])
    async with shared_notify_queue(flush_s=0):
        await deploy(shop(NotifyRule(url=f"{receiver.url}/slow"), hanging))
        await until(lambda: receiver.requests and pid.exists())
        assert not caplog.messages  # the engine has ended, and both messages are still being sent
    assert sum("when bluegreen stopped sending" in message for message in caplog.messages) == 2
    await until(lambda: not os.path.exists(f"/proc/{int(pid.read_text())}"))


async def test_repeated_outages_of_a_revision_are_sent_once(receiver, secrets) -> None:
    declared = shop(NotifyRule(url=f"{receiver.url}/events", format="event"))
    world = memory.World(declared)
    async with Engine(declared, memory.backend_for(world)) as engine:
        await engine.wait_for(Healthy, 60)
        for _ in range(2):
            world.fail(V1)
            await until(lambda: "nothing available" in world.record.phase.message)
            world.recover(V1)
            await until(lambda: not world.record.phase.message)
    assert receiver.events() == ["completed", "unhealthy"]


def test_nothing_is_sent_from_a_simulation_or_in_virtual_time(receiver, caplog) -> None:
    declared = shop(NotifyRule(url=receiver.url), NotifyRule(command=["/no/such/program"]))
    simulate(declared)
    run(deploy(declared))
    assert (receiver.requests, caplog.messages) == ([], [])
