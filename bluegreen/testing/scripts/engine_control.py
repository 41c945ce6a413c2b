"""Script commands for engines: faults for free-running engines, and single steps for stepped engines."""

from __future__ import annotations

from bluegreen.testing.scripts.call_scheduler import CallScheduler, PendingCall, call_named, settle
from bluegreen.testing.scripts.runtime import ScriptRuntime

# Free-running engines.


async def kill(run: ScriptRuntime, who: str) -> None:
    """Kill the engine immediately."""
    run.process(who)
    await run.kill(who)


def crash_at(run: ScriptRuntime, when: str, call: str, about: str = "") -> None:
    """Kill engine A before or after its next matching call. The call `act` matches its next action."""
    process = run.process("A")
    if when not in ("before", "after"):
        raise ValueError(f"expected `crash before` or `crash after`, got `crash {when}`")
    if call == "act":
        process.kills_after_events.append(("Acting" if when == "before" else "Acted", 1))
    else:
        kills = process.proxy.kills_before if when == "before" else process.proxy.kills_after
        kills.append((call_named(f"{call} {about}".strip()), 1))


async def jump_clock(run: ScriptRuntime, duration: float) -> None:
    """Restart engine A with its clock moved forward by `duration` seconds."""
    await run.start("A", clock_s=run.process("A").clock_s + duration)


def lose_reply(run: ScriptRuntime, call: str, about: str) -> None:
    """Let engine A's next matching call take effect, but lose its reply."""
    run.process("A").proxy.lost_replies.append((call_named(f"{call} {about}"), 1))


def read_from_cache(run: ScriptRuntime, count: int = 3) -> None:
    """Make engine A's next `count` observations return the previous observation's state, as a cache would."""
    run.process("A").reader.stale_looks = count


def stall(run: ScriptRuntime, who: str, call: str, about: str = "", duration: float | None = None) -> None:
    """Stall the engine before its next matching call, for `duration` seconds or until a `goes on` command."""
    run.process(who)
    scheduler = run.schedulers[who]
    scheduler.stall_before = call_named(f"{call} {about}".strip())
    if duration is not None:
        run.after(duration, scheduler.release)


def partition(run: ScriptRuntime, who: str, part: str) -> None:
    """Make a component unreachable for this engine only."""
    run.process(who)
    run.partition(run.part(part), who)


async def stop(run: ScriptRuntime, who: str) -> None:
    """Stop the engine gracefully."""
    process = run.process(who)
    process.engine.stop()
    await process.wait()
    run.processes.pop(who)


# Stepped engines.


def _scheduler(run: ScriptRuntime, who: str) -> CallScheduler:
    if who not in run.transcript.stepped:
        raise ValueError(f"{who} is not a stepped engine; start it with `engine {who}` first")
    return run.schedulers[who]


async def observe(run: ScriptRuntime, who: str, rest: str = "") -> None:
    """Let the engine read the components named in `rest`, or all that remain in this turn.

    The engine first loads the record, unless it has already done so in this turn.
    """
    await _begin_turn(run, who)
    requested = [f"look at {part}" for part in rest.replace(",", " and ").split(" and ") if part.strip()]
    requested = [" ".join(read.split()) for read in requested]
    waiting = {call.description: call for call in _pending_reads(run, who)}
    if missing := [read for read in requested if read not in waiting]:
        raise ValueError(f"{who} cannot {missing[0]} now; it can: {', '.join(waiting) or 'nothing'}")
    for description, call in waiting.items():
        if description in requested or not requested:
            await _scheduler(run, who).permit(call)


async def save(run: ScriptRuntime, who: str) -> None:
    """Let the engine finish its reads, decide and save. With nothing to save, it proceeds to its actions."""
    scheduler = _scheduler(run, who)
    if who not in run.transcript.decided:
        await observe(run, who)
    run.transcript.decided.discard(who)
    waiting = [call for call in scheduler.pending if call.name == "records save" and call.awaited]
    if not waiting:
        run.transcript.write(f"{who} has nothing to save")
    for call in waiting:
        await scheduler.permit(call)


async def act(run: ScriptRuntime, who: str, rest: str = "") -> None:
    """Let the engine run the action named in `rest`, or all of them. Abandoned writes take effect late.

    A write is abandoned if the engine stopped waiting for it or was killed.
    """
    scheduler = _scheduler(run, who)
    waiting = [call for call in scheduler.pending if call.is_action]
    chosen = [call for call in waiting if call.description == rest] if rest else waiting
    if rest and not chosen:
        raise ValueError(
            f"{who} cannot {rest} now; it can: {', '.join(call.description for call in waiting) or 'nothing'}"
        )
    for call in chosen[:1] if rest else chosen:
        await scheduler.permit(call)


def _pending_reads(run: ScriptRuntime, who: str) -> list[PendingCall]:
    return [call for call in _scheduler(run, who).pending if call.name.endswith(" observe") and call.awaited]


async def _begin_turn(run: ScriptRuntime, who: str) -> None:
    """Advance the engine until it has loaded the record and is waiting to read the routers and workloads."""
    await settle()
    scheduler = _scheduler(run, who)
    if _pending_reads(run, who):
        return
    if any(call.name == "records save" and call.awaited for call in scheduler.pending):
        raise ValueError(f"{who} has already observed and must save first")
    await scheduler.time_out()
    await run.wake(who)
    for call in [call for call in scheduler.pending if call.name == "records load" and call.awaited]:
        await scheduler.permit(call)
    if not _pending_reads(run, who):
        raise ValueError(f"{who} cannot observe now: it is dead, or the record cannot be loaded")
