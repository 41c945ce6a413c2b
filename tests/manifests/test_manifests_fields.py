"""One mistake at a time, in a manifest that has every field: where it is shown, and what is said of it."""

from pathlib import Path

import pytest

from bluegreen.manifests import ManifestError, read, read_text
from bluegreen.manifests.syntax import files
from tests.manifests.test_manifests import EVERY_FIELD

MISTAKES = {
    "no metadata": (
        'metadata: {name: shop, namespace: production, labels: {team: shop}, annotations: {note: ""}}',
        "status: {}",
        "metadata: missing: metadata is required | write metadata: {name: NAME}",
    ),
    "generateName": (
        "{name: shop, namespace: production, labels",
        "{generateName: shop-, namespace: production, labels",
        "metadata.name: missing: a name is required | generateName only works on an API server",
    ),
    "status misspelt": (
        "kind: Rollout\n",
        "kind: Rollout\nstatsu: {}\n",
        "statsu: unknown field | did you mean status?",
    ),
    "In": ("values: [shop, store]", "values: [store]", "spec.selector.matchExpressions[0]: selector does not match"),
    "NotIn": ("operator: In", "operator: NotIn", "spec.selector.matchExpressions[0]: selector does not match"),
    "Exists": (
        "{key: tier, operator: DoesNotExist}",
        "{key: tier, operator: Exists}",
        "matchExpressions[1]: selector does not",
    ),
    "an operator unheard of": (
        "operator: In",
        "operator: in",
        "[0].operator: expected In, NotIn, Exists or DoesNotExist",
    ),
    "selector of one word": (
        "  selector:\n",
        "  selector: shop\n  x:\n",
        "spec.selector: expected a mapping, found the",
    ),
    "no selector": ("  selector:\n", "  x:\n", "write selector: {matchLabels: {app: shop}}"),
    "template of one word": ("    spec: {containers", "    spec: shop #", "spec.template.spec: expected a mapping"),
    "no pod spec": ("    spec: {containers", "    #", "spec.template.spec: missing: a pod spec is required"),
    "port out of range": (
        "containerPort: 8080",
        "containerPort: 80800",
        "containerPort: invalid port 80800 | use a port between 1",
    ),
    "a probe's field": (
        "{name: shop, image",
        "{name: shop, readinessProbe: {perodSeconds: 1}, image",
        "readinessProbe.perodSeconds: unknown field | did you mean periodSeconds?",
    ),
    "a name that is empty": (
        "activeService: shop",
        'activeService: ""',
        "activeService: expected a string, found an empty string",
    ),
    "a number that is true": ("replicas: 6", "replicas: true", "spec.replicas: expected an integer, found true"),
    "an image that is a number": (
        '"shop:v1"',
        "1.5",
        "[0].image: expected a string, found a number | quote the value",
    ),
    "both affinities": (
        "{preferredDuringScheduling",
        "{requiredDuringSchedulingIgnoredDuringExecution: {}, preferredDuringScheduling",
        "antiAffinity: exactly one anti-affinity rule is required",
    ),
    "weight": (
        "{weight: 100}",
        "{weight: 101}",
        "IgnoredDuringExecution.weight: a weight between 1 and 100 is required",
    ),
    "no strategy": ("  strategy:\n    blueGreen:", "  x:\n    y:", "spec.strategy: missing: a strategy is required"),
    "Deployment's strategy": (
        "    blueGreen:",
        "    rollingUpdate:",
        "spec.strategy.blueGreen: missing: the blueGreen strategy is required | write blueGreen: {activeService: NAME}",
    ),
    "a field like one elsewhere": (
        "  replicas: 6",
        "  autoPromotionEnable: 6",
        "unknown field | did you mean autoPromotionEnabled? It belongs in spec.strategy.blueGreen",
    ),
    "a field like none": ("  replicas: 6", f"  {'x' * 100}: 6", f"spec.{'x' * 100}: unknown field | remove this field"),
    "a Service port twice": ("{port: 81}", "{port: 80}", "spec.ports: duplicate port 80 | remove the duplicate"),
    "a Service port in quotes": (
        "targetPort: http",
        'targetPort: "8080"',
        "targetPort: expected a port number or name",
    ),
    "a Service port of a kind": (
        "targetPort: http",
        "targetPort: {x: 1}",
        "expected a port number or name, found a map",
    ),
    "a template": (
        "  replicas: 6",
        "  {{- if .x }} y",
        "this is an unrendered template, not a manifest | render it first",
    ),
    "a misspelt port name": ("targetPort: http", "targetPort: htp", 'port named "htp" | did you mean http?'),
    "a Service without ports' numbers": (
        "{port: 81}",
        "{targetPort: 81}",
        "spec.ports[1].port: missing: a port is required",
    ),
    "a protocol in small letters": ("protocol: TCP", "protocol: udp", "protocol: expected TCP or UDP or SCTP"),
    "ExternalName": (
        "type: ClusterIP",
        "type: ExternalName",
        "Service shop is of type ExternalName and selects no pods, so it cannot route to a revision",
    ),
    "a Service twice": (
        "name: shop-preview, n",
        "name: shop, n",
        'metadata.name: two Services are named "shop" | remove',
    ),
    "a drain without end": ("minSeconds: 7", "minSeconds: 99999999999", "drain.minSeconds: 99999999999 is too large"),
    "a policy without its rollout": (
        "  rolloutRef: {name: shop}\n",
        "",
        "spec.rolloutRef: missing: a policy must refer to a rollout",
    ),
    "a policy for a nameless rollout": (
        "rolloutRef: {name: shop}",
        "rolloutRef: {}",
        "rolloutRef.name: missing: the name of the rollout",
    ),
    "a policy in another namespace": (
        "{name: any, namespace: production}",
        "{name: any}",
        "spec.rolloutRef.name: no rollout shop in namespace default | shop is in namespace production",
    ),
    "a URL that is none": ("http://127.0.0.1:8080/healthz", "http://[1", "probe.url: not a valid HTTP or HTTPS URL"),
    "a URL without a host": (
        "http://127.0.0.1:8080/healthz",
        "http:///healthz",
        "probe.url: not a valid HTTP or HTTPS URL",
    ),
    "a longest drain without end": ("maxSeconds: 90.5", "maxSeconds: .inf", "drain.maxSeconds: "),
    "a longest drain with a unit": ("maxSeconds: 90.5", "maxSeconds: 2m", 'found the string "2m" | write 120'),
    "a proxy that is trusted by its name": (
        "10.0.0.5,",
        "proxy.example,",
        'trustedProxies[0]: expected an IP address or a CIDR range, found the string "proxy.example" | use a value',
    ),
    "an IPv6 address without its port": ('"127.0.0.1:8080"}', '"[::1]"}', "listen.shop: expected host:port, found"),
    "a negative settle": (
        "settleSeconds: 0.5",
        "settleSeconds: -0.5",
        "spec.settleSeconds: -0.5 is too small | the minimum",
    ),
    "router options of one word": (
        "service: {}",
        "service: yes!",
        "spec.routers[0].service: expected a mapping, found",
    ),
    "very many routers": (
        "  - service: {}",
        "  - service: {}\n" * 101 + "  -",
        "spec.routers: this list has more than 100 routers",
    ),
    "no routers": (
        EVERY_FIELD[EVERY_FIELD.index("\n  - service: {}") : EVERY_FIELD.index("  layerDeadline")],
        " []\n",
        "spec.routers: at least one router is required | omit the list to use the default",
    ),
    "an anchor that is not there": (
        "image: ",
        "image: *shop #",
        "define the anchor first, or quote the value",
    ),
    "a merge of a word": (
        "  replicas: 6",
        "  <<: shop",
        "spec: the merge key << expects a mapping or a list of mappings",
    ),
    "a List of nothing": (
        EVERY_FIELD,
        "apiVersion: v1\nkind: List\n",
        "no Rollout found | a Rollout begins with apiVersion:",
    ),
    "a List of words": (
        "\n---",
        "\n---\n{apiVersion: v1, kind: List, items: [a]}\n---",
        "expected an object with apiVersion and kind, found a scalar",
    ),
    "a document that is a list": (
        "\n---",
        "\n---\n[]\n---",
        "expected an object with apiVersion and kind, found a list",
    ),
    "a Service of version 2": (
        "apiVersion: v1\n",
        "apiVersion: v2\n",
        "apiVersion: unsupported apiVersion for Service",
    ),
}


