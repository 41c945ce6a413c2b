"""Releasing what a manifest declares: one rollout, or several side by side."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

from bluegreen.cli.end_condition import Goal, Until
from bluegreen.cli.exit_codes import Exit, code_of, worst
from bluegreen.cli.options import CommonOptions, error_text
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.follow import drive_or_follow
from bluegreen.cli.release.next_steps import say_next_steps
from bluegreen.cli.release.release_command import user
from bluegreen.cli.signals import StopSignal
from bluegreen.cli.stores.base import ManifestObject
from bluegreen.cli.stores.lookup import store_of
from bluegreen.core.record import Degraded, Healthy, Reason, Record
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.engine import Engine
from bluegreen.errors import BluegreenError


async def release(
    common: CommonOptions,
    screen: Screen,
    rollouts: Sequence[Rollout],
    objects: Sequence[ManifestObject],
    until: Until,
    stop: StopSignal,
) -> Exit:
    """Releases the rollouts, and returns the worst exit code. One that fails stops no other."""
    if len(rollouts) == 1:
        code = await ManifestRelease(common, screen, objects, until, stop).run(rollouts[0])
        screen.result(screen.last)
        return code

    async def guarded(rollout: Rollout, own: Screen) -> Exit:
        try:
            return await ManifestRelease(common, own, objects, until, stop, several=True).run(rollout)
        except Exception as error:
            own.say(error_text(error))
            return code_of(error) if isinstance(error, BluegreenError) else Exit.INTERNAL

    screens = [Screen(common.output, about=one.name) for one in rollouts]
    codes = await asyncio.gather(*(guarded(one, own) for one, own in zip(rollouts, screens, strict=True)))
    if common.output is not OutputFormat.TEXT:
        screen.data([own.last.data() if own.last else None for own in screens])
    return worst(codes)


class ManifestRelease:
    """The release of one rollout of a manifest, whose `objects` are those that it declares beside it."""

    def __init__(
        self,
        common: CommonOptions,
        screen: Screen,
        objects: Sequence[ManifestObject],
        until: Until,
        stop: StopSignal,
        *,
        several: bool = False,
    ) -> None:
        self._common = common
        self._screen = screen
        self._objects = objects
        self._until = until
        self._stop = stop
        self._several = several
        self._unchanged = False

    async def run(self, declared: Rollout) -> Exit:
        """Declares it, and follows it as far as was asked."""
        store = store_of(self._common)
        screen = self._screen
        stop = self._stop
        rollout = await store.with_namespace(declared)
        handle = store.handle_for(rollout)
        await handle.finish_deletion()
        await handle.check_secrets(rollout)
        await store.create_missing(self._objects, rollout, screen.say)
        code = await store.hand_over(self._objects, rollout, screen, stop, self._until)
        if code is not None:
            return code
        with screen:
            ending = await drive_or_follow(
                handle, rollout, screen, stop, None, ask=lambda engine: self._declare(engine, rollout)
            )
        if self._unchanged and ending.code is Exit.OK:
            screen.say("up to date")
        await say_next_steps(self._common, handle, screen, ending)
        return ending.code or Exit.OK

    async def _declare(self, engine: Engine, rollout: Rollout) -> Goal:
        """Stores the declaration. Where it differs, a revision that has failed is tried again."""
        before = await engine.backend.records.load()
        self._screen.attempt = before.record.attempt if before.record else 0
        revision = await engine.apply(rollout, by=user())
        after = await engine.backend.records.load()
        same = before.rollout == after.rollout
        if not same and before.rollout is not None and _has_failed(after.record, revision):
            await engine.retry(revision, by=user())
            self._screen.say(f"revision {revision} failed before; it is tried again, since the manifest has changed")
        healthy = after.record is not None and isinstance(after.record.phase, Healthy)
        self._unchanged = same and healthy and after.record is not None and after.record.current == revision
        return Goal(Until.HEALTHY if self._unchanged and self._several else self._until, revision)


def _has_failed(record: Record | None, revision: RevisionId) -> bool:
    if record is None or record.current != revision or record.request:
        return False
    return isinstance(record.phase, Degraded) and record.phase.reason is not Reason.FROZEN
