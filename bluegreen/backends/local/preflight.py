"""Checks whether a rollout can run on one machine, before anything is started."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path

from attrs import evolve, frozen

from bluegreen.backends.local.gateways import SERVICE, make_gateways, uses_proxy
from bluegreen.backends.local.proxy.protocols import protocol_warnings
from bluegreen.backends.local.runtime.pod import LocalPod, container_port, read_pod
from bluegreen.backends.local.runtime.pod_support import CLUSTER_ONLY, USE_A_CLUSTER, FieldPath, PodFindings
from bluegreen.backends.local.runtime.program_check import program_warnings
from bluegreen.backends.local.runtime.user import read_user
from bluegreen.backends.local.state.state_dir import place
from bluegreen.core.spec import JSON, ProbeSpec, Rollout, Service
from bluegreen.core.spec.identity import unverifiable_approvals
from bluegreen.errors import Problem

LISTEN: FieldPath = ("spec", "policy", "local", "listen")
_CAP_NET_BIND_SERVICE = 10
_FILE_NAME_MAX = 255
"""The maximum length of a file name, in bytes."""


@frozen
class LocalPlan:
    """The settings for running a rollout locally. `listen` maps the active and preview Services to `host:port`."""

    pod: LocalPod
    port: int | None
    listen: Mapping[str, str]
    probe: ProbeSpec | None


def check(rollout: Rollout, *, lowest_port: int | None = None) -> tuple[list[Problem], list[Problem]]:
    """Validate the rollout for the local backend and return (errors, warnings), without starting or changing anything.

    A replica, probe or hook command that cannot run is only a warning, because it may be fixed before the release.
    `lowest_port` is the lowest port that a Service may listen on. If it is None, the system's limit is used.
    """
    local_plan, findings = plan(rollout, lowest_port=lowest_port)
    folder = place("", rollout.name, rollout.namespace).folder.name
    if (excess := len(folder.encode()) - _FILE_NAME_MAX) > 0:
        limit = len(rollout.name) - excess
        message = f"the name has {len(rollout.name)} characters; the local backend allows {limit} in this namespace"
        findings.refuse(("metadata", "name"), message, "use a shorter name, because it becomes part of a folder name")
    user_findings = read_user(rollout.template)[1] if local_plan else PodFindings()
    ignored = [evolve(warning, rule="ignored") for warning in (*findings.warnings, *user_findings.warnings)]
    # Another user may release the rollout, and an existing revision keeps its user. So these are not errors here.
    start_warnings = (*program_warnings(rollout, local_plan.pod), *user_findings.problems) if local_plan else ()
    broken = [evolve(warning, rule="cannot-start") for warning in start_warnings]
    return findings.problems, [*ignored, *broken]


def plan(rollout: Rollout, *, lowest_port: int | None = None) -> tuple[LocalPlan | None, PodFindings]:
    """Return `(settings, findings)` for running the rollout on this machine.

    `findings` holds the errors and warnings. `settings` is None if there are errors.
    """
    findings = PodFindings()
    findings.problems.extend(unverifiable_approvals(rollout))
    if rollout.workload_ref is not None:
        message = f"the local backend cannot read a pod template from a {rollout.workload_ref.kind}"
        findings.refuse(("spec", "workloadRef"), message, "put the pod template in the Rollout's spec.template")
        return None, findings
    port = _main_port(rollout, findings)
    pod, pod_findings = read_pod(rollout.template, command=rollout.policy.local.command, port=port)
    findings.problems.extend(pod_findings.problems)
    findings.warnings.extend(pod_findings.warnings)
    if not uses_proxy(rollout):
        lowest_port = 1  # the user's gateway listens on the Services' addresses
    listen = _listen_addresses(rollout, findings, first_free_port() if lowest_port is None else lowest_port)
    for key, value in (
        ("antiAffinity", rollout.strategy.anti_affinity),
        ("activeMetadata", rollout.strategy.active_metadata),
        ("previewMetadata", rollout.strategy.preview_metadata),
    ):
        if value:
            path = ("spec", "strategy", "blueGreen", key)
            findings.warnings.append(Problem(path, CLUSTER_ONLY))
    findings.warnings.extend(protocol_warnings(rollout) if uses_proxy(rollout) else ())
    probe = _check_routers(rollout, findings)
    if pod is None or findings.problems:
        return None, findings
    return LocalPlan(pod, port, listen, probe), findings


def slots(rollout: Rollout) -> list[str]:
    """Return the names of the active Service and, if there is one, the preview Service."""
    strategy = rollout.strategy
    return [name for name in (strategy.active_service, strategy.preview_service) if name]


def first_free_port() -> int:
    """Return the lowest port that this process is permitted to listen on."""
    try:
        capabilities = next(
            line for line in Path("/proc/self/status").read_bytes().splitlines() if line.startswith(b"CapEff:")
        )
        if int(capabilities.split()[1], 16) >> _CAP_NET_BIND_SERVICE & 1:
            return 1
        return int(Path("/proc/sys/net/ipv4/ip_unprivileged_port_start").read_text())
    except OSError, ValueError, StopIteration:
        return 1 if os.geteuid() == 0 else 1024


def split_address(address: str) -> tuple[str, int] | None:
    """Split `host:port` into host and port, or return None if invalid. Accepts `[::1]:80` and `:80` (any host)."""
    host, colon, port = address.rpartition(":")
    bare = host.strip("[]")
    if not colon or not port.isascii() or not port.isdigit() or not 0 < int(port) < 65536:
        return None
    if (":" in bare) != host.startswith("[") or any(character in bare for character in " /{}|\0"):
        return None
    return bare, int(port)


def _service(rollout: Rollout, name: str) -> Service | None:
    return next((service for service in rollout.services if service.name == name), None)


def _main_port(rollout: Rollout, findings: PodFindings) -> int | None:
    """Return the container port that the rollout's Services target, or None. Errors are added to `findings`.

    Local replicas share one machine, so the backend later replaces this port with a unique one for each replica.
    """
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
            message = f"Service {name} has {len(service.ports)} ports, but the local backend supports only one"
            findings.refuse(path, message, USE_A_CLUSTER)
        elif first.protocol != "TCP":
            findings.refuse((*path, 0, "protocol"), "the local backend supports only TCP", USE_A_CLUSTER)
        target = container_port(container, first.target_port)
        if target is None:
            message = f"the container has no port named {first.target_port!r}"
            findings.refuse((*path, 0, "targetPort"), message)
        elif main is not None and target != main:
            message = (
                f"this Service targets port {target} and the active Service targets port {main}, "
                "but a local replica has only one port"
            )
            findings.refuse((*path, 0, "targetPort"), message, "use the same targetPort in both Services")
        main = main if main is not None else target
    return main


def _listen_addresses(rollout: Rollout, findings: PodFindings, lowest: int) -> dict[str, str]:
    configured = rollout.policy.local.listen
    addresses = dict[str, str]()
    errors: list[tuple[FieldPath, str]] = []
    for name in configured:
        if name not in slots(rollout):
            known = ", ".join(slots(rollout))
            findings.refuse((*LISTEN, name), f"this rollout has no Service named {name!r}", f"choose from: {known}")
    for name in slots(rollout):
        service = _service(rollout, name)
        path: FieldPath = (*LISTEN, name) if name in configured else ("Service", name, "spec", "ports", 0, "port")
        if name not in configured and (service is None or not service.ports):
            if uses_proxy(rollout):
                errors.append((LISTEN, f"no listen port is configured for Service {name}"))
            continue
        address = configured[name] if name in configured else f"127.0.0.1:{service.ports[0].port}" if service else ""
        parts = split_address(address)
        if parts is None:
            errors.append((path, f"{address!r} is not a valid address: expected host:port"))
        elif parts[1] < lowest:
            message = f"Service {name} cannot listen on port {parts[1]}: ports below {lowest} require privileges"
            errors.append((path, message))
        elif clash := next((key for key, other in addresses.items() if _overlap(parts, split_address(other))), None):
            errors.append((path, f"Services {clash} and {name} would both listen on port {parts[1]} of this machine"))
        addresses[name] = address
    for path, message in errors:
        findings.refuse(path, message, _listen_remedy(rollout))
    return addresses


def _overlap(address: tuple[str, int], other: tuple[str, int] | None) -> bool:
    if other is None or address[1] != other[1]:
        return False
    wildcards = {"", "0.0.0.0", "::"}
    return address[0] == other[0] or bool({address[0], other[0]} & wildcards)


def _listen_remedy(rollout: Rollout) -> str:
    lines = ", ".join(f"{name}: 127.0.0.1:{8080 + index}" for index, name in enumerate(slots(rollout)))
    return f"add to the RolloutPolicy's spec: local: {{listen: {{{lines}}}}}"


def _check_routers(rollout: Rollout, findings: PodFindings) -> ProbeSpec | None:
    """Add the routers' problems to `findings`, and return the probe of the `service` router."""
    findings.problems.extend(make_gateways(rollout)[1])
    services = [(index, router) for index, router in enumerate(rollout.policy.routers) if router.kind == SERVICE]
    for index, router in services:
        path: FieldPath = ("spec", "policy", "routers", index)
        if index != services[0][0]:
            findings.refuse(path, "the local backend supports only one `service` router", USE_A_CLUSTER)
        elif router.options:
            message = "the service router takes no options on the local backend"
            findings.refuse((*path, SERVICE), message, "remove the options: write `service: {}`")
    return services[0][1].probe if services else None
