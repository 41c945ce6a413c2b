"""Finds the revision that a pod template declares, together with the ConfigMaps that it names.

After an undo, the originals may still have the undone values. The template then names its revision: bluegreen leaves a
mark in it, and Argo's plugin the names of the revision's copies. That holds until an original changes.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from itertools import chain
from typing import Final

from attrs import evolve, field, frozen

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.workloads.config_maps import (
    EMPTY,
    Originals,
    manifest_config_maps,
    revision_of_copy,
    with_originals,
)
from bluegreen.backends.kubernetes.workloads.empty_values import stored_hash
from bluegreen.backends.kubernetes.workloads.pod_template import revision_name, template_hash, template_text
from bluegreen.backends.kubernetes.workloads.revision_config import RevisionConfig
from bluegreen.backends.kubernetes.workloads.revisions import ReplicaSetRevision
from bluegreen.core.record import Record
from bluegreen.core.spec import JSON, RevisionId, Rollout
from bluegreen.core.spec.config_maps import checksums_in, config_maps_in, mark_in, originals_at_undo, with_mark

_BY_PLUGIN: Final = "plugin"
"""Identifies an undo by Argo's plugin, which copies the ReplicaSet's template and adds nothing."""
_FROM_MANIFEST: Final = "manifest"


def next_plugin_mark(revision: RevisionId, config: RevisionConfig) -> str:
    """Return the mark for a ReplicaSet's template once an undo by Argo's plugin has ended, and otherwise "".

    The plugin skips an undo if the spec still has that template. With a new mark, the next one is a new undo.
    """
    has_ended = _BY_PLUGIN in config.undo and config.overruled is None
    return f"{revision}/{_BY_PLUGIN}/{hashlib.sha256(config.undo.encode()).hexdigest()[:8]}" if has_ended else ""


def as_applied(template: Mapping[str, JSON], rollout: Rollout) -> Mapping[str, JSON]:
    """Return a template whose match counts the ConfigMaps of the rollout's manifest as applied. It is never stored."""
    return with_mark(template, _FROM_MANIFEST) if rollout._config_maps else template


