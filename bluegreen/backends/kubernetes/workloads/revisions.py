"""ReplicaSets as revisions of a rollout, and the labels and annotations that say so."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from typing import Any, Final

from attrs import frozen

from bluegreen.backends.kubernetes.client import json_text
from bluegreen.backends.kubernetes.client.kinds import (
    HASH_LABEL,
    REPLICA_SET,
    WRITE,
    Kind,
    Object,
    annotations_of,
    labels_of,
)
from bluegreen.backends.kubernetes.workloads.pod_template import template_hash, template_text, without_added_metadata
from bluegreen.core.spec import JSON, RevisionId

MANAGED_BY: Final = "app.kubernetes.io/managed-by"
ORDINAL: Final = "bluegreen.dev/ordinal"
ARGO_REVISION: Final = "rollout.argoproj.io/revision"
"""What people call a revision: Argo's kubectl plugin shows it, and undoes by it. The declared one has the highest."""
DEADLINE: Final = "scale-down-deadline"
"""On a ReplicaSet that is kept for a while: until when. Argo's plugin shows it, and its controller would obey it."""
TEMPLATE: Final = "bluegreen.dev/template"
"""The pod template as it was declared: the API server writes its defaults into the ReplicaSet's own."""
EPHEMERAL_METADATA: Final = "rollout.argoproj.io/ephemeral-metadata"
"""What `activeMetadata` or `previewMetadata` has put into the ReplicaSet's template, as Argo Rollouts notes it."""


@frozen
class ReplicaSetRevision:
    """One ReplicaSet, or another workload that runs pods. `text` is its declared template, `{}` when that is not known.

    `token` changes with whatever is asked of it, and only then.
    """

    id: RevisionId
    ordinal: int
    text: str
    body: Object
    kind: Kind = REPLICA_SET

    @property
    def number(self) -> int:
        """What people call it. Unlike the ordinal it rises when its template is declared again."""
        found = annotations_of(self.body).get(ARGO_REVISION, "")
        return int(found) if found.isdecimal() else self.ordinal

    @property
    def name(self) -> str:
        """The ReplicaSet's name."""
        return str(self.body["metadata"]["name"])

    @property
    def referenced(self) -> bool:
        """It is what the workload runs that `workloadRef` names, and no ReplicaSet of the rollout's own."""
        return self.ordinal == 0

    @property
    def digest(self) -> str:
        """Shared by templates that mean the same."""
        return template_hash(self.text)

    def is_template_of(self, template: Mapping[str, JSON]) -> bool:
        """Whether it is this ReplicaSet's own template, with what controllers have added to it: Argo's plugin declares
        that when it undoes a release."""
        plain = without_added_metadata(template, ephemeral_metadata_in(self.body))
        return plain != template and template_hash(template_text(plain)) == self.digest

    @property
    def template(self) -> dict[str, JSON]:
        """The declared pod template."""
        found: dict[str, JSON] = json_text.loads(self.text)
        return found

    @property
    def deleting(self) -> bool:
        """The ReplicaSet is being deleted, and its pods with it."""
        return "deletionTimestamp" in self.body["metadata"]

    @property
    def replicas(self) -> int:
        """How many pods are asked for."""
        return 0 if self.deleting else int(self.body["spec"].get("replicas", 1))

    @property
    def status(self) -> Mapping[str, Any]:
        """What the ReplicaSet's controller has seen."""
        found: Mapping[str, Any] = self.body.get("status") or {}
        return found

    def count(self, what: str) -> int:
        """`availableReplicas` or `readyReplicas`: never more than are asked for, as an old status might say."""
        return min(int(self.status.get(what, 0)), self.replicas)

    @property
    def token(self) -> str:
        """Unlike the resourceVersion it stays when only the status changes, which it does with every pod."""
        metadata = self.body["metadata"]
        written = (metadata.get("annotations") or {}).get(WRITE, "")
        return f"{metadata['uid']}/{metadata['generation']}/{written}"


def revision_of(body: Object) -> RevisionId | None:
    """The revision that a ReplicaSet's pods are labelled with, by its template, which counts, or else its own label;
    None when there is neither."""
    for one in (body["spec"]["template"], body):
        labels = labels_of(one)
        if HASH_LABEL in labels:
            return RevisionId(labels[HASH_LABEL])
    return None


def read_revisions(found: Iterable[Object]) -> list[ReplicaSetRevision]:
    """The ReplicaSets that have a revision's name, by age.

    Two that were made at the same moment got the same ordinal: the later one, by its time and then its name, has the
    next.
    """
    last = 0
    read = list[ReplicaSetRevision]()
    for body in sorted(found, key=_age):
        revision = revision_of(body)
        if revision is None:
            continue
        last = max(_ordinal(body), last + 1)
        read.append(ReplicaSetRevision(revision, last, declared_template_text(body), body))
    return read


def declared_template_text(body: Object) -> str:
    """The template that a ReplicaSet was declared with, or else its own, without ephemeral metadata."""
    text: str | None = annotations_of(body).get(TEMPLATE)
    return text or template_text(without_added_metadata(body["spec"]["template"], ephemeral_metadata_in(body)))


def ephemeral_metadata_in(body: Object) -> Mapping[str, Mapping[str, str]]:
    """The labels and annotations that a ReplicaSet's template has only as long as it is active, or the preview."""
    text = annotations_of(body).get(EPHEMERAL_METADATA)
    found: Mapping[str, Mapping[str, str]] = {} if text is None else json.loads(text)
    return found


def _age(body: Object) -> tuple[int, str, str]:
    metadata = body["metadata"]
    return _ordinal(body), metadata["creationTimestamp"], metadata["name"]


def _ordinal(body: Object) -> int:
    notes = annotations_of(body)
    found = notes.get(ORDINAL) or notes.get(ARGO_REVISION) or ""
    return int(found) if found.isdecimal() else 0
