"""Pods of one container, in YAML: which of them an API server takes, and what we say of the others.

`tests/backends/kubernetes/workloads/test_pod_templates.py` asks a real API server. A text has the fields of the
container `shop`; below a
`---` come those of the pod's spec, and below a second one those of its metadata.
"""

from __future__ import annotations

from typing import Any

import yaml

GOOD = {
    "nothing more": "",
    "empty things": "env: []\nresources: {}\nvolumeMounts: null\nlifecycle: {}\n---\nvolumes: []\nnodeSelector: {}",
    "a probe by name": "ports: [{name: http, containerPort: 80}]\nreadinessProbe: {httpGet: {port: http}}",
    "a probe's header": "readinessProbe: {httpGet: {port: 80, httpHeaders: [{name: Host}]}}",
    "a variable with points": "env: [{name: spring.profiles.active, value: prod}]",
    "a variable twice": "env: [{name: A, value: one}, {name: A, value: two}]",
    "one port for two protocols": "ports: [{containerPort: 53}, {containerPort: 53, protocol: UDP}]",
    "quantities": "resources: {requests: {cpu: 0.5, memory: 1e3}, limits: {cpu: 1, memory: 1Gi}}",
    "a device": "resources: {limits: {nvidia.com/gpu: 1}}",
    "huge pages": "resources: {limits: {hugepages-2Mi: 4Mi, memory: 1Gi}}",
    "a file mode": "---\nvolumes: [{name: a, secret: {secretName: a, defaultMode: 0400}}]",
    "a volume that is nothing": "volumeMounts: [{name: a, mountPath: /a}]\n---\nvolumes: [{name: a}]",
    "an empty policy": "imagePullPolicy: ''\n---\nrestartPolicy: ''",
    "a long time": "---\ntolerations: [{operator: Exists, effect: NoExecute, tolerationSeconds: 9999999999}]",
    "every taint": "---\ntolerations: [{operator: Exists}]",
    "a sidecar": "---\ninitContainers: [{name: a, image: a, restartPolicy: Always, readinessProbe: {grpc: {port: 1}}}]",
    "a long sleep": "lifecycle: {preStop: {sleep: {seconds: 40}}}\n---\nterminationGracePeriodSeconds: 60",
    "a label without a value": "---\n---\nlabels: {app: shop, canary: ''}",
    "a label that is null": "---\n---\nlabels: {app: shop, canary: }",
    "a null for a secret": "---\nimagePullSecrets: [null]",
    "a pod's label": "env: [{name: A, valueFrom: {fieldRef: {fieldPath: \"metadata.labels['app']\"}}}]",
    "an annotation in capitals": "---\n---\nlabels: {app: shop}\nannotations: {Example.com/Team: 'a b'}",
}
BAD = {
    "an annotation that is true": (
        "---\n---\nlabels: {app: shop}\nannotations: {prometheus.io/scrape: true}",
        "metadata.annotations[prometheus.io/scrape]: expected a string, found true | quote the value",
    ),
    "a label that is a number": (
        "---\n---\nlabels: {app: shop, version: 1.10}",
        "metadata.labels.version: expected a string, found a number | quote the value",
    ),
    "a variable that is a number": (
        "env: [{name: PORT, value: 8080}]",
        "spec.containers[0].env[0].value: expected a string, found a number | quote the value",
    ),
    "a truth in quotes": ("tty: 'true'", 'tty: expected true or false, found the string "true" | write true, without'),
    "a number in quotes": ("---\npriority: '5'", "spec.priority: expected an integer"),
    "a duration": (
        "---\nterminationGracePeriodSeconds: 30s",
        "terminationGracePeriodSeconds: expected a number of sec",
    ),
    "a list of one": ("args: --verbose", "args: expected a list"),
    "a mapping of variables": ("env: {A: b}", "env: expected a list, found a mapping"),
    "a name for an object": (
        "---\nimagePullSecrets: [registry]",
        "imagePullSecrets[0]: expected a mapping, found a string",
    ),
    "a misspelt field": (
        "livenesProbe: {grpc: {port: 1}}",
        "livenesProbe: unknown field | did you mean livenessProbe?",
    ),
    "a short form of a field": ("---\nterminationGracePeriod: 5", "did you mean terminationGracePeriodSeconds?"),
    "a misspelt field far below": (
        "---\naffinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerm: []}}}",
        "nodeSelectorTerm: unknown field | did you mean nodeSelectorTerms?",
    ),
    "a policy in small letters": ("imagePullPolicy: always", "expected Always or IfNotPresent or Never"),
    "a protocol": ("ports: [{containerPort: 80, protocol: HTTP}]", "protocol: expected SCTP or TCP or UDP"),
    "a restart policy": ("---\nrestartPolicy: Never", "spec.restartPolicy: a rollout supports only Always"),
    "a deadline": ("---\nactiveDeadlineSeconds: 5", "activeDeadlineSeconds: not supported in a rollout's pod template"),
    "an amount": ("resources: {limits: {memory: 512MB}}", '"512MB" is not a quantity | write 512M'),
    "no resource": ("resources: {limits: {gpu: 1}}", "limits.gpu: unknown container resource"),
    "less than nothing": ("resources: {limits: {cpu: -1}}", "limits.cpu: must be greater than or equal to 0"),
    "more than the limit": (
        "resources: {requests: {memory: 1Gi}, limits: {memory: 512Mi}}",
        "requests.memory: must be less than or equal to the limit of 512Mi",
    ),
    "a device without a limit": (
        "resources: {requests: {nvidia.com/gpu: 1}}",
        "an extended resource needs a limit equal",
    ),
    "a long name of a port": ("ports: [{name: administration-http, containerPort: 80}]", "expected a valid port name"),
    "a port's name that is a number": ("readinessProbe: {httpGet: {port: '80'}}", "write 80, without quotes"),
    "a port that is none": ("readinessProbe: {tcpSocket: {port: 0}}", "port: invalid port 0"),
    "two ports of one name": (
        "ports: [{name: http, containerPort: 80}, {name: http, containerPort: 81}]",
        'ports[1].name: two ports are named "http"',
    ),
    "a port without a number": ("ports: [{name: http}]", "ports[0].containerPort: missing"),
    "a probe that asks nothing": (
        "livenessProbe: {periodSeconds: 5}",
        "livenessProbe: must specify one of exec, grpc, httpGet, tcp",
    ),
    "a probe that asks twice": (
        "livenessProbe: {tcpSocket: {port: 80}, httpGet: {port: 80}}",
        "httpGet: may not be specified together with tcpSocket | remove either tcpSocket or httpGet",
    ),
    "a threshold": (
        "livenessProbe: {tcpSocket: {port: 80}, successThreshold: 2}",
        "livenessProbe.successThreshold: must be 1 for liveness and startup probes | remove this field",
    ),
    "a value and a source": (
        "env: [{name: A, value: b, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]",
        "may not be specified when value is not empty",
    ),
    "a source that is none": ("env: [{name: A, valueFrom: {}}]", "valueFrom: must specify one of configMapKeyRef"),
    "a misspelt field of the pod": (
        "env: [{name: A, valueFrom: {fieldRef: {fieldPath: status.podIp}}}]",
        "unsupported field path for the downward API | did you mean status.podIP?",
    ),
    "a pod's label with a point": (
        "env: [{name: A, valueFrom: {fieldRef: {fieldPath: metadata.labels.app}}}]",
        "the downward API | write metadata.labels['app']",
    ),
    "a null for a variable": ("env: [null]", "env[0].name: missing: this field is required"),
    "a probe without a program": ("livenessProbe: {exec: {}}", "exec.command: missing: at least one item is required"),
    "a port of 0": ("ports: [{containerPort: 0}]", "containerPort: invalid port 0"),
    "a variable with =": ("env: [{name: A=b}]", "a variable name must not contain ="),
    "an unnamed secret": ("---\nvolumes: [{name: a, secret: {name: a}}]", "volumes[0].secret.secretName: missing"),
    "a volume of two kinds": (
        "---\nvolumes: [{name: a, emptyDir: {}, hostPath: {path: /}}]",
        "hostPath: may not be specified together with emptyDir",
    ),
    "two volumes of one name": ("---\nvolumes: [{name: a}, {name: a}]", 'two volumes are named "a"'),
    "a volume with a point": ("---\nvolumes: [{name: a.b}]", "volumes[0].name: expected a name without dots"),
    "a volume that is not there": (
        "volumeMounts: [{name: dta, mountPath: /a}]\n---\nvolumes: [{name: data}]",
        'volumeMounts[0].name: volume "dta" not found | did you mean data?',
    ),
    "two volumes at one path": (
        "volumeMounts: [{name: a, mountPath: /a}, {name: b, mountPath: /a}]\n---\nvolumes: [{name: a}, {name: b}]",
        'volumeMounts[1].mountPath: two volumes are mounted at "/a"',
    ),
    "a path out of a volume": (
        "volumeMounts: [{name: a, mountPath: /a, subPath: ../b}]\n---\nvolumes: [{name: a}]",
        "subPath: must be a relative path",
    ),
    "a file mode without its 0": (
        "---\nvolumes: [{name: a, configMap: {name: a, defaultMode: 755}}]",
        "defaultMode: invalid file mode 755: must be between 0 and 0777 (decimal 511) | write 0755",
    ),
    "a sleep that is cut off": (
        "lifecycle: {preStop: {sleep: {seconds: 40}}}",
        "must not exceed the termination grace period of 30 s",
    ),
    "a probe of an init container": (
        "---\ninitContainers: [{name: a, image: a, readinessProbe: {grpc: {port: 1}}}]",
        "initContainers[0].readinessProbe: may not be set for init containers without restartPolicy",
    ),
    "an init container of the same name": ("---\ninitContainers: [{name: shop, image: a}]", "two containers are named"),
    "an ephemeral container": (
        "---\nephemeralContainers: [{name: a, image: a}]",
        "ephemeralContainers: not allowed in a pod template",
    ),
    "privileged, and not": (
        "securityContext: {privileged: true, allowPrivilegeEscalation: false}",
        "cannot be false when privileged is true",
    ),
    "a toleration of nothing": (
        "---\ntolerations: [{effect: NoSchedule}]",
        "tolerations[0]: operator must be Exists when key is empty",
    ),
    "a toleration of a value": (
        "---\ntolerations: [{key: a, operator: Exists, value: b}]",
        "tolerations[0].value: must be empty when operator is Exists",
    ),
    "a label with a space": (
        "---\n---\nlabels: {app: shop, team: shop and store}",
        "labels.team: invalid label value",
    ),
    "a label's name": ("---\n---\nlabels: {app: shop, /team: shop}", "invalid label or annotation key"),
    "a node's label": ("---\nnodeSelector: {disk: 'a b'}", "nodeSelector.disk: invalid label value"),
}


def pod_template(text: str) -> dict[str, Any]:
    """The template of one of these texts."""
    container, spec, metadata = (yaml.safe_load(one) or {} for one in f"{text}\n---\n---\n".split("---\n")[:3])
    return {
        "metadata": metadata or {"labels": {"app": "shop"}},
        "spec": {"containers": [{"name": "shop", "image": "shop:v1", **container}], **spec},
    }