@frozen
class TemplateMatch:
    """Matches a pod template, as it is in the spec, with the `known` revisions of its rollout."""

    declared: Mapping[str, JSON]
    known: Sequence[ReplicaSetRevision]
    originals: Originals = field(factory=Originals)

    @staticmethod
    async def read(
        api: Api, rollout: Rollout, declared: Mapping[str, JSON], known: Sequence[ReplicaSetRevision]
    ) -> TemplateMatch:
        """Read the originals that the declared template or a running revision names, and return the match."""
        match = TemplateMatch(declared, known)
        names = {*match.names}
        for revision in known:
            if revision.replicas and "configMap" in revision.text:  # most templates need not be decoded
                names |= config_maps_in(revision.template).keys() - revision.config.copied
        if not names:
            return match
        applied = manifest_config_maps(rollout, match.template) if match.is_foreseen else {}
        return evolve(match, originals=await Originals.read(api, rollout, match.template, names, applied))

    @property
    def is_foreseen(self) -> bool:
        """True if the template comes from `as_applied`."""
        return mark_in(self.declared) == _FROM_MANIFEST

    @cached_property
    def template(self) -> Mapping[str, JSON]:
        """The pod template of the declared revision."""
        return with_originals(self.declared)

    @cached_property
    def names(self) -> dict[str, bool]:
        """The ConfigMaps that the template names, each with True if it is required."""
        return config_maps_in(self.template)

    def revision(self, record: Record | None) -> RevisionId:
        """Return the ID of the template's revision, whether or not its ReplicaSet exists yet.

        An exact match comes first, because earlier versions created revisions that differ only in an empty value.
        Next are the revisions that the API server stores alike: the stable one, the current one, and then the newest.
        Without the current one, an abort would be followed by a release of the same pods under another ID.

        A revision has no ReplicaSet during its `beforePreview` hooks. Only its ID in `record` identifies it then.
        """
        if self._exact:
            return self._exact
        name = self._new_id(template_hash(self._text), self._new_config)
        recorded = (record.stable, record.current) if record else ()
        if name in recorded:
            return name
        if self._alike:
            ranked = sorted(self._alike, key=lambda other: (other.marked_stable, other.ordinal), reverse=True)
            alike = [other.id for other in ranked]
            return next((revision for revision in recorded if revision and revision in alike), alike[0])
        plain_name = self._new_id(stored_hash(self._text), self._new_config)
        return plain_name if plain_name in recorded else name

    @property
    def id_without_config(self) -> RevisionId:
        """The ID that a new revision would have if none of its ConfigMaps were versioned."""
        return self._new_id(template_hash(self._text), RevisionConfig())

    @property
    def is_undone(self) -> bool:
        """True if the template is the one that an undo has left."""
        return self._target is not None

    def _new_id(self, digest: str, config: RevisionConfig) -> RevisionId:
        """Return the ID for a new revision, given the hash of its pod template."""
        if config.copied:
            digest = hashlib.sha256(f"{digest}{template_text(config.versioned)}".encode()).hexdigest()
        return revision_name(digest, {revision.id for revision in self.known})

    @property
    def needs_record(self) -> bool:
        """True if the record can change which revision is declared."""
        if self.originals.unreadable:
            return True
        return not self._exact and (
            bool(self._alike or self.names) or stored_hash(self._text) != template_hash(self._text)
        )

    def config(self, revision: RevisionId) -> RevisionConfig:
        """Return what a revision should have. One that was made without copies gets them here, for its next start."""
        known = next((other for other in self.known if other.id == revision), None)
        if known is None:
            return self._new_config
        own = self._with_undo(known)
        if "configMap" not in known.text:
            return own
        template = known.template
        originals = self.originals
        is_same_commit = checksums_in(template) == checksums_in(self.template)  # otherwise they have other values
        digests = {**(originals.digests_for(template) if is_same_commit else {}), **own.digests}
        shared = (originals.digests.keys() & digests.keys()) - originals.versioned - own.copied
        latest = {**own.edited, **{name: originals.digests[name] for name in shared}}
        own = evolve(own, digests=digests, edited={name: new for name, new in latest.items() if new != digests[name]})
        copied = {name for name in originals.versioned if own.current.get(name) in (originals.digests[name], EMPTY)}
        return evolve(own, copied=own.copied | copied)

    def undo_warnings(self, revision: RevisionId) -> Iterator[str]:
        """Say which ConfigMaps an undo to `revision`, which is declared, does not restore."""
        config = next((other.config for other in self.known if other.id == revision), RevisionConfig())
        current = self.originals.digests_for(self.template)
        for name in self.names:
            is_same = name in current and current[name] == config.digests.get(name)
            is_restored = name not in config.edited if name in config.copied else is_same
            if not is_restored:
                verb = "has changed" if name in config.digests and not self.originals.unreadable else "may have changed"
                yield f"ConfigMap {name} {verb} since revision {revision} was released, and is not rolled back"

    def _with_undo(self, revision: ReplicaSetRevision) -> RevisionConfig:
        """Return the revision's configuration with the undo that the template shows, if any."""
        config = revision.config
        if revision is not self._target:
            # Without its mark, this may only be the stored template that an undo is about to replace.
            has_ended = config.undo == self._undo or _BY_PLUGIN in config.undo
            return evolve(config, overruled=None) if has_ended else config
        if config.undo != self._undo and not self.originals.unreadable:
            at_undo = {**self.originals.digests_for(self.template), **originals_at_undo(self.declared)}
            config = evolve(config, undo=self._undo, overruled={**config.current, **at_undo})
        return config if config.fits(self.originals, config.overruled or {}) else evolve(config, overruled=None)

    @cached_property
    def _undo(self) -> str:
        return mark_in(self.declared) or _BY_PLUGIN

    @cached_property
    def _target(self) -> ReplicaSetRevision | None:
        """The revision that an undo has named in the template, unless the template has changed since."""
        if self.template is self.declared:
            return None
        named = {self._undo.partition("/")[0], *map(revision_of_copy, config_maps_in(self.declared))}
        candidates = (revision for revision in self.known if revision.id in named)
        return next((one for one in candidates if self._is_exact(one) or one.is_stored_like(self.template)), None)

    @cached_property
    def _new_config(self) -> RevisionConfig:
        """The configuration of a new revision. A required ConfigMap that was pruned keeps its last values."""
        digests = self.originals.digests_for(self.template)
        pruned = {
            name: digest
            for revision in (self._latest_first[::-1] if self.names.keys() - digests.keys() else ())
            for name, digest in revision.config.versioned.items()
            if name in self.names and name not in digests
        }
        return RevisionConfig(digests | pruned, self.originals.versioned.intersection(self.names).union(pruned))

    @cached_property
    def _latest_first(self) -> Sequence[ReplicaSetRevision]:
        return sorted(self.known, key=lambda revision: revision.number, reverse=True)

    @cached_property
    def _candidates(self) -> Sequence[ReplicaSetRevision]:
        """The revisions that fit the originals. Several do once an original is gone, and the last declared one wins."""
        if not self.names:
            return self.known
        configs = ((revision, revision.config) for revision in self._latest_first)
        return [revision for revision, config in configs if config.fits(self.originals, config.released)]

    @cached_property
    def _text(self) -> str:
        return template_text(self.template)

    def _is_exact(self, revision: ReplicaSetRevision) -> bool:
        return revision.digest == template_hash(self._text) or revision.is_template_of(self.template)

    def _is_in_force(self, target: ReplicaSetRevision) -> bool:
        """Return True unless an original is known to have changed since the undo to `target`."""
        config = self._with_undo(target)
        return config.undo != self._undo or config.overruled is not None

    @cached_property
    def _exact(self) -> RevisionId | None:
        target = self._target
        if target and self._is_in_force(target):
            return target.id
        digest = template_hash(self._text)
        same = (revision.id for revision in self._candidates if revision.digest == digest)
        undone = (revision.id for revision in self._candidates if revision.is_template_of(self.template))
        return next(chain(same, undone), None)

    @cached_property
    def _alike(self) -> list[ReplicaSetRevision]:
        return [revision for revision in self._candidates if revision.is_stored_like(self.template)]
