"""What is warned of in a pod template, and what is not."""

import pytest

from bluegreen.lint import Surroundings, warnings_of
from tests.lint.found import CONTAINER, found, rollout, rules


def messages(one) -> list[str]:
    return [each.problem.message for each in warnings_of(Surroundings(one))]


def test_a_pod_that_is_prepared_is_not_warned_of():
    assert found(rollout()) == []


def test_one_container_with_a_pre_stop_is_enough():
    bare = '{name: proxy, image: "proxy:v1"}'
    assert found(rollout(bare)) == [("no-prestop", "spec.template.spec.containers")]
    assert found(rollout(CONTAINER, bare)) == []


@pytest.mark.parametrize(
    ("hook", "grace", "said"),
    [
        ("sleep: {seconds: 25}", 30, []),
        ("sleep: {seconds: 26}", 30, ["preStop uses 26 s of the 30 s termination grace period, so only 4 s remain"]),
        (
            "exec: {command: [sh, -c, 'sleep 60']}",
            30,
            ["preStop uses 60 s of the 30 s termination grace period, so in-flight requests"],
        ),
        ("exec: {command: [/bin/sleep, '60']}", 90, []),
        ("exec: {command: [sh, -c, 'sleep 20; nginx -s quit; sleep 10']}", 30, ["preStop uses 30 s of the 30 s"]),
        ("httpGet: {path: /sleep 60, port: 80}", 30, []),
    ],
)
def test_a_pre_stop_has_to_leave_time_for_the_program(hook, grace, said):
    text = CONTAINER.replace("sleep: {seconds: 5}", hook)
    given = "{}" if grace == 30 else f"{{terminationGracePeriodSeconds: {grace}}}"
    heard = messages(rollout(text, pod=given))
    assert len(heard) == len(said)
    assert all(one.startswith(start) for one, start in zip(heard, said, strict=True))


@pytest.mark.parametrize(
    ("containers", "changes", "warned"),
    [
        (["{name: shop, image: 'shop:v1', ports: [{containerPort: 8080}]}"], {}, True),
        (["{name: shop, image: 'shop:v1', ports: [{containerPort: 8080}]}"], {"min_ready_seconds": 10}, False),
        (["{name: shop, image: 'shop:v1', ports: [{containerPort: 8080}], startupProbe: {exec: {}}}"], {}, False),
        # The Services lead to the first: what the other has is no matter.
        ([CONTAINER, "{name: metrics, image: 'exporter:v1', ports: [{containerPort: 9100}]}"], {}, False),
        (["{name: shop, image: 'shop:v1', ports: [{containerPort: 8080}]}", CONTAINER.replace("8080", "81")], {}, True),
        (["{name: shop, image: 'shop:v1'}"], {}, False),  # who knows whether it serves
    ],
)
def test_a_container_that_serves_has_to_say_when_it_can(containers, changes, warned):
    assert ("no-readiness" in rules(rollout(*containers, **changes))) == warned


@pytest.mark.parametrize(
    ("image", "warned"),
    [
        ("shop", True),
        ("shop:latest", True),
        ("registry.example:5000/team/shop", True),
        ("registry.example:5000/team/shop:1.2", False),
        ("shop@sha256:0123456789abcdef", False),
        ("shop:latest@sha256:0123456789abcdef", False),
        ("${IMAGE}", False),
    ],
)
def test_an_image_has_to_be_the_same_tomorrow(image, warned):
    assert rules(rollout(CONTAINER.replace("shop:v1", image))) == ["moving-tag"] * warned


@pytest.mark.parametrize(
    ("command", "rule"),
    [
        ("command: [python, manage.py, migrate, --noinput]", "migrates-at-start"),
        ("command: [sh, -c, 'alembic upgrade head && exec gunicorn shop']", "migrates-at-start"),
        ("args: [bundle, exec, rails, 'db:migrate']", "migrates-at-start"),
        ("command: [sh, -c, './wait-for-it.sh db:5432 -- /app/bin/migrate']", "migrates-at-start"),
        ("command: [python, manage.py, migrate, --check]", ""),
        ("command: [npx, prisma, migrate, status]", ""),
        ("command: [kubectl, wait, --for=condition=complete, job/migrate]", ""),
        ("command: [./serve, --migrations, /srv/migrations]", ""),
        ("command: [celery, -A, shop, worker, -l, info]", "works-in-both"),
        ("command: [sh, -c, '(celery -A shop beat &) ; gunicorn shop']", "works-in-both"),
        ("command: [bundle, exec, sidekiq]", "works-in-both"),
        ("command: [php, artisan, 'queue:work']", "works-in-both"),
        ("command: [celery, -A, shop, flower]", ""),
        ("command: [./serve, --workers, '4']", ""),
    ],
)
def test_what_a_container_runs_beside_serving_is_warned_of(command, rule):
    assert rules(rollout(f"{CONTAINER[:-1]}, {command}}}")) == [rule] * bool(rule)


def test_an_init_container_migrates_in_each_replica():
    pod = "{initContainers: [{name: db, image: 'flyway/flyway:10', args: [-url=jdbc:postgresql://db, migrate]}]}"
    assert found(rollout(pod=pod)) == [("migrates-at-start", "spec.template.spec.initContainers.0")]
    pod = "{initContainers: [{name: wait, image: 'groundnuty/k8s-wait-for:v2', args: [job, shop-migrate]}]}"
    assert found(rollout(pod=pod)) == []


def test_one_machine_is_told_only_what_holds_there():
    text = "{name: shop, image: shop, ports: [{containerPort: 8080}], command: [./manage.py, migrate]}"
    assert found(rollout(text), cluster=False) == [
        ("no-readiness", "spec.template.spec.containers.0"),
        ("migrates-at-start", "spec.template.spec.containers.0"),
    ]
