"""Which messages Argo's configuration makes due, and what they contain."""

import json
from datetime import UTC, datetime

import pytest

from bluegreen.controller.observability.notification_configs import ConfigLocation
from bluegreen.controller.observability.rollout_events import RolloutEvent
from bluegreen.notifications.argo.config import read_config
from bluegreen.notifications.argo.messages import build_notification
from bluegreen.notifications.argo.names import SUBSCRIBE, SUBSCRIPTIONS
from bluegreen.notifications.argo.subscriptions import annotated_subscriptions, subscriptions_of
from bluegreen.notifications.argo.triggers import due_messages, format_notified, parse_notified

NOW = datetime(2026, 1, 1, tzinfo=UTC)
BASE = {"service.slack": "token: t", "template.text": "message: hello"}
HEALTHY = "rollout.status.phase == 'Healthy'"


class Watched:
    """A Rollout with the label env=prod and one Slack subscription to a trigger."""

    def __init__(self, trigger: str, namespace: str = "", **condition: str) -> None:
        data = {**BASE, f"trigger.{trigger}": json.dumps([{**condition, "send": ["text"]}])}
        self.config = read_config(data, {}, namespace)
        assert not self.config.problems
        self.subscriptions, _ = annotated_subscriptions({f"{SUBSCRIBE}{trigger}.slack": "releases"})
        self.notified: dict[str, int] = {}

    def sends(self, *reasons: str, **status: object) -> int:
        """Return how many messages are due for this status, after Events with these reasons."""
        values = {"rollout": {"metadata": {"labels": {"env": "prod"}}, "status": status}, "analysisRuns": None}
        events = [RolloutEvent(reason, "") for reason in reasons]
        return len(due_messages(self.config, self.subscriptions, values, events, self.notified, NOW))


def test_a_trigger_without_when_is_sent_for_each_of_its_events_and_writes_no_annotation():
    shop = Watched("on-scaling-replica-set")
    assert [shop.sends(), shop.sends("RolloutPaused"), shop.sends("ScalingReplicaSet", "ScalingReplicaSet")] == [
        0,
        0,
        2,
    ]
    assert not shop.notified


def test_an_event_and_its_status_send_one_message_together():
    shop = Watched("on-rollout-aborted", when="rollout.status.abort")
    assert [shop.sends(), shop.sends("RolloutAborted", abort=True), shop.sends(abort=True)] == [0, 1, 0]
    assert [shop.sends(), shop.sends("RolloutAborted", abort=True)] == [0, 1]


def test_a_condition_is_sent_each_time_that_it_becomes_true():
    shop = Watched("on-healthy", when=HEALTHY)
    assert [shop.sends(phase=phase) for phase in ("Healthy", "Healthy", "Paused", "Healthy")] == [1, 0, 0, 1]


def test_a_condition_on_labels_filters_events_and_is_listed_so_that_argo_does_not_send_it():
    shop = Watched("on-rollout-paused", when="rollout.metadata.labels.env == 'prod'")
    assert shop.sends() == 0
    assert shop.notified
    assert [shop.sends("RolloutPaused"), shop.sends("RolloutPaused")] == [1, 1]
    assert Watched("on-rollout-paused", when="rollout.metadata.labels.env == 'test'").sends("RolloutPaused") == 0
    assert Watched("on-production", when="rollout.metadata.labels.env == 'prod'").sends() == 1


def test_once_per_sends_each_value_once_even_for_an_event():
    shop = Watched("on-rollout-completed", when=HEALTHY, oncePer="rollout.status.currentPodHash")
    steps = [("Healthy", "a"), ("Paused", "a"), ("Healthy", "a"), ("Healthy", "b")]
    assert [shop.sends("RolloutCompleted", phase=phase, currentPodHash=pod) for phase, pod in steps] == [1, 0, 0, 1]


