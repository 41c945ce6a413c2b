"""The manual's health check for Argo CD, run by Lua 5.1 on the statuses that the controller writes."""

import json
import subprocess

import pytest
import yaml

from bluegreen.backends.kubernetes.client.kinds import OWN_ROLLOUT
from bluegreen.backends.kubernetes.rollout_client import WORKLOAD_GENERATION
from bluegreen.controller.install import bluegreen_crds
from bluegreen.controller.status import invalid
from bluegreen.controller.status.client_requests import apply_client_requests
from bluegreen.controller.status.kstatus import status_for_kind
from bluegreen.core import commands
from tests.cluster.programs import on_path
from tests.cluster.skipping import skipping
from tests.controller.objects import declared, patched, status_now
from tests.controller.status.test_kstatus import written
from tests.support.manual import DOCS, code_blocks
from tests.support.worlds import healthy

pytestmark = [pytest.mark.real, pytest.mark.servers]

CRD = bluegreen_crds()[0]["spec"]
KEY = f"resource.customizations.health.{CRD['group']}_{CRD['names']['kind']}"
SANDBOX = """
local globals = {obj = obj, tonumber = tonumber, tostring = tostring, type = type, pairs = pairs, ipairs = ipairs}
debug.setmetatable("", nil)
local result = setfenv(assert(loadstring(script)), globals)()
io.write(result.status, "\\n", result.message or "")
"""
"""A subset of what Argo CD gives a custom check. That has no `string` library, so strings have no methods either."""


def lua(value):
    """Return a JSON value as a Lua expression."""
    if isinstance(value, dict | list):
        items = value.items() if isinstance(value, dict) else enumerate(value, 1)
        return "{" + ", ".join(f"[{lua(key)}] = {lua(item)}" for key, item in items) + "}"
    return "nil" if value is None else json.dumps(value, ensure_ascii=False)


def check(body):
    """Return the health and the message that the page's script gives a Rollout object."""
    (block,) = (text for text in code_blocks(DOCS / "how-to/install-controller.md", "yaml") if KEY in text)
    program = f"local script, obj = {lua(yaml.safe_load(block)[KEY])}, {lua(body)}{SANDBOX}"
    with skipping():
        output = subprocess.check_output([on_path("lua5.1", "lua5.1"), "-"], input=program, text=True, timeout=60)
    return tuple(output.split("\n", 1))


def health(body):
    return check(body)[0]


def test_a_release_is_healthy_only_after_its_promotion():
    play = healthy(auto_promotion_enabled=False)
    body = written(play, declared(play.rollout))
    play.apply("v2")
    play.step()
    assert health(written(play, body)) == "Progressing"
    steps = {None: "Suspended", commands.abort: "Degraded", commands.retry: "Suspended", commands.promote: "Healthy"}
    for command, expected in steps.items():
        if command:
            play.command(command)
        play.go(10)
        body = written(play, body)
        assert check(body) == (expected, body["status"].get("message", ""))


@pytest.mark.parametrize("changed", ["rollout", "workload"])
@pytest.mark.parametrize(("command", "previous"), [(commands.promote, "Healthy"), (commands.abort, "Degraded")])
def test_the_outcome_of_the_previous_release_does_not_count(changed, command, previous):
    play = healthy(auto_promotion_enabled=False)
    play.apply("v2")
    play.go(10)
    play.command(command)
    play.go(10)
    body = declared(play.rollout)
    body["metadata"]["annotations"] = {WORKLOAD_GENERATION: "9"}  # it also stays when workloadRef is removed
    if changed == "workload":
        body["spec"]["workloadRef"] = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "shop"}
    body = written(play, body)
    assert health(body) == previous

    play.apply("v3")
    body["metadata"] |= {"generation": 8} if changed == "rollout" else {"annotations": {WORKLOAD_GENERATION: "10"}}
    assert health(body) == health(written(play, body)) == "Progressing"
    play.go(10)
    assert health(written(play, body)) == "Suspended"


def test_a_rejected_template_is_degraded_until_it_is_retried():
    play = healthy(auto_promotion_enabled=False)
    play.apply("v2")
    play.go(10)
    play.command(commands.abort)
    for version, expected in (("v1", "Healthy"), ("v2", "Degraded")):
        play.apply(version)
        play.go(60)
        body = written(play, declared(play.rollout))
        assert check(body) == (expected, body["status"].get("message", ""))
    play.record = apply_client_requests(patched(body, abort=None), play.memory, play.now)
    play.go(10)
    assert health(written(play, body)) == "Suspended"


def test_a_rollout_that_no_controller_has_seen_is_progressing():
    default = CRD["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["status"]["default"]
    body = {"metadata": {"generation": 1}}
    assert health(body) == health({**body, "status": default}) == "Progressing"


def test_an_invalid_spec_is_degraded():
    play = healthy()
    body = written(play, declared(play.rollout))
    body["metadata"]["generation"] += 1
    body["status"] = status_for_kind(OWN_ROLLOUT, body, invalid(body, "spec.replicas: -1", play.now), play.now)
    assert check(body) == ("Degraded", body["status"]["message"])


def test_a_generation_that_an_older_controller_stored_as_a_string_counts():
    play = healthy()
    body = declared(play.rollout, status_now(play))
    assert (body["status"]["observedGeneration"], health(body)) == ("7", "Healthy")
