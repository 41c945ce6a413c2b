"""Checks whether a rollout can run on one machine, before anything is started."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path

from attrs import evolve, frozen

from bluegreen.backends.local.runtime.pod import LocalPod, container_port, read_pod
from bluegreen.backends.local.runtime.pod_support import IN_A_CLUSTER, FieldPath, Findings
from bluegreen.backends.local.runtime.program_check import program_warnings
from bluegreen.backends.local.state.state_dir import place
from bluegreen.core.spec import JSON, ProbeSpec, Rollout, Service
from bluegreen.errors import Problem

LISTEN: FieldPath = ("spec", "policy", "local", "listen")
_CAP_NET_BIND_SERVICE = 10
_FILE_NAME_MAX = 255
"""Bytes."""


@frozen
class LocalPlan:
    """A rollout as one machine runs it. `listen` gives each Service that has a slot its `host:port`."""

    pod: LocalPod
    port: int | None
    listen: Mapping[str, str]
    probe: ProbeSpec | None


def check(rollout: Rollout, *, lowest_port: int | None = None) -> tuple[list[Problem], list[Problem]]:
    """All that forbids running the rollout here, and all that is ignored here. Starts nothing, changes nothing.

    What keeps its program from starting is a warning: it may be mended by then. `lowest_port`: the first port that may
    be listened on; None asks the system.
    """
    planned, found = plan(rollout, lowest_port=lowest_port)
    folder = place("", rollout.name, rollout.namespace).folder.name
    if (excess := len(folder.encode()) - _FILE_NAME_MAX) > 0:
        message = f"a name of {len(rollout.name)} letters: {len(rollout.name) - excess} are the most on one machine"
        found.refuse(("metadata", "name"), f"{message} in this namespace", "write a shorter one: a folder is named so")
    ignored = [evolve(one, rule="ignored") for one in found.warnings]
    broken = [evolve(one, rule="cannot-start") for one in program_warnings(rollout, planned.pod)] if planned else []
    return found.problems, [*ignored, *broken]


def plan(rollout: Rollout, *, lowest_port: int | None = None) -> tuple[LocalPlan | None, Findings]:
    """How to run the rollout here; None when something forbids it."""
    found = Findings()
    if rollout.workload_ref is not None:
        message = f"there is no {rollout.workload_ref.kind} on one machine"
        found.refuse(("spec", "workloadRef"), message, "write the template into the Rollout")
        return None, found
    port = _main_port(rollout, found)
    pod, about_pod = read_pod(rollout.template, command=rollout.policy.local.command, port=port)
    found.problems.extend(about_pod.problems)
    found.warnings.extend(about_pod.warnings)
    listen = _listen(rollout, found, first_free_port() if lowest_port is None else lowest_port)
    for key, given in (
        ("antiAffinity", rollout.strategy.anti_affinity),
        ("activeMetadata", rollout.strategy.active_metadata),
        ("previewMetadata", rollout.strategy.preview_metadata),
    ):
        if given:
            path = ("spec", "strategy", "blueGreen", key)
            found.warnings.append(Problem(path, "it tunes a cluster and is ignored on one machine"))
    if rollout.restart_at is not None:
        found.warnings.append(
            Problem(("spec", "restartAt"), "it is carried out in a cluster, and ignored on one machine")
        )
    probe = _probe(rollout, found)
    if pod is None or found.problems:
        return None, found
    return LocalPlan(pod, port, listen, probe), found


def slots(rollout: Rollout) -> list[str]:
    """The Services that carry traffic: the active one, and the preview one if there is any."""
    strategy = rollout.strategy
    return [name for name in (strategy.active_service, strategy.preview_service) if name]


def first_free_port() -> int:
    """The lowest port that this process may listen on."""
    try:
        capabilities = next(
            line for line in Path("/proc/self/status").read_text().splitlines() if line.startswith("CapEff:")
        )
        if int(capabilities.split()[1], 16) >> _CAP_NET_BIND_SERVICE & 1:
            return 1
        return int(Path("/proc/sys/net/ipv4/ip_unprivileged_port_start").read_text())
    except (OSError, ValueError, StopIteration):
        return 1 if os.geteuid() == 0 else 1024


def split_address(address: str) -> tuple[str, int] | None:
    """`host:port` (`[::1]:80`, `:80` for every interface) as its parts; None when it is not one."""
    host, colon, port = address.rpartition(":")
    bare = host.strip("[]")
    if not colon or not port.isascii() or not port.isdigit() or not 0 < int(port) < 65536:
        return None
    if (":" in bare) != host.startswith("[") or any(letter in bare for letter in " /{}|\0"):
        return None
    return bare, int(port)


def _service(rollout: Rollout, name: str) -> Service | None:
    return next((one for one in rollout.services if one.name == name), None)


def _main_port(rollout: Rollout, found: Findings) -> int | None:
    """The container port that the Services lead to, which becomes each replica's own port."""
    containers = (rollout.template.get("spec") or {}).get("containers") or [{}]
    container: Mapping[str, JSON] = containers[0] if isinstance(containers[0], Mapping) else {}
    main: int | None = None
    for name in slots(rollout):
        service = _service(rollout, name)
        first = next(iter(service.ports), None) if service else None
        if service is None or first is None:
            continue
        path: FieldPath = ("Service", name, "spec", "ports")
        if len(service.ports) > 1:
            message = f"Service {name} has {len(service.ports)} ports, and a replica has one port here"
            found.refuse(path, message, IN_A_CLUSTER)
        elif first.protocol != "TCP":
            found.refuse((*path, 0, "protocol"), "a replica serves by TCP here", IN_A_CLUSTER)
        target = container_port(container, first.target_port)
        if target is None:
            message = f"no port of the container is named {first.target_port!r}"
            found.refuse((*path, 0, "targetPort"), message)
        elif main is not None and target != main:
            message = f"leads to port {target} and the active Service to {main}: a replica has one port here"
            found.refuse((*path, 0, "targetPort"), message, "let both lead to the same port")
        main = main if main is not None else target
    return main


