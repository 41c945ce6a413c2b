"""Argo's Slack and webhook services, against a server on loopback, and services from plugins."""

import json
import sys
from collections.abc import Iterator

import pytest

from bluegreen.errors import BackendError, PermanentBackendError, SpecError
from bluegreen.notifications.services import make_notifier, service_types
from examples.notifier.file_service import FileService
from tests.notifications.receiver import Receiver, receiving

pytestmark = pytest.mark.real


@pytest.fixture
def receiver() -> Iterator[Receiver]:
    with receiving() as started:
        yield started


async def test_a_webhook_is_a_get_with_the_message_unless_the_template_defines_the_request(receiver) -> None:
    headers = [{"name": "x-team", "value": "a"}, {"name": "X-Team", "value": 7}]
    options = {"URL": f"{receiver.url}/api/", "headers": headers, "basicAuth": {"username": "u", "password": "p"}}
    webhook = make_notifier("webhook", "ci", options)
    await webhook.send({"message": "hello", "webhook": {"other": {"method": "PUT"}}}, "")
    await webhook.send({"message": "x", "webhook": {"ci": {"method": "POST", "path": "/a?b=1", "body": "é"}}}, "")
    await webhook.send({"message": "x", "webhook": {"ci": {"method": "PUT"}}}, "")
    sent = [(request.method, request.path, request.body) for request in receiver.requests]
    assert sent == [("GET", "/api/", "hello"), ("POST", "/api/a?b=1", "é"), ("PUT", "/api/", "")]
    first = receiver.requests[0].headers
    assert (first["X-Team"], first["Authorization"], first.get("Content-Type")) == ("7", "Basic dTpw", None)


async def test_errors_are_classified_by_status_and_never_show_the_path(receiver) -> None:
    webhook = make_notifier("webhook", "ci", {"url": f"{receiver.url}/s3cr3t"})
    with receiving() as other:
        receiver.responses += [(429, {"Retry-After": "7"}, ""), (503, {}, ""), (404, {}, "s3cr3t")]
        receiver.responses += [(307, {"Location": other.url}, "")]
        errors = []
        for _ in range(4):
            with pytest.raises(BackendError) as caught:
                await webhook.send({}, "")
            errors.append(caught.value)
    assert [(error.permanent, error.retry_after_s) for error in errors] == [
        (False, 7),
        (False, None),
        (True, None),
        (True, None),
    ]
    assert not other.requests
    assert "s3cr3t" not in "".join(map(str, errors))
    receiver.responses.append((308, {"Location": "/moved"}, ""))
    await webhook.send({"message": "hello"}, "")
    assert (receiver.requests[-1].path, receiver.requests[-1].body) == ("/moved", "hello")


@pytest.mark.parametrize("status", [301, 302, 303])
async def test_a_redirect_that_would_drop_the_message_is_a_failure(receiver, status) -> None:
    webhook = make_notifier("webhook", "ci", {"url": receiver.url})
    receiver.responses += [(status, {"Location": "/login"}, "")] * 4
    for request in ({"method": "POST", "body": "hello"}, {"method": "POST"}, {"body": "hello"}):
        with pytest.raises(PermanentBackendError, match=f"HTTP {status}, a redirect that is not followed"):
            await webhook.send({"webhook": {"ci": request}}, "")
    await webhook.send({}, "")  # a GET without a body loses nothing
    assert [request.path for request in receiver.requests] == ["/", "/", "/", "/", "/login"]


async def test_slack_gets_the_form_of_its_web_api(receiver) -> None:
    options = {"token": "xoxb-1", "apiURL": f"{receiver.url}/api/", "username": "bot", "icon": ":ship:"}
    await make_notifier("slack", "slack", options).send({"message": "a & b"}, "releases")
    part = {"attachments": '[{"title": "t"}]', "blocks": '[{"type": "divider"}]', "icon": "https://i.example/a.png"}
    await make_notifier("slack", "slack", {**options, "disableUnfurl": True}).send({"slack": part}, "releases")
    plain, rich = receiver.requests
    common = {"channel": "releases", "token": "xoxb-1", "username": "bot"}
    assert (plain.method, plain.path) == ("POST", "/api/chat.postMessage")
    assert plain.form == {**common, "text": "a & b", "icon_emoji": ":ship:"}
    assert rich.form == {
        **common,
        "text": "",
        "icon_url": "https://i.example/a.png",
        "attachments": '[{"title":"t"}]',
        "blocks": '[{"type":"divider"}]',
        "unfurl_links": "false",
        "unfurl_media": "false",
    }


