"""A policy's `notify` list is validated when a rollout is constructed, and is stored with it."""

import pytest

from bluegreen.codec import dump_rollout, load_rollout
from bluegreen.core.spec import NotifyRule, SecretKeyRef
from bluegreen.core.spec.notify import notify_secrets
from bluegreen.errors import SpecError
from tests.support.worlds import rollout

URL = "https://chat.example/s3cr3t"
REF = SecretKeyRef("chat", "url")


def test_valid_rules_are_stored_and_their_values_are_not_in_a_repr() -> None:
    token = SecretKeyRef("chat", "token")
    rules = [
        NotifyRule(url=URL, headers={"A": "s3cr3t"}, headers_from={"B": token}, format="event", events=["aborted"]),
        NotifyRule(url_from=REF),
        NotifyRule(command=["mail", "s3cr3t"], env={"a": "s3cr3t\n"}, env_from={"A": token}),
    ]
    declared = rollout(notify=rules)
    assert load_rollout(dump_rollout(declared)) == declared
    assert list(notify_secrets(declared.policy.notify)) == [token, REF, token]
    assert "s3cr3t" not in repr(declared)


@pytest.mark.parametrize(
    ("notify", "message"),
    [
        (NotifyRule(url=URL), "notify: expected a list of NotifyRule"),
        ([URL], "notify: expected a list of NotifyRule"),
        ([NotifyRule(url=URL)] * 21, "notify: 21 receivers are too many"),
        ([NotifyRule()], "notify.0: expected exactly one of .* found none"),
        ([NotifyRule(url=URL, url_from=REF)], "found webhook.url and webhook.urlFrom"),
        ([NotifyRule(url="https://ann:s3cr3t@chat.example")], "0.webhook.url: expected an HTTP"),
        ([NotifyRule(url=REF)], "0.webhook.url: expected an HTTP"),
        ([NotifyRule(url_from="chat/url")], "0.webhook.urlFrom: expected a reference"),
        ([NotifyRule(url=URL, format="json")], "0.webhook.format: unknown format 'json'"),
        ([NotifyRule(url=URL, env={"A": "b"})], "0.env: a webhook cannot have env"),
        ([NotifyRule(url=URL, headers=["A"])], "0.webhook.headers: expected a mapping"),
        ([NotifyRule(url=URL, headers={"A b": "c"})], "invalid header name 'A b'"),
        ([NotifyRule(url=URL, headers={"A": "s3cr3t\r\nB: c"})], "the header A has an invalid value"),
        ([NotifyRule(url=URL, headers={"A": "b"}, headers_from={"a": REF})], "duplicate header a"),
        ([NotifyRule(url=URL, headers_from={"A": "s3cr3t"})], "the header A does not refer to a Secret"),
        ([NotifyRule(command="mail ann")], "0.command: expected a list of strings"),
        ([NotifyRule(command=["mail"], format="event")], "a command cannot have headers or a format"),
        ([NotifyRule(command=["mail"], env={"A=": "b"})], "0.env: invalid variable name"),
        ([NotifyRule(url=URL, events=[])], "0.events: expected a list of at least one event"),
        ([NotifyRule(url=URL, events=["aborted", "rollback"])], r"events.1: unknown event .*did you mean rolledBack\?"),
    ],
)
def test_an_invalid_rule_is_rejected_at_its_place(notify, message) -> None:
    with pytest.raises(SpecError, match=message) as caught:
        rollout(notify=notify)
    assert "s3cr3t" not in str(caught.value)
