"""Trace script commands that inject faults into an engine, or advance it by one read, save or action at a time."""

from __future__ import annotations

from bluegreen.testing.scripts.call_scheduler import CallScheduler, PendingCall, call_named, settle
from bluegreen.testing.scripts.runtime import ScriptRuntime

# Free-running engines.


async def kill(run: ScriptRuntime, who: str) -> None:
    """Kill the engine immediately."""
    run.process(who)
    await run.kill(who)


def crash_at(run: ScriptRuntime, when: str, call: str, about: str = "") -> None:
    """Make the default engine, A, crash `before` or `after` (`when`) its next backend call of one kind.

    `call` is the verb and `about` its object, as in `crash before point edge`. The verb `act` matches any action.
    """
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
    """Make a backend call of the default engine, A, take effect but appear to fail because the reply is lost.

    This affects the next call with the verb `call` and the object `about`, as in `point edge`.
    """
    run.process("A").proxy.lost_replies.append((call_named(f"{call} {about}"), 1))


def read_from_cache(run: ScriptRuntime, count: int = 3) -> None:
    """Give the default engine, A, stale data in its next `count` snapshots, as a lagging cache would."""
    run.process("A").reader.stale_looks = count


def stall(run: ScriptRuntime, who: str, call: str, about: str = "", duration: float | None = None) -> None:
    """Pause the engine `who` just before its next backend call of one kind, such as `point edge`.

    `call` is the verb and `about` its object. The engine resumes after `duration` seconds, or when the script says `A
    goes on` (for engine A).
    """
    run.process(who)
    scheduler = run.schedulers[who]
    scheduler.stall_before = call_named(f"{call} {about}".strip())
    if duration is not None:
        run.after(duration, scheduler.release)


def partition(run: ScriptRuntime, who: str, part: str) -> None:
    """Make the component `part` (a router, `workloads` or `records`) unreachable for the engine `who` only."""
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
        raise ValueError(f"the script cannot run engine {who} step by step; start it with `engine {who}` first")
    return run.schedulers[who]


async def observe(run: ScriptRuntime, who: str, rest: str = "") -> None:
    """Let the script-controlled engine `who` read the components listed in `rest`, such as `edge and workloads`.

    If `rest` is empty, the engine reads everything that its snapshot still lacks. It first loads the record, unless it
    has already done so for this snapshot.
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
    """Let the script-controlled engine `who` complete its snapshot, make a decision and save the record.

    If the record is unchanged, the engine skips the save and waits to run its actions.
    """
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
    """Let the script-controlled engine `who` run the waiting action `rest`, such as `point edge at v2`.

    If `rest` is empty, all waiting actions run. A write takes effect even if the engine has since timed out on it or
    been killed, which simulates a delayed request.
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
        raise ValueError(
            f"engine {who} cannot take a new snapshot until it saves its decision; add `{who} saves` first"
        )
    await scheduler.time_out()
    await run.wake(who)
    for call in [call for call in scheduler.pending if call.name == "records load" and call.awaited]:
        await scheduler.permit(call)
    if not _pending_reads(run, who):
        raise ValueError(f"engine {who} cannot take a snapshot: it is not running, or the record cannot be loaded")
