"""Releases the rollouts of a manifest, concurrently if there are several."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

from bluegreen.cli.end_condition import Goal, Until
from bluegreen.cli.exit_codes import Exit, code_of, worst
from bluegreen.cli.options import CommonOptions, error_text
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.follow import run_or_follow
from bluegreen.cli.release.next_steps import print_next_steps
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
    """Release the rollouts and return the most severe exit code. A failure in one rollout does not stop the others."""
    if len(rollouts) == 1:
        code = await ManifestRelease(common, screen, objects, until, stop).run(rollouts[0])
        screen.result(screen.last)
        return code

    async def guarded(rollout: Rollout, output: Screen) -> Exit:
        try:
            return await ManifestRelease(common, output, objects, until, stop, several=True).run(rollout)
        except Exception as error:
            output.echo(error_text(error))
            return code_of(error) if isinstance(error, BluegreenError) else Exit.INTERNAL

    screens = [Screen(common.output, about=rollout.name) for rollout in rollouts]
    codes = await asyncio.gather(*(guarded(*pair) for pair in zip(rollouts, screens, strict=True)))
    if common.output is not OutputFormat.TEXT:
        screen.data([output.last.data() if output.last else None for output in screens])
    return worst(codes)


class ManifestRelease:
    """The release of one rollout from a manifest. `objects` are all objects that the manifest declares."""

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
        """Save the rollout's spec, follow its release up to the point set by --until, and return the exit code."""
        store = store_of(self._common)
        screen = self._screen
        stop = self._stop
        rollout = await store.with_namespace(declared)
        handle = store.handle_for(rollout)
        await handle.finish_deletion()
        await handle.check_secrets(rollout)
        await store.create_missing(self._objects, rollout, screen.echo)
        code = await store.hand_over(self._objects, rollout, screen, stop, self._until)
        if code is not None:
            return code
        with screen:
            ending = await run_or_follow(
                handle, rollout, screen, stop, None, save=lambda engine: self._declare(engine, rollout)
            )
        if self._unchanged and ending.code is Exit.OK:
            screen.echo("Up to date")
        await print_next_steps(self._common, handle, screen, ending)
        return ending.code or Exit.OK

    async def _declare(self, engine: Engine, rollout: Rollout) -> Goal:
        """Save the rollout's spec, and return the state that `bluegreen run` must then wait for.

        If the spec has changed, but still describes a revision whose release has failed, retry that release.
        """
        before = await engine.backend.records.load()
        self._screen.attempt = before.record.attempt if before.record else 0
        revision = await engine.apply(rollout, by=user())
        after = await engine.backend.records.load()
        same = before.rollout == after.rollout
        if not same and before.rollout is not None and _has_failed(after.record, revision):
            await engine.retry(revision, by=user())
            self._screen.echo(f"Retrying the failed revision {revision}, because the manifest has changed")
        healthy = after.record is not None and isinstance(after.record.phase, Healthy)
        self._unchanged = same and healthy and after.record is not None and after.record.current == revision
        return Goal(Until.HEALTHY if self._unchanged and self._several else self._until, revision)


def _has_failed(record: Record | None, revision: RevisionId) -> bool:
    if record is None or record.current != revision or record.request:
        return False
    return isinstance(record.phase, Degraded) and record.phase.reason is not Reason.FROZEN
