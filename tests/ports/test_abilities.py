"""Optional abilities are found on adapters, on their classes, and behind wrappers that forward with `__getattr__`."""

import asyncio
import inspect
import pkgutil
from types import SimpleNamespace
from typing import Any, Protocol

import pytest

from bluegreen.backends.probed import Probed
from bluegreen.ports import abilities
from bluegreen.ports.abilities import Closable, SlowAdapter, has_ability, is_watched
from bluegreen.testing.simulator.fault_proxy import FaultProxy, PortProxy

PROTOCOLS = [value for value in vars(abilities).values() if inspect.isclass(value) and Protocol in value.__bases__]


class Wrapper:
    """Forwards every member, as a user's logging wrapper would."""

    def __init__(self, adapter: object) -> None:
        self._adapter = adapter

    def __getattr__(self, name: str) -> Any:
        return getattr(self._adapter, name)


class Capable:
    call_timeout_s = 90.0
    resync_s = 300.0
    closed = False
    watches = 0

    async def changed(self) -> None:
        self.watches += 1

    async def close(self) -> None:
        self.closed = True


def behind_faults(adapter: object) -> PortProxy:
    return PortProxy(adapter, FaultProxy(lambda _text: None, lambda: None), "router")


@pytest.mark.parametrize("ability", PROTOCOLS)
def test_a_plain_object_has_no_ability(ability: type) -> None:
    assert not has_ability(object(), ability)


@pytest.mark.parametrize("wrap", [lambda adapter: adapter, Wrapper, behind_faults], ids=["bare", "wrapper", "faults"])
def test_a_wrapper_has_exactly_the_abilities_of_its_adapter(wrap: Any) -> None:
    def found(adapter: object) -> list[bool]:
        return [has_ability(adapter, SlowAdapter), has_ability(adapter, Closable), is_watched(adapter)]

    assert found(wrap(Capable())) == [True, True, True]
    assert found(wrap(SimpleNamespace(call_timeout_s=90.0))) == [True, False, False]
    assert found(wrap(object())) == [False, False, False]


@pytest.mark.parametrize("value", [None, False, 0])
def test_a_member_can_be_switched_off(value: object) -> None:
    assert not has_ability(SimpleNamespace(close=value), Closable)


def test_an_ability_needs_all_of_its_members() -> None:
    assert has_ability(SimpleNamespace(declare=print, identify=print), abilities.RevisionDeclarer)
    assert not has_ability(SimpleNamespace(declare=print), abilities.RevisionDeclarer)


def test_a_flag_named_changed_is_not_a_watch() -> None:
    assert not is_watched(SimpleNamespace(changed=True))


async def test_a_probe_passes_on_the_abilities_of_a_wrapped_router() -> None:
    router = Capable()
    probed = Probed(Wrapper(router), "http://127.0.0.1:1/")  # nothing is observed, so no probe is sent
    await asyncio.gather(probed.changed(), probed.close())
    assert (probed.call_timeout_s, probed.resync_s, router.watches, router.closed) == (90.0, 300.0, 1, True)


@pytest.mark.parametrize(
    ("adapter", "ability"),
    [
        ("backends.kubernetes.configmap_records:ConfigMapRecords", abilities.SupervisedRecords),
        ("backends.kubernetes.jobs:NoCluster", abilities.DefaultFailureCondition),
        ("backends.kubernetes.workloads.replicasets:ReplicaSets", abilities.SelectableWorkloads),
        ("backends.kubernetes.workloads.replicasets:ReplicaSets", abilities.SlowAdapter),
        ("backends.local.declare.declarer:Declarer", abilities.RevisionDeclarer),
        ("backends.local.records:LocalRecords", abilities.SupervisedRecords),
        ("backends.local.workloads:LocalWorkloads", abilities.DeclaringWorkloads),
        ("backends.local.workloads:LocalWorkloads", abilities.SelectableWorkloads),
        ("backends.probed:Probed", abilities.ProbingRouter),
        ("metrics.command:Command", abilities.DefaultSuccessCondition),
        ("metrics.datadog:Datadog", abilities.CheckingProvider),
        ("metrics.datadog:Datadog", abilities.ListProvider),
        ("metrics.datadog:Datadog", abilities.SecretReadingProvider),
        ("metrics.datadog:Datadog", abilities.SlowProvider),
        ("testing.virtual_time:VirtualTimeLoop", abilities.SimulatedLoop),
    ],
)
def test_the_built_in_adapters_keep_their_abilities(adapter: str, ability: type) -> None:
    """Nothing inherits from an ability, so no type checker notices that a renamed member has removed one."""
    assert has_ability(pkgutil.resolve_name(f"bluegreen.{adapter}"), ability)