@pytest.mark.parametrize(("value", "printed"), [("abc", "abc"), (3, "3"), (None, "<nil>"), (True, "true")])
def test_the_annotation_has_the_keys_that_argo_writes(value, printed):
    shop = Watched("on-deployed", "team", when=HEALTHY, oncePer="rollout.status.value")
    shop.sends(phase="Healthy", **({} if value is None else {"value": value}))
    key = f"{printed}:team:on-deployed:[0].qYwPqtSSDQgdyGN38qWobdZi5qc:slack:releases"
    assert format_notified(shop.notified) == f'{{"{key}":1767225600}}'


@pytest.mark.parametrize(
    ("when", "count"),
    [("rollout.status.abort != true", 1), ("rollout.status.abort == true", 0), ("rollout.status.a.b != 1", 0)],
)
def test_a_missing_field_is_nil_and_a_field_of_nil_is_not_true(when, count):
    assert Watched("on-anything", when=when).sends() == count


def test_the_annotation_keeps_the_newest_hundred_entries_and_an_invalid_one_is_empty():
    assert parse_notified(format_notified({f"k{at}": at for at in range(105)})) == {
        f"k{at}": at for at in range(5, 105)
    }
    assert [parse_notified(text) for text in ("", "[1]", '{"a": "b"}')] == [{}, {}, {}]


def test_subscriptions_come_from_annotations_defaults_and_selectors_and_count_once():
    data = {
        "defaultTriggers": "[on-a]",
        "defaultTriggers.ci": "[on-b]",
        "subscriptions": """
            - {recipients: ['slack:all'], selector: 'team in (shop)'}
            - {recipients: ['slack:other'], triggers: [on-c], selector: team=other}""",
    }
    annotated, problems = annotated_subscriptions(
        {
            f"{SUBSCRIBE}slack": "all; second",
            f"{SUBSCRIBE}ci": "",
            SUBSCRIPTIONS: "- {trigger: [on-d], destinations: [{service: slack, recipients: [third]}]}",
            f"{SUBSCRIPTIONS}.broken": "[",
        }
    )
    found = subscriptions_of(read_config(data, {}), {"team": "shop"}, annotated)
    assert [(item.trigger, item.service, item.recipient) for item in found] == [
        ("on-a", "slack", "all"),
        ("on-a", "slack", "second"),
        ("on-b", "ci", ""),
        ("on-d", "slack", "third"),
    ]
    assert [problem.key for problem in problems] == [f"{SUBSCRIPTIONS}.broken"]


def test_a_rollout_gets_a_hundred_subscriptions_however_many_are_declared():
    many = [f"n{number}" for number in range(200)]
    listed = json.dumps([{"trigger": many, "destinations": [{"service": "slack", "recipients": many}]}])
    for key, value in ((SUBSCRIPTIONS, listed), (f"{SUBSCRIBE}on-a.slack", ";".join(many))):
        annotated, problems = annotated_subscriptions({key: value})
        assert (len(annotated), [problem.key for problem in problems]) == (100, [key])
    config = read_config({"subscriptions": json.dumps([{"triggers": many, "recipients": many}])}, {})
    assert [problem.key for problem in config.problems] == ["subscriptions"]
    config = read_config({"defaultTriggers": json.dumps(many)}, {})
    annotated, _ = annotated_subscriptions({f"{SUBSCRIBE}slack": "a;b"})
    assert len(subscriptions_of(config, {}, annotated)) == 100


BOMB = "a0: &a0 [x]\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}, *a{n}, *a{n}]\n" for n in range(30))
MERGES = "a0: &a0 {x: 1}\n" + "".join(f"a{n + 1}: &a{n + 1} {{<<: [*a{n}, *a{n}]}}\n" for n in range(16))


