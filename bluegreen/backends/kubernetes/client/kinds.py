"""The kinds of objects that are read and written, and where the API server has them."""

from __future__ import annotations

import secrets
from collections.abc import Mapping
from typing import Any, Final, TypeAlias

from attrs import frozen

Object: TypeAlias = Mapping[str, Any]
"""An object of the cluster, as JSON has it."""

HASH_LABEL: Final = "rollouts-pod-template-hash"
"""On ReplicaSets, their pods and the Services' selectors: which revision they belong to. Argo's name for it."""
SERVICE_LABEL: Final = "kubernetes.io/service-name"
"""The label of an EndpointSlice that names its Service."""
INSTANCE: Final = "argo-rollouts.argoproj.io/controller-instance-id"
"""The label that says which of several controllers an object belongs to; without it, to the one that has no name."""
MANAGER: Final = "bluegreen"
"""The field manager under which every write is made."""
WRITE: Final = "bluegreen.dev/write"
"""An annotation with a new value at every write of ours: without a change an object would keep its resourceVersion."""


@frozen(cache_hash=True)
class Kind:
    """A kind of object: its `group/version` (`v1` for the core group), its name, and its plural in paths."""

    version: str
    name: str
    plural: str

    @property
    def group(self) -> str:
        """The API group, as a Role names it: empty for the core group."""
        return self.version.rpartition("/")[0]

    def path(self, namespace: str, name: str = "", part: str = "") -> str:
        """Where the objects of a namespace are (all namespaces for an empty one), one of them, or a part of it
        (`status`, `scale`, `log`)."""
        root = f"/api/{self.version}" if "/" not in self.version else f"/apis/{self.version}"
        inside = f"/namespaces/{namespace}" if namespace else ""
        return root + inside + "/".join(filter(None, (f"/{self.plural}", name, part)))


def labels_of(one: Object) -> Mapping[str, str]:
    """The labels of an object, or of a pod template."""
    found: Mapping[str, str] | None = (one.get("metadata") or {}).get("labels")
    return found or {}


def annotations_of(one: Object) -> Mapping[str, str]:
    """The annotations of an object."""
    found: Mapping[str, str] | None = one["metadata"].get("annotations")
    return found or {}


def new_write() -> dict[str, str]:
    """The annotation `bluegreen.dev/write` with a new value."""
    return {WRITE: secrets.token_hex(8)}


SERVICE: Final = Kind("v1", "Service", "services")
POD: Final = Kind("v1", "Pod", "pods")
CONFIG_MAP: Final = Kind("v1", "ConfigMap", "configmaps")
SECRET: Final = Kind("v1", "Secret", "secrets")
REPLICA_SET: Final = Kind("apps/v1", "ReplicaSet", "replicasets")
DEPLOYMENT: Final = Kind("apps/v1", "Deployment", "deployments")
JOB: Final = Kind("batch/v1", "Job", "jobs")
ENDPOINT_SLICE: Final = Kind("discovery.k8s.io/v1", "EndpointSlice", "endpointslices")
VIRTUAL_SERVICE: Final = Kind("networking.istio.io/v1", "VirtualService", "virtualservices")
DESTINATION_RULE: Final = Kind("networking.istio.io/v1", "DestinationRule", "destinationrules")
HTTP_ROUTE: Final = Kind("gateway.networking.k8s.io/v1", "HTTPRoute", "httproutes")
GATEWAY: Final = Kind("gateway.networking.k8s.io/v1", "Gateway", "gateways")
GATEWAY_CLASS: Final = Kind("gateway.networking.k8s.io/v1", "GatewayClass", "gatewayclasses")
GRPC_ROUTE: Final = Kind("gateway.networking.k8s.io/v1", "GRPCRoute", "grpcroutes")
SERVICE_PROFILE: Final = Kind("linkerd.io/v1alpha2", "ServiceProfile", "serviceprofiles")
ROLLOUT: Final = Kind("argoproj.io/v1alpha1", "Rollout", "rollouts")
LEASE: Final = Kind("coordination.k8s.io/v1", "Lease", "leases")
ANALYSIS_RUN: Final = Kind("argoproj.io/v1alpha1", "AnalysisRun", "analysisruns")
ANALYSIS_TEMPLATE: Final = Kind("argoproj.io/v1alpha1", "AnalysisTemplate", "analysistemplates")
CLUSTER_ANALYSIS_TEMPLATE: Final = Kind("argoproj.io/v1alpha1", "ClusterAnalysisTemplate", "clusteranalysistemplates")
EXPERIMENT: Final = Kind("argoproj.io/v1alpha1", "Experiment", "experiments")
OWN_ROLLOUT: Final = Kind("bluegreen.dev/v1alpha1", "Rollout", "rollouts")
ROLLOUTS: Final = (ROLLOUT, OWN_ROLLOUT)
ROLLOUT_POLICY: Final = Kind("bluegreen.dev/v1alpha1", "RolloutPolicy", "rolloutpolicies")


ROLLOUT_LABEL: Final = "bluegreen.dev/rollout"
"""On every object that a rollout has made or adopted: the rollout's name."""
