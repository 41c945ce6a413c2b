"""Parses a pod template into the subset that the local backend can run."""

from __future__ import annotations

from collections.abc import Mapping

from attrs import evolve, field, frozen

from bluegreen.backends.local.runtime.env_sources import SourceReader, Variable, resolve
from bluegreen.backends.local.runtime.pod_support import (
    CONTAINER_FIELDS,
    POD_FIELDS,
    USE_A_CLUSTER,
    FieldPath,
    FieldSupport,
    PodFindings,
)
from bluegreen.core.spec import JSON
from bluegreen.errors import Problem

POD: FieldPath = ("spec", "template", "spec")


@frozen
class HttpGet:
    """An HTTP GET to the replica's port. It succeeds on any status from 200 to 399."""

    path: str = "/"
    scheme: str = "HTTP"
    headers: tuple[tuple[str, str], ...] = ()
    follow_redirects: bool = True


@frozen
class TcpSocket:
    """A TCP connection to the replica's port. It succeeds if the connection is accepted."""


@frozen
class Exec:
    """A command that runs in the replica's environment and working directory. It succeeds if it exits with code 0."""

    command: tuple[str, ...]


@frozen
class Sleep:
    """A preStop action that waits for a number of seconds."""

    seconds: float


Action = HttpGet | TcpSocket | Exec | Sleep


@frozen
class Probe:
    """A probe, with Kubernetes' defaults. `grace_s` replaces the pod's grace period if the probe stops the replica."""

    action: Action
    initial_delay_s: float = 0
    period_s: float = 10
    timeout_s: float = 1
    successes: int = 1
    failures: int = 3
    grace_s: float | None = None


@frozen
class LocalPod:
    """The settings for starting a replica. `$(NAME)` references in `command` and `env` are not expanded yet.

    `variables` has all entries of `envFrom` and `env`. `env` lacks the values of Secrets and ConfigMaps.
    """

    command: tuple[str, ...]
    env: tuple[tuple[str, str], ...] = field(default=(), repr=False)
    variables: tuple[Variable, ...] = field(default=(), kw_only=True)
    working_dir: str = ""
    image: str = ""
    readiness: Probe | None = None
    pre_stop: Action | None = None
    grace_s: float = 30
    startup: Probe | None = None
    liveness: Probe | None = None

    def with_legacy_probes(self) -> LocalPod:
        """Return the pod as earlier versions probed it: for readiness only, and without following redirects.

        An upgrade of bluegreen must not take the replicas of an existing revision out of service.
        """
        readiness = self.readiness
        if readiness is not None and isinstance(readiness.action, HttpGet):
            readiness = evolve(readiness, action=evolve(readiness.action, follow_redirects=False))
        return evolve(self, readiness=readiness, startup=None, liveness=None)


def read_pod(
    template: Mapping[str, JSON], *, command: tuple[str, ...] = (), port: int | None = None
) -> tuple[LocalPod | None, PodFindings]:
    """Parse a pod template, and return `(pod, findings)`. Never raises.

    `findings` holds the errors and warnings. `pod` is None if there are errors.

    `command` is used if the container has no command. `port` is the container port that the Services target, and the
    only port that a probe may name. If `port` is None, a probe may name any port.
    """
    findings = PodFindings()
    spec = template.get("spec")
    spec = spec if isinstance(spec, Mapping) else {}
    findings.check_fields(spec, POD, POD_FIELDS)
    if spec.get("restartPolicy", "Always") != "Always":
        findings.refuse((*POD, "restartPolicy"), "a rollout supports only restartPolicy Always", "remove the field")
    containers = spec.get("containers")
    containers = containers if isinstance(containers, list) else []
    if len(containers) != 1 or not isinstance(containers[0], Mapping):
        message = f"the local backend runs exactly one container, but the pod has {len(containers)}"
        findings.refuse((*POD, "containers"), message, USE_A_CLUSTER)
        return None, findings
    reader = _ContainerReader(findings, containers[0], port)
    variables = reader.variables(template.get("metadata"))
    startup, liveness = reader.startup_and_liveness()
    pod = LocalPod(
        command=reader.command(command),
        env=tuple(resolve(variables, {}, {})),
        variables=variables,
        working_dir=reader.text(containers[0], "workingDir", reader.path),
        image=reader.text(containers[0], "image", reader.path),
        readiness=reader.readiness(),
        startup=startup,
        liveness=liveness,
        pre_stop=reader.pre_stop(),
        grace_s=reader.number(spec, "terminationGracePeriodSeconds", POD, 30),
    )
    return (None if findings.problems else pod), findings


