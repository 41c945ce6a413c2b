"""`notify` in a manifest."""

import pytest

from bluegreen.backends.kubernetes.rbac_manifest import _secrets
from bluegreen.core.spec import NotifyRule, SecretKeyRef
from bluegreen.errors import SpecError
from bluegreen.manifests import read_text

ROLLOUT = """\
apiVersion: bluegreen.dev/v1alpha1
kind: Rollout
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec: {containers: [{name: shop, image: "shop:v1"}]}
  strategy: {blueGreen: {activeService: shop}}
  policy:
    notify:
"""


def test_a_manifest_gives_the_same_rules_as_python_and_rbac_covers_their_secrets() -> None:
    text = """
    - webhook:
        urlFrom: {secretKeyRef: {name: chat, key: url}}
        headers: [{name: A, value: b}, {name: B, valueFrom: {secretKeyRef: {name: login, key: token}}}]
        format: event
    - {command: [mail, ann], env: [{name: A, value: b}], events: [aborted]}
    """
    [rollout] = read_text(ROLLOUT + text).rollouts
    token = SecretKeyRef("login", "token")
    assert rollout.policy.notify == (
        NotifyRule(url_from=SecretKeyRef("chat", "url"), headers={"A": "b"}, headers_from={"B": token}, format="event"),
        NotifyRule(command=["mail", "ann"], env={"A": "b"}, events=["aborted"]),
    )
    assert list(_secrets(rollout)) == ["chat", "login"]


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        ("{}", "found none"),
        ("{webhook: {}, command: [mail]}", "found both"),
        ("{command: mail}", "expected a list"),
        ("{command: [mail], event: [aborted]}", "did you mean events?"),
        ("{command: [mail], events: [rollback]}", "did you mean rolledBack?"),
        ("{webhook: {url: 'https://ann:pw@chat.example'}}", "without credentials"),
        ("{webhook: {url: chat.example}}", "such as https://HOST/PATH"),
        ("{webhook: {urlFrom: {name: chat}}}", "secretKeyRef"),
    ],
)
def test_a_mistake_is_reported_on_the_line_of_its_entry(entry, message) -> None:
    with pytest.raises(SpecError) as caught:
        read_text(f"{ROLLOUT}    - command: [mail]\n    - {entry}\n")
    assert {problem.line for problem in caught.value.problems} == {13}
    assert message in str(caught.value)


@pytest.mark.parametrize(
    ("entry", "rules"),
    [
        ("{webhook: {url: 'https://hooks.slack.com/services/T0/B0/hunter2'}}", ["plain-text-secret"]),
        ("{command: [curl, 'https://discord.com/api/webhooks/1/hunter2']}", ["plain-text-secret"]),
        ("{webhook: {url: 'http://a', headers: [{name: authorization, value: a hunter2}]}}", ["plain-text-secret"]),
        ("{webhook: {url: 'https://chat.example/events', headers: [{name: X-Team, value: shop}]}}", []),
        ("{command: [echo, 'why: $(BLUEGREEN_WHY)']}", ["not-inserted"]),
        ("{command: [sh, -c, 'echo $BLUEGREEN_WHY $(BLUEGREEN_EVENT)']}", []),
    ],
)
def test_a_literal_secret_and_a_variable_that_is_not_inserted_are_warnings(entry, rules) -> None:
    warnings = [item for item in read_text(f"{ROLLOUT}    - {entry}\n").warnings if item.line == 12]
    assert [warning.rule for warning in warnings] == rules
    assert "hunter2" not in "".join(map(str, warnings))