@pytest.mark.parametrize(
    ("key", "text"),
    [
        ("service.webhook.bad", "url: [hunter2"),
        ("service.webhook.bad", "url: *hunter2"),
        ("service.webhook.bad", "url: hunter2"),
        ("service.webhook.bad", "{url: 'http://ci', basicAuth: {password: a$hunter2}}"),
        ("service.email", "password: hunter2"),
        ("service.a.b.c", ""),
        ("service.slack.bad", "token: 0x" + "f" * 5000),
        ("template.bad", BOMB),
        ("template.bad", MERGES),
        ("template.bad", "&a [*a]"),
        ("template.bad", "message: '{{ end }}'"),
        ("trigger.bad", "send: [text]"),
        ("trigger.bad", "- {when: 'app.x', send: [text]}"),
        ("subscriptions", "- {selector: '=='}"),
        ("defaultTriggers", "on-a"),
    ],
    ids=lambda text: text[:24],
)
def test_a_bad_key_is_named_without_its_secrets_and_the_other_keys_work(key, text):
    config = read_config({**BASE, key: text}, {})
    assert [problem.key for problem in config.problems] == [key]
    assert "hunter2" not in str(config.problems[0])
    assert config.services["slack"]
    assert config.templates["text"]


def aliased(count: int, text: str = "x" * 16_000) -> str:
    return f"message: &a '{text}'\nslack: [{'*a,' * count}]"


@pytest.mark.parametrize(
    ("key", "text"),
    [
        ("template.big", aliased(9000)),
        ("template.big", aliased(100).replace("*a", "{*a : 1}")),
        ("trigger.big", f"- &a {{when: 'true{' ' * 500}', send: [text]}}\n" + "- *a\n" * 1000),
        ("service.slack.big", "token: " + "$long" * 1000),
    ],
    ids=["values", "keys", "conditions", "secrets"],
)
def test_a_key_that_expands_too_far_is_refused_and_later_keys_work(key, text):
    config = read_config({key: text, **BASE, "template.later": aliased(1)}, {"long": "x" * 1000})
    assert [(problem.key, problem.invalid) for problem in config.problems] == [(key, True)]
    assert {**config.templates, **config.triggers, **config.services}["big"] is None
    assert config.services["slack"]
    assert config.templates["text"]


def test_all_keys_share_one_budget_and_so_do_all_annotations():
    config = read_config({f"template.t{index}": aliased(6) for index in range(4)}, {})
    assert [name for name, template in config.templates.items() if template] == ["t0", "t1"]
    assert [problem.key for problem in config.problems] == ["template.t2", "template.t3"]
    keys = [f"{SUBSCRIPTIONS}.{index}" for index in range(4)]
    _, problems = annotated_subscriptions(dict.fromkeys(keys, f"- trigger: [&a {'x' * 16_000}{', *a' * 6}]"))
    assert [problem.key for problem in problems] == keys[2:]


def built(service_type: str, *templates: object, message: str = "") -> tuple[dict, str]:
    config = read_config({f"template.t{index}": json.dumps(value) for index, value in enumerate(templates)}, {})
    values = {"rollout": {"status": {"message": message}}, "serviceType": "ci"}
    return build_notification(list(config.templates.items()), service_type, values, NOW, "shop <was> aborted")


def test_later_templates_replace_parts_and_a_broken_part_for_another_service_does_not_matter():
    first = {"message": "first", "slack": {"icon": ":a:"}, "email": {"subject": "{{ end }}"}}
    assert built("slack", first, {"slack": {"icon": ":b:"}}) == ({"message": "first", "slack": {"icon": ":b:"}}, "")


def test_quotes_in_a_status_do_not_break_json_and_a_status_mentions_nobody_on_slack():
    reason = 'said "no"\n<!channel>'
    text = '[{"text": "{{.rollout.status.message}}"}]'
    hook, _ = built("webhook", {"webhook": {"ci": {"body": text}}}, message=reason)
    assert json.loads(hook["webhook"]["ci"]["body"]) == [{"text": 'said "no"\n&lt;!channel>'}]
    slack, _ = built("slack", {"slack": {"attachments": text}}, message=reason)
    assert json.loads(slack["slack"]["attachments"]) == [{"text": 'said "no"\n&lt;!channel&gt;'}]