@pytest.mark.parametrize("mistake", MISTAKES)
def test_a_mistake_is_answered_in_these_words(mistake: str) -> None:
    old, new, said = MISTAKES[mistake]
    text = EVERY_FIELD
    assert old in text
    with pytest.raises(ManifestError) as caught:
        read_text(text.replace(old, new, 1))
    shown = [f"{str(one).splitlines()[0].split(' ', 1)[1]} | {one.remedy}" for one in caught.value.problems]
    assert any(said in one for one in shown), shown


def test_a_selector_that_selects_by_expressions_alone_is_fine() -> None:
    text = EVERY_FIELD.replace("operator: In, values: [shop, store]", "operator: NotIn, values: [store]")
    text = text.replace("    matchLabels: {app: shop}\n", "").replace(
        "{key: tier, operator: Does", "{key: app, operator: "
    )
    assert len(read_text(text.replace("operator: NotExist", "operator: Exists")).rollouts) == 1


def test_a_folder_has_a_bound_too(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("a.yaml", "b.yaml"):
        (tmp_path / name).write_text("# " + "x" * 600)
    monkeypatch.setattr(files, "FOLDER_BYTES_MAX", 1000)
    with pytest.raises(ManifestError, match="the files exceed 0 MiB in total"):
        read(tmp_path)
