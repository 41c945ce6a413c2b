"""Receivers that get a notification and give no usable answer."""

import asyncio
import socket
import struct
from functools import partial

import pytest

from bluegreen.core.spec import NotifyRule
from bluegreen.errors import BackendError
from bluegreen.notifications.delivery import DeliveryQueue, DeliveryResult, Message
from bluegreen.notifications.http import send_request
from bluegreen.notifications.policy.command import run_command
from tests.notifications.receiver import receiving

pytestmark = pytest.mark.real


@pytest.mark.parametrize("method", ["POST", "GET", "PUT"])
@pytest.mark.parametrize("answer", [b"", None, b"thanks\r\n\r\n", b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{"])
async def test_a_request_that_may_have_arrived_is_not_sent_again(method, answer) -> None:
    requests: list[bytes] = []
    results: list[DeliveryResult] = []

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        requests.append(await reader.readuntil(b"hello"))
        if answer is None:  # reset the connection
            writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        else:
            writer.write(answer)
        writer.close()

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        place = f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
        queue = DeliveryQueue(retry_delays_s=(0,))
        send = partial(send_request, method, f"http://{place}/", {}, b"hello", read_body=True)
        queue.submit(Message("chat", "completed", send, on_result=results.append))
        await queue.close(60)
    assert len(requests) == 1
    assert results[0].error.startswith(place)
    assert "the receiver may have it" in results[0].error


async def test_a_refused_connection_is_retried() -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        with pytest.raises(BackendError, match="cannot be reached") as caught:
            await send_request("POST", f"http://127.0.0.1:{closed.getsockname()[1]}/", {}, b"hello")
    assert not caught.value.permanent


@pytest.mark.parametrize(
    ("timeout_s", "wait_s", "of_webhook", "of_command"),
    [
        (0.05, 60, "did not respond within 0.05 s", "did not finish within 0.05 s"),
        (
            60,
            0.05,
            "had not responded when bluegreen stopped sending",
            "had not finished when bluegreen stopped sending",
        ),
    ],
)
async def test_a_try_that_does_not_end_names_its_host_or_program(timeout_s, wait_s, of_webhook, of_command) -> None:
    fields = ("event", "rollout", "namespace", "revision", "stable", "attempt", "image", "stableImage", "message")
    data = dict.fromkeys((*fields, "gate", "by", "why", "command"), "")
    results: list[DeliveryResult] = []
    queue = DeliveryQueue(timeout_s=timeout_s)
    with receiving() as receiver:
        webhook = partial(send_request, "POST", f"{receiver.url}/slow", {}, b"")
        command = partial(run_command, NotifyRule(command=["sleep", "600"]), data, {}, "")
        queue.submit(Message("a", "completed", webhook, on_result=results.append))
        queue.submit(Message("b", "completed", command, on_result=results.append))
        await asyncio.sleep(0)  # starts both tries
        await queue.close(wait_s)
    assert sorted(result.error for result in results) == [
        f"{receiver.url.removeprefix('http://')} {of_webhook}",
        f"the command sleep {of_command}",
    ]