@pytest.mark.parametrize("reason", ['no", "channel": "other', r"C:\new", r"\u003c!channel\u003e"])
@pytest.mark.parametrize("value", ['"{{.x}}"', "{{toJson .x}}", "{{quote .x}}"])
def test_a_status_that_is_valid_json_syntax_stays_text(reason, value):
    body = '{"text": VALUE }'.replace("VALUE", value.replace(".x", ".rollout.status.message"))
    hook, _ = built("webhook", {"webhook": {"ci": {"body": body}}}, message=reason)
    assert json.loads(hook["webhook"]["ci"]["body"]) == {"text": reason}


def test_a_template_can_insert_json_or_escape_a_value_itself():
    for body, expected in (
        ("[{{.rollout.status.message}}]", [{"a": "b"}]),
        (r"""["{{replace `"` `\"` .rollout.status.message}}"]""", ['{"a": "b"}']),
    ):
        hook, _ = built("webhook", {"webhook": {"ci": {"body": body}}}, message='{"a": "b"}')
        assert json.loads(hook["webhook"]["ci"]["body"]) == expected


def test_a_status_has_no_mention_that_slack_parses_in_a_block():
    blocks = '[{"type": "section", "text": {"type": "mrkdwn", "text": "{{.rollout.status.message}} @oncall"}}]'
    slack, _ = built("slack", {"slack": {"blocks": blocks}}, message="@channel shop@sha256:0")
    assert json.loads(slack["slack"]["blocks"])[0]["text"]["text"] == "@\u200bchannel shop@sha256:0 @oncall"


def test_a_failing_template_is_replaced_by_a_sentence_at_the_same_address():
    notification, error = built("slack", {"message": "text", "slack": {"blocks": "[{"}})
    assert notification == {"message": "shop &lt;was&gt; aborted"}
    assert error == "template.t0: slack.blocks: the result is not valid JSON"
    notification, _ = built("webhook", {"webhook": {"ci": {"method": "PUT", "path": "/a", "body": "{{ end }}"}}})
    assert notification["webhook"] == {"ci": {"method": "PUT", "path": "/a", "body": '{"text": "shop <was> aborted"}'}}


@pytest.mark.parametrize(
    ("given", "managed", "self_service", "central", "watched"),
    [
        ("", "", False, ("own", "argo-rollouts"), ("",)),
        ("", "own", True, ("own",), ("own",)),
        ("ops", "", False, ("ops",), ("ops",)),
        ("ops", "", True, ("ops",), ("",)),
        ("ops", "shop", True, ("ops",), ("ops", "shop")),
    ],
)
def test_the_options_decide_where_the_configuration_is_read(given, managed, self_service, central, watched):
    location = ConfigLocation.of(given, "own", managed, self_service=self_service)
    assert (location.central, location.watched) == (central, watched)


@pytest.mark.parametrize(
    ("reason", "expected"),
    [
        ("<!channel> <http://x.example|click> @here", "&lt;!channel> &lt;http://x.example|click> @\u200bhere"),
        ("<@U1> <#C1> <users/all> <x.example|a>", "&lt;@\u200bU1> &lt;#C1> &lt;users/all> &lt;x.example|a>"),
        ("[a](http://b)", "[a]\u200b(http://b)"),
        ("result < 0.05 && result > 0, a<1||a>2, a <= b, <nil>, ann@example.com", None),
    ],
)
def test_a_webhook_gets_no_mention_or_link_from_a_status_but_other_text_is_unchanged(reason, expected):
    for value in ("{{.rollout.status.message}}", "<!here> {{.rollout.status.message}}"):
        hook, _ = built("webhook", {"webhook": {"ci": {"body": json.dumps({"text": value})}}}, message=reason)
        text = value.replace("{{.rollout.status.message}}", expected or reason)
        assert json.loads(hook["webhook"]["ci"]["body"]) == {"text": text}
