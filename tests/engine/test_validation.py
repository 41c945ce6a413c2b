"""`apply` validates a rollout that was built in Python, and `repr` shows none of its secrets."""

from datetime import UTC, datetime
from types import SimpleNamespace

import pytest
from kubernetes_asyncio import client

from bluegreen import Engine, Healthy, load
from bluegreen.backends.memory import World, backend_for
from bluegreen.codec import dump_rollout, load_rollout
from bluegreen.core.spec import (
    Analysis,
    GateSpec,
    Hook,
    HookPoint,
    LocalSpec,
    Metric,
    ProbeSpec,
    Rollout,
    RouterSpec,
)
from bluegreen.errors import SpecError
from bluegreen.metrics.context import Context
from bluegreen.metrics.providers import Providers
from tests.support.engines import virtual
from tests.support.worlds import Says, rollout

PROMETHEUS = {"address": "http://127.0.0.1:9", "query": "sum(up)"}


def measured(provider="orders", query=None, **fields) -> Rollout:
    return rollout(post_promotion_analysis=Analysis((Metric("orders", provider, query or {}, **fields),)))


def container(**fields) -> Rollout:
    return rollout(template={"spec": {"containers": [{"name": "shop", "image": "v1", **fields}]}})


async def answer_later(release, now): ...


INVALID = {
    "metrics.0.successCondition": measured(success_condition="result <"),
    "failureCondition: expected a string": measured(failure_condition=lambda result: True),
    "did you mean prometheus": measured("promethues", PROMETHEUS),
    "provider.prometheus.query": measured("prometheus", {"address": "http://127.0.0.1:9"}),
    "write result.0. instead": measured("prometheus", PROMETHEUS, success_condition="result > 1"),
    "provider: expected a name": measured(print),
    "args.region}} has no value": measured(query={"region": "{{args.region}}"}),
    "orders.regions: a value of type set": measured(query={"regions": {"eu"}}),
    "function pair needs several arguments": measured("pair"),
    "spec.template: expected a pod template": rollout(template="shop:v1"),
    "containers.0.args.0: a value of type bytes": container(args=[b"x"]),
    "did you mean readinessProbe": container(readinesProbe={}),
    r"env.0.value: expected a string \(": container(env=[{"name": "PIN", "value": 482913}]),
    "migrate.argv: a value of type set": rollout(
        hooks=(Hook("migrate", HookPoint.ON_ABORT, "command", {"argv": {1}}),)
    ),
    "would never run": rollout(declared_gates=(GateSpec("officeHours", "office"),)),
    "gates.0: the function function needs": rollout(gates=(lambda release, now: True,)),
    "no valid stage": rollout(gates=(Says("mine", stage="before"),)),
    "no valid on_deadline": rollout(gates=(Says("mine", deadline_seconds=5, on_deadline=None),)),
    "no synchronous answer": rollout(gates=(SimpleNamespace(name="mine", answer=answer_later),)),
}


def engine_for(world: World) -> Engine:
    providers = Providers(Context(rollout="shop"), {"orders": lambda: 12, "pair": lambda a, b: 1})
    return Engine(rollout(), backend_for(world, metrics=providers))


@pytest.mark.parametrize("message", INVALID)
async def test_an_invalid_rollout_is_refused_before_anything_is_stored(message: str) -> None:
    world = World(rollout())
    with pytest.raises(SpecError, match=message):
        await engine_for(world).apply(INVALID[message])
    assert world.stored.rollout is None


def test_an_invalid_rollout_that_was_stored_still_opens() -> None:
    declared = measured("promethues", success_condition="result <")
    assert load_rollout(dump_rollout(declared)) == declared


@pytest.mark.parametrize(
    "declared", [measured("stock"), measured("prometheus2"), measured("function", {"name": "stock"})]
)
async def test_only_a_process_that_measures_needs_the_provider(declared: Rollout) -> None:
    engine = engine_for(World(declared))
    await engine.apply(declared)
    for context in (engine, engine.tasks):
        async with context:
            with pytest.raises(SpecError, match=r"no metric (provider|function) named"):
                await engine.apply(declared)


async def test_the_query_for_a_provider_that_is_elsewhere_is_checked_by_its_plugin() -> None:
    engine = Engine(rollout(), backend_for(World(rollout())))
    await engine.apply(measured("prometheus", PROMETHEUS))
    with pytest.raises(SpecError, match=r"prometheus\.query"):
        await engine.apply(measured("prometheus", {"address": "http://127.0.0.1:9"}))


@pytest.mark.parametrize("template", [{}, {"ami": "ami-1"}, {"spec": {"containers": ({"image": "v1"},)}}])
async def test_a_template_for_a_custom_backend_is_accepted(template) -> None:
    await engine_for(World(rollout())).apply(rollout(template=template))


async def test_every_example_manifest_is_accepted(request) -> None:
    paths = sorted((request.config.rootpath / "examples").rglob("*.yaml"))
    accepted = 0
    for path in paths:
        try:
            declared = load(path)
        except SpecError:
            continue
        await Engine(declared, backend_for(World(declared))).apply(declared)
        accepted += 1
    assert accepted


def test_the_models_of_the_kubernetes_client_are_templates() -> None:
    shop = client.V1Container(name="shop", image="v1", ports=[client.V1ContainerPort(container_port=80)])
    expected = {"spec": {"containers": [{"name": "shop", "image": "v2", "ports": [{"containerPort": 80}]}]}}
    for template in (
        client.V1PodTemplateSpec(spec=client.V1PodSpec(containers=[shop])),
        {"spec": {"containers": [shop]}},
    ):
        declared = rollout(template=template).with_image("v2")
        assert declared.template == expected
        assert load_rollout(dump_rollout(declared)) == declared
    metadata = client.V1ObjectMeta(creation_timestamp=datetime(2030, 1, 1, tzinfo=UTC))
    assert rollout(template={"metadata": metadata}).template == {
        "metadata": {"creationTimestamp": "2030-01-01T00:00:00+00:00"}
    }


@virtual
async def test_no_repr_of_a_rollout_or_an_event_shows_a_value_that_may_be_secret() -> None:
    secret = {"token": "hunter2"}

    async def orders():
        return 12

    probe = ProbeSpec("http://a:hunter2@127.0.0.1", preview_url="http://127.0.0.1?hunter2", preview_headers=secret)
    declared = rollout(
        template=container(env=[{"name": "TOKEN", "value": "hunter2"}]).template,
        routers=(RouterSpec(name="edge", options=secret, probe=probe),),
        hooks=(Hook("notify", HookPoint.ON_ABORT, "webhook", {"headers": secret}),),
        local=LocalSpec(command=("shop", "--token=hunter2")),
        pre_promotion_analysis=Analysis((Metric("orders", "orders", secret),), values=secret),
    )
    events = []
    async with Engine(
        declared, backend_for(World(declared), metrics={"orders": orders}), observers=[events.append]
    ) as engine:
        await engine.wait_for(Healthy)
        await engine.apply(declared.with_image("v2"))
        await engine.wait_for(Healthy)
    assert "name='shop'" in repr(declared)
    assert "hunter2" not in repr((declared, events, GateSpec("kind", "name", secret)))
