"""The schema of a Rollout."""

from __future__ import annotations

from typing import Final

from bluegreen.core.spec import ScaleDown
from bluegreen.manifests.json_schema.analysis import rollout_analysis
from bluegreen.manifests.json_schema.kubernetes import pod_metadata
from bluegreen.manifests.json_schema.policy import INLINE_POLICY
from bluegreen.manifests.json_schema.shapes import boolean, integer, object_of, one_of, reference, string, typed
from bluegreen.manifests.kinds.rollout import WORKLOADS

_ANTI_AFFINITY: Final = {
    "requiredDuringSchedulingIgnoredDuringExecution": typed(
        "New pods must not share a node with the stable revision. Write {}.", "object"
    ),
    "preferredDuringSchedulingIgnoredDuringExecution": object_of(
        "The scheduler prefers nodes without pods of the stable revision.",
        {"weight": integer("The weight of the preference, from 1 to 100.")},
        required=["weight"],
    ),
}
_BLUE_GREEN: Final = {
    "activeService": string("The name of the Service that carries live traffic."),
    "previewService": string("The name of a Service that routes to the new revision before its promotion."),
    "previewReplicaCount": integer("The replicas of the new revision until its gates pass. Default: replicas."),
    "autoPromotionEnabled": boolean("If false, each release waits until an operator promotes it. Default: true."),
    "autoPromotionSeconds": integer("Seconds between passing the checks and the automatic promotion. Default: 0."),
    "scaleDownDelaySeconds": integer("Seconds to keep the previous revision running for a fast rollback. Default: 30."),
    "scaleDownDelayRevisionLimit": integer("The maximum number of old revisions that keep running. Default: no limit."),
    "abortScaleDownDelaySeconds": integer("Seconds to keep an aborted revision running; 0 is for ever. Default: 30."),
    "antiAffinity": object_of("Keeps revisions on different nodes. Set exactly one field.", _ANTI_AFFINITY),
    "activeMetadata": pod_metadata("Metadata that pods have only while their revision is active. Kubernetes only."),
    "previewMetadata": pod_metadata("Metadata that pods have only while they are the preview. Kubernetes only."),
    "maxUnavailable": typed(
        "The number or percentage of pods that may be unavailable during a restart. Default: 25%.", "integer", "string"
    ),
    "prePromotionAnalysis": rollout_analysis("An analysis that must pass before live traffic moves."),
    "postPromotionAnalysis": rollout_analysis("An analysis that runs after live traffic has moved."),
}
_STRATEGY: Final = {
    "blueGreen": object_of(
        "Starts the new revision beside the old one, then moves all traffic at once.",
        _BLUE_GREEN,
        required=["activeService"],
    ),
    "canary": typed("Not supported by bluegreen. Use blueGreen."),
}
_WORKLOAD_REF: Final = {
    "apiVersion": string("The API version of the workload, such as apps/v1."),
    "kind": one_of("The kind of the workload.", WORKLOADS),
    "name": string("The name of the workload."),
    "scaleDown": one_of("When to scale down the Deployment's own pods. Default: never.", ScaleDown),
}
_HISTORY_LIMITS: Final = {
    "successfulRunHistoryLimit": integer("The number of successful analysis runs to keep. Default: 5."),
    "unsuccessfulRunHistoryLimit": integer("The number of unsuccessful analysis runs to keep. Default: 5."),
}
_SPEC: Final = {
    "replicas": integer("The desired number of replicas. Default: 1."),
    "selector": reference("Must match the labels of the pod template. Optional with workloadRef.", "LabelSelector"),
    "template": reference("The pod template. Changing it starts a release.", "PodTemplateSpec"),
    "workloadRef": object_of(
        "An existing workload that provides the pod template, instead of template. Also set replicas.",
        _WORKLOAD_REF,
        required=["kind", "name"],
    ),
    "minReadySeconds": integer("Seconds for which a replica must be ready to count as available. Default: 0."),
    "strategy": object_of("How a new revision replaces the old one.", _STRATEGY, required=["blueGreen"]),
    "revisionHistoryLimit": integer("The number of scaled-down revisions to keep for undo. Default: 10."),
    "paused": boolean("If true, no promotion starts. Scaling and aborts still work. Default: false."),
    "restartAt": string("The controller replaces pods that are older than this time, such as 2030-01-31T09:30:00Z."),
    "progressDeadlineSeconds": integer("Seconds without progress after which the rollout is Degraded. Default: 600."),
    "progressDeadlineAbort": boolean("If true, an expired progress deadline aborts the release. Default: false."),
    "rollbackWindow": object_of(
        "Lets a rollback to a recent stable revision skip the gates.",
        {"revisions": integer("The maximum age of the rollback's target, in revisions.")},
    ),
    "analysis": object_of("How many analysis runs of earlier attempts are kept.", _HISTORY_LIMITS),
}
_DESCRIPTION: Final = "An application and its blue-green strategy."

ARGO_ROLLOUT_SPEC: Final = object_of(_DESCRIPTION, _SPEC, required=["strategy"])
OWN_ROLLOUT_SPEC: Final = object_of(_DESCRIPTION, {**_SPEC, "policy": INLINE_POLICY}, required=["strategy"])
