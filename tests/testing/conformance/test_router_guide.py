"""The test in `examples/plugins` passes the example's router and finds the mistakes that readers may make."""

import asyncio
import sys
from pathlib import Path
from types import ModuleType

import pytest

from bluegreen.testing.conformance import router
from bluegreen.testing.conformance.untested import take_untested
from bluegreen.testing.virtual_time import run

EXAMPLE = Path(__file__).parents[3] / "examples" / "plugins"
ROUTER = (EXAMPLE / "shop_edge.py").read_text()
TEST = (EXAMPLE / "test_shop_edge.py").read_text()
READ = "route = await GATEWAY.get(self.host)\n"
WRITE = 'accepted = await GATEWAY.put(self.host, {**route, "revision": revision}, int(if_version))'
READ_ERROR = 'raise BackendError(f"cannot read the route for {self.host}: {error}") from error'
WRITE_ERROR = 'raise BackendError(f"cannot switch the route for {self.host}: {error}") from error'
CONFLICT = 'raise Conflict(f"the route for {self.host} changed after it was read")'
PREPARE = '"""Do nothing, because this gateway finds the replicas of a revision by itself."""'
INIT = "self.host = host"
STATE = "RouterState(active="
THEN = "\n" + 12 * " "

FAULTS = {
    "ignores the version": {"int(if_version))": 'route["version"])'},
    "accepts a future version": {"int(if_version))": 'min(int(if_version), route["version"]))'},
    "compares and writes in two steps": {
        WRITE: f'accepted = route["version"] == int(if_version){THEN}if accepted: {WRITE.removeprefix("accepted = ")}'
    },
    "skips a write that changes nothing": {"accepted = await": 'accepted = route["revision"] == revision or await'},
    "uses the revision as the version": {
        'str(route["version"])': 'str(route["revision"])',
        "int(if_version))": 'route["version"] if route["revision"] == if_version else -1)',
    },
    "reports a number as the version": {'str(route["version"])': 'route["version"]'},
    "ignores a conflict": {CONFLICT: "pass"},
    "retries a conflict": {CONFLICT: 'await self.point(slot, revision, if_version=str(route["version"]))'},
    "reports a conflict as an outage": {"raise Conflict": "raise BackendError"},
    "reports an outage as no route": {READ_ERROR: 'return RouterState(NOTHING, "0")'},
    "reports the last route in an outage": {READ: f"self.last = {READ}", READ_ERROR: "route = self.last"},
    "reports an outage as a conflict": {WRITE_ERROR: CONFLICT},
    "reports an outage as permanent": {
        "import BackendError": "import PermanentBackendError, BackendError",
        READ_ERROR: 'raise PermanentBackendError("the gateway is down", remedy="start it")',
    },
    "passes on the client's error": {READ_ERROR: "raise"},
    "ignores a failed write": {WRITE_ERROR: "return"},
    "reports its own last write": {
        INIT: f"{INIT}; Edge.last = None",
        WRITE: f"{WRITE}{THEN}if accepted: Edge.last = revision",
        STATE: f"{STATE}Edge.last or ",
    },
    "switches another host": {INIT: "self.host = name"},
    "switches every host": {WRITE: f'{WRITE}{THEN}GATEWAY.routes["blog.example.com"]["revision"] = revision'},
    "writes a field that the gateway ignores": {
        '"revision": revision}': '"target": revision}',
        'active=route["revision"]': 'active=route.get("target", NOTHING)',
    },
    "drops the login": {'{**route, "revision"': '{"revision"'},
    "moves traffic in prepare": {PREPARE: 'for new in targets: GATEWAY.routes[self.host]["revision"] = new.revision'},
    "writes in observe": {READ: f'{READ}{THEN}await GATEWAY.put(self.host, route, route["version"])\n'},
    "catches a cancellation": {"except OSError": "except BaseException"},
    "keeps its lock after an error": {
        INIT: f"{INIT}; self.lock = asyncio.Lock()",
        WRITE: f"await self.lock.acquire(); {WRITE}; self.lock.release()",
    },
    "uses the live route as the preview": {STATE: 'RouterState(preview=route["revision"], active='},
    "never converges": {STATE: "RouterState(converged=False, active="},
    "never drains": {STATE: "RouterState(drained=False, active="},
    "never prepares": {STATE: "RouterState(prepared=frozenset(), active="},
}
"""For each mistake, the replacements that plant it in the example's router."""


def run_guide(monkeypatch, source):
    module = ModuleType("shop_edge")
    exec(source, vars(module))
    monkeypatch.setitem(sys.modules, "shop_edge", module)
    monkeypatch.setattr(asyncio, "run", run)
    names = {}
    exec(TEST, names)
    for rule in router.RULES:
        names["test_conformance"](rule)


def test_the_router_passes_every_rule_that_applies_to_it(monkeypatch):
    run_guide(monkeypatch, ROUTER)
    untested = take_untested()
    assert (len(untested), [needs for _, needs in untested if "Stage" in needs]) == (6, ["RouterStage.busy"])


@pytest.mark.parametrize("fault", FAULTS)
def test_a_faulty_router_is_found(monkeypatch, fault):
    source = ROUTER
    for old, new in FAULTS[fault].items():
        assert old in source
        source = source.replace(old, new)
    with pytest.raises(AssertionError) as found:
        run_guide(monkeypatch, source)
    assert not isinstance(found.value.__cause__, NameError | AttributeError | TypeError), (
        "the fault was planted wrongly"
    )
