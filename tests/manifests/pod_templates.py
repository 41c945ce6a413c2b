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
        "metadata.annotations[prometheus.io/scrape] | quote",
    ),
    "a label that is a number": ("---\n---\nlabels: {app: shop, version: 1.10}", "metadata.labels.version | quote"),
    "a variable that is a number": ("env: [{name: PORT, value: 8080}]", "containers[0].env[0].value | quote"),
    "a truth in quotes": ("tty: 'true'", "containers[0].tty | true | quote"),
    "a number in quotes": ("---\npriority: '5'", "priority | 5 | quote"),
    "a duration": ("---\nterminationGracePeriodSeconds: 30s", "terminationGracePeriodSeconds | 30s | 30"),
    "a list of one": ("args: --verbose", "containers[0].args | --verbose"),
    "a mapping of variables": ("env: {A: b}", "containers[0].env"),
    "a name for an object": ("---\nimagePullSecrets: [registry]", "imagePullSecrets[0] | {name: ...}"),
    "a misspelt field": ("livenesProbe: {grpc: {port: 1}}", "containers[0].livenesProbe | livenessProbe"),
    "a short form of a field": (
        "---\nterminationGracePeriod: 5",
        "terminationGracePeriod | terminationGracePeriodSeconds",
    ),
    "a misspelt field far below": (
        "---\naffinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerm: []}}}",
        "nodeSelectorTerm | nodeSelectorTerms",
    ),
    "a policy in small letters": (
        "imagePullPolicy: always",
        "containers[0].imagePullPolicy | Always | IfNotPresent | Never | always",
    ),
    "a protocol": (
        "ports: [{containerPort: 80, protocol: HTTP}]",
        "containers[0].ports[0].protocol | SCTP | TCP | UDP",
    ),
    "a restart policy": ("---\nrestartPolicy: Never", "restartPolicy | Always"),
    "a deadline": ("---\nactiveDeadlineSeconds: 5", "activeDeadlineSeconds"),
    "an amount": (
        "resources: {limits: {memory: 512MB}}",
        "containers[0].resources.limits.memory | 512MB | 512M | 1000 | 512Mi",
    ),
    "no resource": ("resources: {limits: {gpu: 1}}", "containers[0].resources.limits.gpu"),
    "less than nothing": ("resources: {limits: {cpu: -1}}", "containers[0].resources.limits.cpu | 0"),
    "more than the limit": (
        "resources: {requests: {memory: 1Gi}, limits: {memory: 512Mi}}",
        "containers[0].resources.requests.memory | 512Mi",
    ),
    "a device without a limit": (
        "resources: {requests: {nvidia.com/gpu: 1}}",
        "containers[0].resources.requests[nvidia.com/gpu]",
    ),
    "a long name of a port": (
        "ports: [{name: administration-http, containerPort: 80}]",
        "containers[0].ports[0].name | administration-http | 15",
    ),
    "a port's name that is a number": (
        "readinessProbe: {httpGet: {port: '80'}}",
        "containers[0].readinessProbe.httpGet.port | 80 | quote",
    ),
    "a port that is none": (
        "readinessProbe: {tcpSocket: {port: 0}}",
        "containers[0].readinessProbe.tcpSocket.port | 0 | 1 | 65535",
    ),
    "two ports of one name": (
        "ports: [{name: http, containerPort: 80}, {name: http, containerPort: 81}]",
        "containers[0].ports[1].name | http",
    ),
    "a port without a number": ("ports: [{name: http}]", "containers[0].ports[0].containerPort"),
    "a probe that asks nothing": (
        "livenessProbe: {periodSeconds: 5}",
        "containers[0].livenessProbe | exec | grpc | httpGet | tcpSocket",
    ),
    "a probe that asks twice": (
        "livenessProbe: {tcpSocket: {port: 80}, httpGet: {port: 80}}",
        "containers[0].livenessProbe.httpGet | tcpSocket",
    ),
    "a threshold": (
        "livenessProbe: {tcpSocket: {port: 80}, successThreshold: 2}",
        "containers[0].livenessProbe.successThreshold | 1",
    ),
    "a value and a source": (
        "env: [{name: A, value: b, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]",
        "containers[0].env[0].valueFrom",
    ),
    "a source that is none": (
        "env: [{name: A, valueFrom: {}}]",
        "containers[0].env[0].valueFrom | configMapKeyRef | fieldRef | fileKeyRef | resourceFieldRef",
    ),
    "a misspelt field of the pod": (
        "env: [{name: A, valueFrom: {fieldRef: {fieldPath: status.podIp}}}]",
        "containers[0].env[0].valueFrom.fieldRef.fieldPath | status.podIP",
    ),
    "a pod's label with a point": (
        "env: [{name: A, valueFrom: {fieldRef: {fieldPath: metadata.labels.app}}}]",
        "fieldRef.fieldPath | metadata.labels['app']",
    ),
    "a null for a variable": ("env: [null]", "containers[0].env[0].name"),
    "a probe without a program": ("livenessProbe: {exec: {}}", "containers[0].livenessProbe.exec.command"),
    "a port of 0": ("ports: [{containerPort: 0}]", "containers[0].ports[0].containerPort | 0 | 1 | 65535"),
    "a variable with =": ("env: [{name: A=b}]", "env[0].name | ="),
    "an unnamed secret": ("---\nvolumes: [{name: a, secret: {name: a}}]", "volumes[0].secret.secretName"),
    "a volume of two kinds": (
        "---\nvolumes: [{name: a, emptyDir: {}, hostPath: {path: /}}]",
        "volumes[0].hostPath | emptyDir",
    ),
    "two volumes of one name": ("---\nvolumes: [{name: a}, {name: a}]", "volumes[1].name"),
    "a volume with a point": ("---\nvolumes: [{name: a.b}]", "volumes[0].name | a.b | a-b"),
    "a volume that is not there": (
        "volumeMounts: [{name: dta, mountPath: /a}]\n---\nvolumes: [{name: data}]",
        "containers[0].volumeMounts[0].name | dta | data",
    ),
    "two volumes at one path": (
        "volumeMounts: [{name: a, mountPath: /a}, {name: b, mountPath: /a}]\n---\nvolumes: [{name: a}, {name: b}]",
        "volumeMounts[1].mountPath | /a",
    ),
    "a path out of a volume": (
        "volumeMounts: [{name: a, mountPath: /a, subPath: ../b}]\n---\nvolumes: [{name: a}]",
        "containers[0].volumeMounts[0].subPath",
    ),
    "a file mode without its 0": (
        "---\nvolumes: [{name: a, configMap: {name: a, defaultMode: 755}}]",
        "volumes[0].configMap.defaultMode | 755 | 0755",
    ),
    "a sleep that is cut off": (
        "lifecycle: {preStop: {sleep: {seconds: 40}}}",
        "containers[0].lifecycle.preStop.sleep.seconds | 30 | terminationGracePeriodSeconds",
    ),
    "a probe of an init container": (
        "---\ninitContainers: [{name: a, image: a, readinessProbe: {grpc: {port: 1}}}]",
        "initContainers[0].readinessProbe | restartPolicy | Always",
    ),
    "an init container of the same name": (
        "---\ninitContainers: [{name: shop, image: a}]",
        "initContainers[0].name | shop",
    ),
    "an ephemeral container": ("---\nephemeralContainers: [{name: a, image: a}]", "ephemeralContainers"),
    "privileged, and not": (
        "securityContext: {privileged: true, allowPrivilegeEscalation: false}",
        "containers[0].securityContext.allowPrivilegeEscalation",
    ),
    "a toleration of nothing": ("---\ntolerations: [{effect: NoSchedule}]", "tolerations[0] | Exists"),
    "a toleration of a value": (
        "---\ntolerations: [{key: a, operator: Exists, value: b}]",
        "tolerations[0].value | Exists | Equal",
    ),
    "a label with a space": ("---\n---\nlabels: {app: shop, team: shop and store}", "metadata.labels.team | 63"),
    "a label's name": ("---\n---\nlabels: {app: shop, /team: shop}", "metadata.labels[/team]"),
    "a node's label": ("---\nnodeSelector: {disk: 'a b'}", "nodeSelector.disk | 63"),
}


def pod_template(text: str) -> dict[str, Any]:
    """The template of one of these texts."""
    container, spec, metadata = (yaml.safe_load(one) or {} for one in f"{text}\n---\n---\n".split("---\n")[:3])
    return {
        "metadata": metadata or {"labels": {"app": "shop"}},
        "spec": {"containers": [{"name": "shop", "image": "shop:v1", **container}], **spec},
    }