async def test_a_slack_thread_continues_after_the_configuration_is_reloaded(receiver) -> None:
    receiver.responses.append((200, {}, json.dumps({"ok": True, "channel": "C1", "ts": "1.5"})))
    for policy in ("Update", "Post", "Update", "PostAndUpdate"):
        slack = make_notifier("slack", "slack", {"apiURL": f"{receiver.url}/"})
        part = {"groupingKey": "v2", "deliveryPolicy": policy, "notifyBroadcast": policy == "Post"}
        await slack.send({"slack": part}, "releases")
    fields = ("channel", "thread_ts", "ts", "reply_broadcast")
    assert [(request.path, *map(request.form.get, fields)) for request in receiver.requests] == [
        ("/chat.postMessage", "releases", None, None, None),
        ("/chat.postMessage", "releases", "1.5", None, "true"),
        ("/chat.update", "C1", "1.5", "1.5", None),
        ("/chat.postMessage", "releases", "1.5", None, None),
        ("/chat.update", "C1", "1.5", "1.5", None),
    ]


async def test_services_with_different_tokens_do_not_share_a_slack_thread(receiver) -> None:
    receiver.responses.append((200, {}, json.dumps({"ok": True, "channel": "C1", "ts": "1.5"})))
    for token in ("first", "second"):
        slack = make_notifier("slack", "slack", {"apiURL": f"{receiver.url}/", "token": token})
        await slack.send({"slack": {"groupingKey": "shared"}}, "releases")
    assert [request.form.get("thread_ts") for request in receiver.requests] == [None, None]


async def test_a_refusal_by_slack_and_invalid_attachments_are_permanent_errors(receiver) -> None:
    slack = make_notifier("slack", "slack", {"apiURL": f"{receiver.url}/"})
    receiver.responses.append((200, {}, '{"ok": false, "error": "channel_not_found"}'))
    with pytest.raises(PermanentBackendError, match="channel_not_found"):
        await slack.send({"message": "hello"}, "nowhere")
    with pytest.raises(PermanentBackendError, match=r"slack\.attachments is not valid JSON"):
        await slack.send({"slack": {"attachments": "[{"}}, "releases")
    assert len(receiver.requests) == 1


@pytest.mark.parametrize(
    ("service_type", "options", "message"),
    [
        ("webhook", {}, "url: expected an http:// or https:// URL"),
        ("webhook", {"url": "ftp://s3cr3t"}, "url: expected an http:// or https:// URL"),
        ("webhook", {"url": "$url", "headers": {"a": "s3cr3t"}}, "headers: expected a list"),
        ("opsgenie", {}, "the notification service opsgenie is not supported"),
    ],
)
def test_an_unusable_service_is_named_without_its_values(service_type, options, message) -> None:
    with pytest.raises(SpecError, match=message) as caught:
        make_notifier(service_type, "name", options)
    assert "s3cr3t" not in str(caught.value)


def test_another_service_is_found_by_its_entry_point(tmp_path, monkeypatch) -> None:
    (tmp_path / "pager_service.py").write_text("def make(name, options):\n    return name, int(options['level'])\n")
    metadata = tmp_path / "pager-1.dist-info"
    metadata.mkdir()
    (metadata / "METADATA").write_text("Name: pager\nVersion: 1\n")
    (metadata / "entry_points.txt").write_text("[bluegreen.notifiers]\npager = pager_service:make\n")
    monkeypatch.syspath_prepend(tmp_path)
    assert service_types() == ("pager", "slack", "webhook")
    assert make_notifier("pager", "night", {"level": "2"}) == ("night", 2)
    with pytest.raises(SpecError, match="the pager plugin rejected its options with ValueError") as caught:
        make_notifier("pager", "night", {"level": "s3cr3t"})
    assert "s3cr3t" not in str(caught.value)
    del sys.modules["pager_service"]


async def test_the_example_plugin_appends_each_message_and_requests_a_retry_if_it_cannot(tmp_path) -> None:
    service = FileService("audit", {"path": tmp_path / "logs" / "releases.log"})
    with pytest.raises(BackendError, match="cannot write the file"):
        await service.send({"message": "lost"}, "ops")
    service.path.parent.mkdir()
    for message in ("paused", "live"):
        await service.send({"message": message}, "ops")
    assert service.path.read_text() == "ops: paused\nops: live\n"
