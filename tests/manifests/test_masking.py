"""Secrets in quoted manifest lines are masked, however broken the line is."""

import pytest

from bluegreen.manifests import ManifestError, read_text
from bluegreen.manifests.syntax.masking import masked_line, masked_message

CONTAINER = """\
apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata: {name: shop}
spec:
  template:
    spec:
      containers:
      - name: shop
        """


@pytest.mark.parametrize(
    "line",
    [
        'web: {url: "http://ann:ab/hunter2@db:80/?a=b"}',
        'web: {url: "ann:hunter2@db:80/"}',
        "address: ann:hunter2@prometheus:9090",
        "  - Authorization: Bearer hunter2",
        'headers: ["Authorization: Bearer hunter2"]',
        "headers: {X-Key: hunter2}",
        "headers: {Cookie: session=hunter2}",
        "    value Bearer hunter2",
        "headers: [{key: X-Custom, value hunter2}]",
        "password: ab,hunter2",
        "password: ab}hunter2",
        "    export DSN='a, hunter2'",
        "    db.login = hunter2",
        "command: [env, DSN=hunter2, ./migrate]",
        "STRIPE_KEY: hunter2",
        "env: {DSN: hunter2}",
        "  - login=hunter2",
        "args: [--db=$hunter2]",
        '{"env":{"A":"]","B":"hunter2"}}',
    ],
)
def test_a_secret_is_masked_and_the_columns_stay(line):
    masked = masked_line(line)
    assert "hunter2" not in masked
    assert len(masked) == len(line)


@pytest.mark.parametrize(
    "line",
    [
        "image: registry.example:5000/shop:v1@sha256:0123",
        "url: http://prometheus:9090/api/v1",
        "valueFrom: {secretKeyRef: {name: db, key: url}}",
        "topologyKey: zone",
        'args: [--port, "$(PORT)", --no-auth, "--verbose"]',
        "command: env PORT=${PORT} app --port=$PORT",
        'schedule: "CRON_TZ=Europe/Berlin 0 9 * * *"',
        "labels: {env: production}",
        "{env: [{name: A}], image: shop}",
        "previewService: shop-preview",
        "    result == 1",
        'query: up{job="shop"}',
    ],
)
def test_a_line_without_a_secret_is_unchanged(line):
    assert masked_line(line) == line


@pytest.mark.parametrize(
    "text",
    [
        "STRIPE_KEY=hunter2\nDSN=hunter2\n",
        "# kind: production\nexport DSN='hunter2 a, hunter2'\n",
        "A=1\nB=hunter2: hunter2\n",
        "[default]\nlogin = hunter2\n",
        "hunter2\n",
        "hunter2: a\n",
        "hunter2==\n",
        "*hunter2\n",
        "db:5432:shop:shop:hunter2\n",
        '{"auths": {"auth": "hunter2"}}',
        "DSN: hunter2\n",
        "login: hunter2\ncontroller:\n  kind: Deployment\n",
        "login: hunter2\nkind: postgres\n",
        "apiVersion: v1\nkind: Config\nusers:\n- user:\n    client-key-data: hunter2: a\n",
        "DSN=hunter2\n---\napiVersion: v1\nkind: ConfigMap\n",
    ],
)
def test_a_file_that_is_no_manifest_is_quoted_without_its_values(text):
    with pytest.raises(ManifestError) as raised:
        read_text(text)
    assert "hunter2" not in f"{raised.value} {raised.value.problems!r}"


@pytest.mark.parametrize(
    "arguments",
    [
        "--dsn=hunter2",
        "--db=hunter2",
        "[--db=hunter2",
        '["--dsn", "hunter2", 1]',
        "--password hunter2",
        "-Ddb.login=hunter2",
        "mysql -phunter2",
        "curl -u ann:hunter2 db",
        "ann:hunter2@tcp(db)/shop",
        "http://db/?sig=hunter2",
        "\n        - --db=hunter2: a",
        "\n        - --password\n        - *hunter2",
    ],
)
def test_a_secret_in_a_command_line_is_in_neither_the_quoted_line_nor_the_message(arguments):
    with pytest.raises(ManifestError) as raised:
        read_text(f"{CONTAINER}args: {arguments}\n")
    assert "*******" in str(raised.value)
    assert "hunter2" not in f"{raised.value} {raised.value.problems!r}"


@pytest.mark.parametrize(
    "field",
    [
        "env: {DB: a4711}",
        "env: {A: b, DB: 04711}",
        "env:\n- DB: a4711",
        "env:\n  DB: a4711: b",
        "env:\n  a4711",
        "env: [a4711]",
        "env: [{name: A, a4711}]",
        'env: [{name: A, "a4711"}]',
        "env: [{name: A, value: a,4711}]",
        "args: --pin 4711",
        "args: [--pin, 4711]",
        "args: [--pin, 04711]",
        "args:\n- --pin\n- 4711",
        "args:\n- --pin\n- a4711: b",
    ],
)
def test_the_value_of_a_variable_or_an_option_is_masked_whatever_its_name(field):
    with pytest.raises(ManifestError) as raised:
        read_text(CONTAINER + field.replace("\n", "\n        "))
    problems = repr([raised.value.problems, raised.value.warnings])
    assert "****" in problems
    assert "4711" not in problems


@pytest.mark.parametrize("field", ["env:\n        - name: A", "args:\n        - --verbose"])
def test_the_next_field_is_shown(field):
    with pytest.raises(ManifestError, match="ports: http"):
        read_text(f"{CONTAINER}{field}\n        ports: http\n")


def test_the_word_value_in_a_message_is_not_taken_for_a_field():
    message = "unknown field; valid fields: name, value and valueFrom"
    assert masked_message(message) == message


@pytest.mark.parametrize(
    "piece", ["://a:", "url:a:", ",value", "token:a,", "token", "a-", "A", "A=,", " ", ",", "-", ".-", ":a", "-u "]
)
def test_a_very_long_line_is_masked_without_quadratic_work(piece):
    line = "env: [" + piece * 100_000  # Quadratic work would exceed the test timeout.
    assert len(masked_line(line)) == len(line)