def _listen(rollout: Rollout, found: Findings, lowest: int) -> dict[str, str]:
    given = rollout.policy.local.listen
    addresses = dict[str, str]()
    wrong: list[tuple[FieldPath, str]] = []
    for name in given:
        if name not in slots(rollout):
            known = " and ".join(slots(rollout))
            found.refuse((*LISTEN, name), f"no Service of this rollout is named {name!r}", f"there is {known}")
    for name in slots(rollout):
        service = _service(rollout, name)
        path: FieldPath = (*LISTEN, name) if name in given else ("Service", name, "spec", "ports", 0, "port")
        if name not in given and (service is None or not service.ports):
            wrong.append((LISTEN, f"nothing says on which port Service {name} listens"))
            continue
        address = given[name] if name in given else f"127.0.0.1:{service.ports[0].port}" if service else ""
        parts = split_address(address)
        if parts is None:
            wrong.append((path, f"{address!r} is no address: host:port was expected"))
        elif parts[1] < lowest:
            wrong.append((path, f"Service {name} may not listen on port {parts[1]}: those below {lowest} need a right"))
        elif clash := next((one for one, other in addresses.items() if _clash(parts, split_address(other))), None):
            wrong.append((path, f"Services {clash} and {name} would both listen on port {parts[1]} of this machine"))
        addresses[name] = address
    for path, message in wrong:
        found.refuse(path, message, _remedy(rollout))
    return addresses


def _clash(one: tuple[str, int], other: tuple[str, int] | None) -> bool:
    everywhere = {"", "0.0.0.0", "::"}
    return other is not None and one[1] == other[1] and (one[0] == other[0] or bool({one[0], other[0]} & everywhere))


def _remedy(rollout: Rollout) -> str:
    lines = ", ".join(f"{name}: 127.0.0.1:{8080 + index}" for index, name in enumerate(slots(rollout)))
    return f"add to the RolloutPolicy's spec: local: {{listen: {{{lines}}}}}"


def _probe(rollout: Rollout, found: Findings) -> ProbeSpec | None:
    routers = rollout.policy.routers
    for index, router in enumerate(routers):
        path: FieldPath = ("spec", "policy", "routers", index)
        if router.kind != "service" or index:
            message = f"one machine has one layer, `service`; there is no {router.kind!r} to point at"
            found.refuse(path, message if router.kind != "service" else "one machine has one layer", IN_A_CLUSTER)
        elif router.options:
            found.refuse((*path, "service"), "the service router has no options here", "write service: {}")
    return routers[0].probe
