"""The delivery queue, in virtual time."""

import asyncio
import logging

from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.notifications.delivery import DeliveryQueue, DeliveryResult, Message
from bluegreen.testing.virtual_time import run
from tests.support.engines import virtual


class Post:
    """A queue that records when each try started, and the result of each message."""

    def __init__(self, **options) -> None:
        self.queue = DeliveryQueue(**options)
        self.tries: list[tuple[str, float]] = []
        self.errors: dict[str, str] = {}

    def submit(self, name: str, *failures: Exception, takes_s: float = 0, secret: str = "") -> None:
        """Submit a message that raises each failure in turn. The first letter of its name is the receiver."""
        remaining = list(failures)

        async def send() -> None:
            self.tries.append((name, asyncio.get_running_loop().time()))
            await asyncio.sleep(takes_s)
            if remaining:
                raise remaining.pop(0)

        def on_result(result: DeliveryResult) -> None:
            assert name not in self.errors
            self.errors[name] = result.error

        self.queue.submit(Message(name[0], name, send, {"token": secret}, on_result))


@virtual
async def test_a_failing_receiver_keeps_its_order_and_delays_no_other() -> None:
    post = Post()
    post.submit("a1", BackendError("busy", retry_after_s=20), BackendError("busy"))
    post.submit("a2")
    post.submit("b1")
    assert not post.tries
    await post.queue.close(600)
    assert post.tries == [("a1", 0), ("b1", 0), ("a1", 20), ("a1", 30), ("a2", 30)]
    assert post.errors == {"a1": "", "a2": "", "b1": ""}


@virtual
async def test_only_transient_errors_are_retried_and_only_for_a_limited_time() -> None:
    post = Post()
    post.submit("a", *[BackendError("down")] * 9)
    post.submit("b", PermanentBackendError("refused", remedy="log in"))
    post.submit("c", BackendError("busy", retry_after_s=3600))
    post.submit("d", takes_s=25)
    post.submit("e", takes_s=3600)
    await post.queue.close(7200)
    assert sorted(name for name, _ in post.tries) == ["a", "a", "a", "a", "b", "c", "d", "e"]
    timeout = "the receiver did not respond within 30 s"
    assert post.errors == {"a": "down", "b": "refused (log in)", "c": "busy", "d": "", "e": timeout}


@virtual
async def test_a_full_queue_drops_the_newest_messages_of_the_receiver_that_filled_it() -> None:
    post = Post(messages_max=3)
    for name in ("a1", "a2", "a3", "a4", "b1"):
        post.submit(name, takes_s=1)
    await post.queue.close(60)
    full = "3 notifications are already waiting"
    assert post.errors == {"a1": "", "a2": "", "a3": full, "a4": full, "b1": ""}


@virtual
async def test_closing_is_bounded_reports_what_is_lost_and_leaves_the_queue_usable() -> None:
    post = Post()
    post.submit("a1", takes_s=25)
    post.submit("a2")
    post.submit("b1", *[BackendError("down")] * 9)
    await post.queue.close(5)
    assert asyncio.get_running_loop().time() == 5
    assert asyncio.all_tasks() == {asyncio.current_task()}
    assert "had not responded" in post.errors["a1"]
    assert (post.errors["a2"], post.errors["b1"]) == (post.errors["a1"], "down")
    post.submit("a3")
    await post.queue.close(5)
    assert post.errors["a3"] == ""


def test_failures_are_logged_once_per_receiver_in_ten_minutes_and_without_secrets(caplog) -> None:
    async def scenario() -> None:
        post = Post(retry_delays_s=())
        post.submit("a1", BackendError("token s3cr3t-value\nis wrong"), secret="s3cr3t-value")
        post.submit("a2", BackendError("again"))
        post.submit("b1", ValueError("https://chat.example/s3cr3t-path"))
        await asyncio.sleep(601)
        post.submit("a3", BackendError("still"))
        await post.queue.close(5)

    with caplog.at_level(logging.WARNING):
        run(scenario())
    assert sorted(caplog.messages) == [
        "cannot send notification a1 to a: token *** is wrong",
        "cannot send notification a3 to a: still",
        "cannot send notification b1 to b: the sender raised ValueError",
    ]