@frozen
class _ContainerReader:
    """Parses one container, and adds anything invalid or unsupported to `findings`."""

    findings: PodFindings
    container: Mapping[str, JSON]
    port: int | None
    path: FieldPath = (*POD, "containers", 0)

    def __attrs_post_init__(self) -> None:
        self.findings.check_fields(self.container, self.path, CONTAINER_FIELDS)

    def command(self, default: tuple[str, ...]) -> tuple[str, ...]:
        declared = self.texts(self.container, "command", self.path)
        if not declared and not default:
            self.findings.refuse(
                (*self.path, "command"),
                "the container has no command, and the local backend cannot run an image",
                "in the RolloutPolicy's spec, name the program that the image would start, "
                "for example: local: {command: [python, app.py]}",
            )
        return (*(declared or default), *self.texts(self.container, "args", self.path))

    def variables(self, metadata: JSON) -> tuple[Variable, ...]:
        sources = SourceReader(self.findings, metadata)
        entries = enumerate(self.objects(self.container, "envFrom", self.path))
        variables = [sources.env_from(entry, (*self.path, "envFrom", index)) for index, entry in entries]
        for index, variable in enumerate(self.objects(self.container, "env", self.path)):
            path: FieldPath = (*self.path, "env", index)
            self.findings.check_fields(variable, path, FieldSupport({"name", "value", "valueFrom"}))
            name = self.text(variable, "name", path)
            if not name or "=" in name or "\0" in name:
                self.findings.refuse((*path, "name"), f"{name!r} is not a valid environment variable name")
            if variable.get("valueFrom") is None:
                variables.append(Variable(name, self.text(variable, "value", path)))
            else:
                variables.append(sources.value_from(name, variable["valueFrom"], (*path, "valueFrom")))
        return tuple(variables)

    def readiness(self) -> Probe | None:
        value = self.container.get("readinessProbe")
        return None if value is None else self.probe(value, (*self.path, "readinessProbe"))

    def startup_and_liveness(self) -> tuple[Probe | None, Probe | None]:
        startup = self.optional_probe("startupProbe")
        liveness = self.optional_probe("livenessProbe")
        if liveness is not None and startup is None and self.container.get("startupProbe"):
            message = (
                "ignored by the local backend: without the startupProbe, it could restart a replica that is starting"
            )
            self.findings.warnings.append(Problem((*self.path, "livenessProbe"), message))
            return None, None
        return startup, liveness

    def optional_probe(self, name: str) -> Probe | None:
        """Parse a startup or liveness probe. One that cannot run here is ignored with a warning, and is no error."""
        value = self.container.get(name)
        if not value:
            return None
        path: FieldPath = (*self.path, name)
        known = len(self.findings.problems)
        if isinstance(value, Mapping):
            value = {key: item for key, item in value.items() if item not in (0, None)}  # these select the default
        probe = self.probe(value, path)
        if probe is not None and "terminationGracePeriodSeconds" in value:
            probe = evolve(probe, grace_s=self.number(value, "terminationGracePeriodSeconds", path, 0))
        problems = self.findings.problems[known:]
        if not problems:
            return probe
        del self.findings.problems[known:]
        first = problems[0]
        self.findings.warnings.append(Problem(first.path, f"{first.message}; this {name} is ignored", first.remedy))
        return None

    def probe(self, value: JSON, path: FieldPath) -> Probe | None:
        numbers = {"initialDelaySeconds": 0.0, "periodSeconds": 10.0, "timeoutSeconds": 1.0}
        numbers |= {"successThreshold": 1.0, "failureThreshold": 3.0}
        others = {*numbers, "terminationGracePeriodSeconds"}
        action = self.action(value, path, {"httpGet", "tcpSocket", "exec"}, others)
        if action is None:
            return None
        minimum = {name: (0 if name == "initialDelaySeconds" else 1) for name in numbers}
        read = [self.number(value, name, path, default, minimum[name]) for name, default in numbers.items()]
        return Probe(action, read[0], read[1], read[2], int(read[3]), int(read[4]))

    def pre_stop(self) -> Action | None:
        value = self.container.get("lifecycle")
        if value is None:
            return None
        path: FieldPath = (*self.path, "lifecycle")
        if not isinstance(value, Mapping):
            self.findings.refuse(path, "expected an object")
            return None
        refused = {
            "postStart": "run the startup steps in the container's own program instead",
            "stopSignal": "replicas are always stopped with SIGTERM",
        }
        self.findings.check_fields(value, path, FieldSupport({"preStop"}, refused))
        if value.get("preStop") is None:
            return None
        return self.action(value["preStop"], (*path, "preStop"), {"httpGet", "exec", "sleep"}, set())

    def action(self, value: JSON, path: FieldPath, kinds: set[str], others: set[str]) -> Action | None:
        if not isinstance(value, Mapping):
            self.findings.refuse(path, "expected an object")
            return None
        refused = {"grpc": "use httpGet, tcpSocket or exec", "tcpSocket": "tcpSocket has no effect in a lifecycle hook"}
        refused = {kind: reason for kind, reason in refused.items() if kind not in kinds}
        self.findings.check_fields(value, path, FieldSupport(kinds | others, refused))
        present = [kind for kind in sorted(kinds) if kind in value]
        if len(present) != 1 or not isinstance(value[present[0]], Mapping):
            self.findings.refuse(path, f"expected exactly one of {', '.join(sorted(kinds))}, as an object")
            return None
        kind = present[0]
        inner = value[present[0]]
        action_path: FieldPath = (*path, kind)
        if kind == "exec":
            command = self.texts(inner, "command", action_path)
            if not command:
                self.findings.refuse(
                    (*action_path, "command"), "expected a command to run, as a non-empty list of strings"
                )
            return Exec(command)
        if kind == "sleep":
            return Sleep(self.number(inner, "seconds", action_path, 0))
        self.check_target(inner, action_path)
        if kind == "tcpSocket":
            return TcpSocket()
        headers = self.objects(inner, "httpHeaders", action_path)
        pairs = tuple(
            (self.text(header, "name", action_path), self.text(header, "value", action_path)) for header in headers
        )
        return HttpGet(
            self.text(inner, "path", action_path) or "/", self.text(inner, "scheme", action_path) or "HTTP", pairs
        )

    def check_target(self, value: Mapping[str, JSON], path: FieldPath) -> None:
        """Check that a probe or lifecycle hook targets the replica's own address and port."""
        if value.get("host"):
            message = "host cannot be set: the local backend always connects to the replica's own address"
            self.findings.refuse((*path, "host"), message, USE_A_CLUSTER)
        number = container_port(self.container, value.get("port"))
        if number is None:
            names = ", ".join(str(port.get("name")) for port in ports_of(self.container) if port.get("name")) or "none"
            message = f"{value.get('port')!r} is not a port of the container; its named ports are: {names}"
            self.findings.refuse((*path, "port"), message)
        elif self.port is not None and number != self.port:
            message = f"cannot use port {number}: a local replica serves only container port {self.port} (on $PORT)"
            self.findings.refuse((*path, "port"), message, f"use port {self.port}, or an exec command")

    def text(self, value: Mapping[str, JSON], name: str, path: FieldPath) -> str:
        text = value.get(name)
        if text is not None and (not isinstance(text, str) or "\0" in text):
            self.findings.refuse((*path, name), f"expected a string, got {text!r}")
            return ""
        return text or ""

    def texts(self, value: Mapping[str, JSON], name: str, path: FieldPath) -> tuple[str, ...]:
        items = value.get(name) or []
        if not isinstance(items, list) or not all(isinstance(item, str) and "\0" not in item for item in items):
            self.findings.refuse((*path, name), "expected a list of strings")
            return ()
        return tuple(items)

    def objects(self, value: Mapping[str, JSON], name: str, path: FieldPath) -> list[Mapping[str, JSON]]:
        items = value.get(name) or []
        if not isinstance(items, list) or not all(isinstance(item, Mapping) for item in items):
            self.findings.refuse((*path, name), "expected a list of objects")
            return []
        return items

    def number(
        self, value: Mapping[str, JSON], name: str, path: FieldPath, default: float, minimum: float = 0
    ) -> float:
        number = value.get(name, default)
        if isinstance(number, bool) or not isinstance(number, int | float) or not minimum <= number < 1e9:
            self.findings.refuse((*path, name), f"expected a number of at least {minimum:g}, got {number!r}")
            return default
        return number


def ports_of(container: Mapping[str, JSON]) -> list[Mapping[str, JSON]]:
    """Return the ports that a container declares."""
    items = container.get("ports") or []
    return [entry for entry in items if isinstance(entry, Mapping)] if isinstance(items, list) else []


def container_port(container: Mapping[str, JSON], port: JSON) -> int | None:
    """Resolve a port number or name to a number. Return None if the container has no port with that name."""
    if isinstance(port, int) and not isinstance(port, bool):
        return port
    for entry in ports_of(container):
        if port is not None and entry.get("name") == port and isinstance(entry.get("containerPort"), int):
            return int(entry["containerPort"])
    return int(port) if isinstance(port, str) and port.isdigit() else None
