"""The text of a notification, and the text of errors about `notify`."""

import pytest

from bluegreen.errors import SpecError
from bluegreen.manifests import read_text
from bluegreen.manifests.syntax.masking import masked_urls, notification_lines
from bluegreen.notifications.policy.events import text_of

POLICY = """\
apiVersion: bluegreen.dev/v1alpha1
kind: RolloutPolicy
metadata: {name: shop}
spec:
  rolloutRef: {name: shop}
  notify:
"""


def test_a_programs_output_is_quoted_and_ends_its_sentence() -> None:
    message = "its last output:\n    Traceback\n\n      no table\nRun `bluegreen logs shop` for the full output; all"
    assert text_of({"message": message, "command": ""}) == (
        'its last output: "Traceback | no table". Run `bluegreen logs shop` for the full output; all'
    )


@pytest.mark.parametrize(
    "entry",
    [
        "webhook: {url: 'chat.example:8/hunter2'}",
        "webhook: {url: 'https:/chat.example/hunter2'}",
        "webhook: http://chat.example/hunter2",
        "webhook: {http://chat.example/hunter2}",
        "http://chat.example/hunter2",
        "{webhook: {url: 'http://chat.example?key=a,hunter2'}, events: [failed]}",
        "webhook:\n\n# a comment\n      uri: http://chat.example/hunter2",
        "webhook: {url: 'http://chat.example/hunter2}",
        "command: curl http://chat.example/hunter2",
    ],
)
def test_an_error_shows_the_host_of_a_url_but_not_its_path_or_query(entry) -> None:
    with pytest.raises(SpecError) as caught:
        read_text(f"{POLICY}  - {entry}\n")
    assert "chat.example" in str(caught.value)
    assert "hunter" not in str(caught.value)


def test_only_the_urls_of_notifications_are_masked() -> None:
    lines = ["spec:", "  notify:", "  - command:", "    - a", "  hooks:", "  service.webhook.ci: |", "    url: a", "b:"]
    assert notification_lines(lines) == {1, 2, 3, 5, 6}
    assert masked_urls("[./bin/post.sh, /usr/bin/env, http://a/b?c]") == "[./bin/post.sh, /usr/bin/env, http://a/***]"


@pytest.mark.parametrize("piece", ["://a", "a.", "a:", "service.", "a.b/,", ","])
def test_a_very_long_line_is_masked_without_quadratic_work(piece) -> None:
    line = piece * 100_000  # Quadratic work would exceed the test timeout.
    assert len(masked_urls(line)) == len(line)
    assert not notification_lines([line])
