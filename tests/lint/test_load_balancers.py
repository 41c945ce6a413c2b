"""What is warned of where a load balancer sends requests to the pods' own addresses."""

import pytest

from bluegreen.core.spec import RolloutPolicy, RouterSpec
from bluegreen.lint import Surroundings, warnings_of
from tests.lint.found import found, rollout, yaml
from tests.lint.test_traffic_rules import ingress, service

ALB = "alb.ingress.kubernetes.io/target-type"
NLB = "service.beta.kubernetes.io/aws-load-balancer"
BALANCER = "type: LoadBalancer, loadBalancerSourceRanges: [10.0.0.0/8]"


def binding(spec, kind="TargetGroupBinding") -> str:
    return f"{{kind: {kind}, metadata: {{name: shop}}, spec: {{serviceRef: {{name: shop, port: 80}}{spec}}}}}"


LOSING = {
    "an Ingress of ALB": (ingress("shop", f"{ALB}: ip"), "the gatewayApi router"),
    "one whose Service says so": (
        ingress("shop", spec="ingressClassName: alb, ") + "\n---\n" + service("shop", "", f"{ALB}: ip"),
        "the gatewayApi router",
    ),
    "a binding": (binding(""), "replace the service router with the alb router"),
    "an NLB": (service("shop", BALANCER, f"{NLB}-type: external, {NLB}-nlb-target-type: ip"), "target-type: instance"),
    "an NLB in the old way": (service("shop", BALANCER, f"{NLB}-type: nlb-ip"), "target-type: instance"),
    "GKE's NEGs": (service("shop", "", """cloud.google.com/neg: '{"ingress": true}'"""), "the gatewayApi router"),
    "NEGs of their own": (
        service("shop", "", """cloud.google.com/neg: '{"exposed_ports": {"80": {}}}'"""),
        "the gatewayApi router",
    ),
}


@pytest.mark.parametrize("name", LOSING)
def test_a_load_balancer_that_loses_requests_at_a_switch_is_warned_of_with_the_layer_to_use(name):
    objects, layer = LOSING[name]
    (hit,) = warnings_of(Surroundings(rollout(), list(yaml.safe_load_all(objects)), complete=True))
    assert hit.problem.rule == "ip-targets"
    assert layer in hit.problem.remedy
    other = RolloutPolicy(routers=(RouterSpec("alb", "edge"),))
    assert found(rollout(policy=other), objects) == []


@pytest.mark.parametrize(
    "objects",
    [
        ingress("shop", f"{ALB}: instance"),
        ingress("shop", spec="ingressClassName: alb, "),
        ingress("shop", spec="ingressClassName: nginx, ") + "\n---\n" + service("shop", "", f"{ALB}: ip"),
        ingress("another", f"{ALB}: ip"),
        binding(", targetType: instance"),
        binding("").replace("{name: shop, port", "{name: another, port"),
        service("shop", BALANCER, f"{NLB}-type: external"),
        service("shop", "", f"{NLB}-type: nlb-ip"),
        service("shop", "", """cloud.google.com/neg: '{"ingress": false}'"""),
        service("shop", "", "cloud.google.com/neg: ingress"),
    ],
)
def test_others_follow_the_service(objects):
    assert found(rollout(), objects) == []
