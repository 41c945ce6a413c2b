"""Test script commands that inject faults into an engine, or advance it by one read, save or action at a time."""

from __future__ import annotations

from bluegreen.testing.scripts.call_scheduler import CallScheduler, PendingCall, call_named, settle
from bluegreen.testing.scripts.runtime import ScriptRuntime

# Free-running engines.


async def kill(run: ScriptRuntime, who: str) -> None:
    """Kill the simulated engine named `who` immediately, as in a crash."""
    run.process(who)
    await run.kill(who)


def crash_at(run: ScriptRuntime, when: str, call: str, about: str = "") -> None:
    """Make the default engine, A, crash at its next backend call of one kind. `when` is `before` or `after`.

    `call` is the operation, or `act` for any action, and `about` is what it acts on. For example, the script line
    `crash before point edge` crashes just before a routing change (`point`) on the router named `edge`.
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
    """Restart a test script's default engine, named A, with its clock moved forward by `duration` seconds."""
    await run.start("A", clock_s=run.process("A").clock_s + duration)


def lose_reply(run: ScriptRuntime, call: str, about: str) -> None:
    """Make a backend call of the default engine, A, take effect but appear to fail because the reply is lost.

    This affects the next call of the operation `call` on the object `about`. For example, `point` and `edge` select the
    next routing change on the router named `edge`.
    """
    run.process("A").proxy.lost_replies.append((call_named(f"{call} {about}"), 1))


def read_from_cache(run: ScriptRuntime, count: int = 3) -> None:
    """Give a test script's default engine stale data in its next `count` snapshots, as a lagging cache would."""
    run.process("A").reader.stale_looks = count


def stall(run: ScriptRuntime, who: str, call: str, about: str = "", duration: float | None = None) -> None:
    """Pause the engine `who` just before its next backend call of the operation `call` on the object `about`.

    For example, `point` and `edge` select the next routing change on the router named `edge`. The engine resumes after
    `duration` seconds, or at a script line such as `A goes on`, where A is the engine's name.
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
    """Stop the simulated engine named `who` gracefully, and wait until it has exited."""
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
    """Let the engine `who`, which a test script runs step by step, read routers or workloads for its next snapshot.

    `rest` lists what to read: `edge and workloads` reads the router named `edge` and the workloads. If it is empty, the
    engine reads everything that it has not read yet. The record is loaded first, once per snapshot.
    """
    await _begin_turn(run, who)
    requested = [f"look at {part}" for part in rest.replace(",", " and ").split(" and ") if part.strip()]
    requested = [" ".join(read.split()) for read in requested]
    waiting = {call.description: call for call in _pending_reads(run, who)}
    if missing := [read for read in requested if read not in waiting]:
        raise ValueError(
            f"`{missing[0]}` is not a pending read of engine {who}; pending reads: {', '.join(waiting) or '(none)'}"
        )
    for description, call in waiting.items():
        if description in requested or not requested:
            await _scheduler(run, who).permit(call)


async def save(run: ScriptRuntime, who: str) -> None:
    """Let the engine `who`, which a test script runs step by step, take its snapshot, decide and save the record.

    If the decision leaves the record unchanged, nothing is saved. The decided actions wait for a later script command.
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
    """Let the engine `who`, which a test script runs step by step, carry out an action that it has decided on.

    `rest` names the action, such as `scale v1 down`. If it is empty, all waiting actions run. A write takes effect even
    if the engine has since timed out on it or been killed, which simulates a delayed request.
    """
    scheduler = _scheduler(run, who)
    waiting = [call for call in scheduler.pending if call.is_action]
    chosen = [call for call in waiting if call.description == rest] if rest else waiting
    if rest and not chosen:
        raise ValueError(
            f"`{rest}` is not a pending action of engine {who}; pending actions: "
            f"{', '.join(call.description for call in waiting) or '(none)'}"
        )
    for call in chosen[:1] if rest else chosen:
        await scheduler.permit(call)


def _pending_reads(run: ScriptRuntime, who: str) -> list[PendingCall]:
    return [call for call in _scheduler(run, who).pending if call.name.endswith(" observe") and call.awaited]


async def _begin_turn(run: ScriptRuntime, who: str) -> None:
    """Advance the engine `who`, which a test script runs step by step, to the start of its next snapshot.

    At that point it has loaded the record, and is waiting to read the routers and workloads.
    """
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
