"""Finds the revision that a pod template declares."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cached_property
from itertools import chain

from attrs import frozen

from bluegreen.backends.kubernetes.workloads.empty_values import stored_hash
from bluegreen.backends.kubernetes.workloads.pod_template import revision_name, template_hash, template_text
from bluegreen.backends.kubernetes.workloads.revisions import ReplicaSetRevision
from bluegreen.core.record import Record
from bluegreen.core.spec import JSON, RevisionId


@frozen
class TemplateMatch:
    """Matches a pod template with the `known` revisions of its rollout."""

    template: Mapping[str, JSON]
    known: Sequence[ReplicaSetRevision]

    def revision(self, record: Record | None) -> RevisionId:
        """Return the ID of the template's revision, whether or not its ReplicaSet exists yet.

        An exact match comes first, because earlier versions created revisions that differ only in an empty value.
        Next are the revisions that the API server stores alike: the stable one, the current one, and then the newest.
        Without the current one, an abort would be followed by a release of the same pods under another ID.

        A revision has no ReplicaSet during its `beforePreview` hooks. Only its ID in `record` identifies it then.
        """
        if self._exact:
            return self._exact
        taken = {revision.id for revision in self.known}
        name = revision_name(template_hash(self._text), taken)
        recorded = (record.stable, record.current) if record else ()
        if name in recorded:
            return name
        if self._alike:
            ranked = sorted(self._alike, key=lambda other: (other.marked_stable, other.ordinal), reverse=True)
            alike = [other.id for other in ranked]
            return next((revision for revision in recorded if revision and revision in alike), alike[0])
        plain_name = revision_name(stored_hash(self._text), taken)
        return plain_name if plain_name in recorded else name

    @property
    def needs_record(self) -> bool:
        """True if the record can change the result of `revision`."""
        return not self._exact and (bool(self._alike) or stored_hash(self._text) != template_hash(self._text))

    @cached_property
    def _text(self) -> str:
        return template_text(self.template)

    @cached_property
    def _exact(self) -> RevisionId | None:
        digest = template_hash(self._text)
        same = (revision.id for revision in self.known if revision.digest == digest)
        undone = (revision.id for revision in self.known if revision.is_template_of(self.template))
        return next(chain(same, undone), None)

    @cached_property
    def _alike(self) -> list[ReplicaSetRevision]:
        return [revision for revision in self.known if revision.is_stored_like(self.template)]
