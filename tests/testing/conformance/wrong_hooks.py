"""Hooks that break one promise each."""

import asyncio
from collections.abc import Mapping
from datetime import timedelta
from functools import partial
from typing import Any, ClassVar, cast
from weakref import WeakSet

from attrs import evolve

from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import JSON
from bluegreen.errors import BackendError, PermanentBackendError
from tests.testing.conformance.steps import START, Machine, Step, Steps
from tests.testing.conformance.wrong import Lock, Wrong, detached, stubborn


class Mute(Steps):
    """Says nothing of a success."""

    def outcome(self, key: Key, step: Step) -> Outcome:
        found = super().outcome(key, step)
        return found if found.error else evolve(found, value=None)


class Unkeepable(Steps):
    """Has a value that is no JSON."""

    def outcome(self, key: Key, step: Step) -> Outcome:
        found = super().outcome(key, step)
        return found if found.error else evolve(found, value=cast(JSON, {1, 2}))


class Meddling(Steps):
    """Changes the hook."""

    async def start(self, key: Key, hook: Mapping[str, JSON]) -> None:
        await super().start(key, hook)
        if key not in self.machine.steps:
            return
        self.machine.steps[key].hook = dict(hook)
        cast(dict[str, Any], hook).pop("kind", None)


class Cheerful(Steps):
    """Takes every end for a good one."""

    def outcome(self, key: Key, step: Step) -> Outcome:
        found = super().outcome(key, step)
        return found if step.cancelled else evolve(found, error="", value={"exitCode": 1})


class Terse(Steps):
    """Says a number where words are needed."""

    def outcome(self, key: Key, step: Step) -> Outcome:
        found = super().outcome(key, step)
        return evolve(found, error="1") if found.error and not step.cancelled else found


class Hopeful(Steps):
    """Has what failed tried again."""

    def outcome(self, key: Key, step: Step) -> Outcome:
        return evolve(found := super().outcome(key, step), retry=bool(found.error) and not step.cancelled)


class Final(Steps):
    """Gives up at once."""

    async def start(self, key: Key, hook: Mapping[str, JSON]) -> None:
        try:
            await super().start(key, hook)
        except BackendError as error:
            raise PermanentBackendError(str(error), remedy="try another machine") from None


class Trying(Steps):
    """Takes nonsense for something that may pass."""

    async def start(self, key: Key, hook: Mapping[str, JSON]) -> None:
        try:
            await super().start(key, hook)
        except PermanentBackendError as error:
            raise BackendError(str(error)) from None


class Restless(Steps):
    """Tells another end each time."""

    def outcome(self, key: Key, step: Step) -> Outcome:
        found = super().outcome(key, step)
        return evolve(found, finished_at=found.finished_at + timedelta(seconds=self.machine.now()))


class Hasty(Steps):
    """Has an outcome before there is one."""

    async def poll(self, key: Key) -> Outcome | None:
        found = await super().poll(key)
        step = self.machine.steps[key]
        return found or self.outcome(key, evolve(step, ends_at=step.began_at)) if step.ends_at is None else found


class Patient(Steps):
    """Waits for what was never started."""

    async def poll(self, key: Key) -> Outcome | None:
        return await super().poll(key) if key in self.machine.steps else None


class Raw(Steps):
    """Falls over what was never started."""

    async def poll(self, key: Key) -> Outcome | None:
        await self.wait()
        if key not in self.machine.steps:
            raise KeyError(key)
        return await super().poll(key)


class Rerunning(Steps):
    """Runs it again when it is over."""

    async def start(self, key: Key, hook: Mapping[str, JSON]) -> None:
        step = self.machine.steps.get(key)
        if step is not None and step.ends_at is not None and step.ends_at < self.machine.now():
            self.machine.happened[str(step.hook["mark"])] += 1
        await super().start(key, hook)


class Coarse(Steps):
    """Takes the gate's name for the key."""

    def _coarse(self, key: Key) -> Key:
        return evolve(key, metric="")

    async def start(self, key: Key, hook: Mapping[str, JSON]) -> None:
        await super().start(self._coarse(key), hook)

    async def poll(self, key: Key) -> Outcome | None:
        found = await super().poll(self._coarse(key))
        return evolve(found, key=key) if found else None


class Private(Steps):
    """Knows what it has started itself, and nothing else."""

    def __init__(self, machine: Machine) -> None:
        super().__init__(machine)
        self._own: set[Key] = set()

    def known(self, key: Key) -> bool:
        return key in self._own

    def begin(self, key: Key, hook: Mapping[str, JSON]) -> None:
        self._own.add(key)
        super().begin(key, hook)


class Forgetful(Steps):
    """Remembers nothing after a crash."""

    @classmethod
    def crash(cls, machine: Machine) -> None:
        """The process is no more."""
        machine.steps.clear()


class Spared(Steps):
    """Lets what is cancelled run on, and says that it has stopped."""

    async def cancel(self, key: Key) -> None:
        step = self.machine.steps.get(key)
        await super().cancel(key)
        if step is not None and step.cancelled:
            self.machine.steps[evolve(key, metric="left over")] = evolve(step, ends_at=None)


class Again(Steps):
    """Has what was cancelled tried again."""

    def outcome(self, key: Key, step: Step) -> Outcome:
        return evolve(super().outcome(key, step), retry=step.cancelled)


class Fine(Steps):
    """Takes what was cancelled for done."""

    def outcome(self, key: Key, step: Step) -> Outcome:
        return super().outcome(key, evolve(step, cancelled=False))


class Late(Steps):
    """Takes back what has ended."""

    async def cancel(self, key: Key) -> None:
        await super().cancel(key)
        if key in self.machine.steps:
            self.machine.steps[key].cancelled = True


class Fussy(Steps):
    """Complains that what it is to cancel never began."""

    async def cancel(self, key: Key) -> None:
        if key not in self.machine.steps:
            raise BackendError("no step was started under this key")
        await super().cancel(key)


class Locking(Steps):
    """Keeps its lock when it is cancelled."""

    def __init__(self, machine: Machine) -> None:
        super().__init__(machine)
        self._lock = Lock()

    async def start(self, key: Key, hook: Mapping[str, JSON]) -> None:
        await self._lock.held(partial(super().start, key, hook))


class Detached(Steps):
    """Goes on in a task when it is cancelled."""

    async def poll(self, key: Key) -> Outcome | None:
        return await detached(partial(super().poll, key))


class Stubborn(Steps):
    """Does not let itself be cancelled."""

    async def cancel(self, key: Key) -> None:
        await stubborn(super().cancel(key))


class Halfway(Steps):
    """Begins a second time what it was interrupted in beginning."""

    async def start(self, key: Key, hook: Mapping[str, JSON]) -> None:
        if key not in self.machine.steps and hook.get("ends") == "well":
            self.machine.happened[str(hook["mark"])] += 1
            try:
                await asyncio.sleep(0.001)
            except asyncio.CancelledError:
                raise
            self.machine.happened[str(hook["mark"])] -= 1
        await super().start(key, hook)


class Doubtful(Steps):
    """Has what may pass end for good, in its outcome."""

    async def start(self, key: Key, hook: Mapping[str, JSON]) -> None:
        await super().start(key, {**hook, "ends": "badly"} if hook.get("ends") == "later" else hook)


class Guessing(Steps):
    """Takes what was never started for done."""

    async def poll(self, key: Key) -> Outcome | None:
        if key in self.machine.steps:
            return await super().poll(key)
        return Outcome(key, START, START, value={"exitCode": 0})


class Mortal(Steps):
    """Takes its steps along when it dies, and takes that for their end."""

    @classmethod
    def crash(cls, machine: Machine) -> None:
        """The process is no more."""
        for step in machine.steps.values():
            step.ends_at, step.cancelled = step.ends_at or machine.now(), step.cancelled or step.ends_at is None


class Amnesiac(Steps):
    """Remembers after a crash that a step has ended, and not with what."""

    _crashed: ClassVar[WeakSet[Machine]] = WeakSet()

    @classmethod
    def crash(cls, machine: Machine) -> None:
        """The process is no more."""
        cls._crashed.add(machine)

    def outcome(self, key: Key, step: Step) -> Outcome:
        found = super().outcome(key, step)
        return evolve(found, value={}) if found.value is not None and self.machine in self._crashed else found


class Fickle(Steps):
    """Blames whoever cancels last."""

    async def cancel(self, key: Key) -> None:
        step = self.machine.steps.get(key)
        if step is not None and step.cancelled:
            step.hook = {**step.hook, "blamed": True}
        await super().cancel(key)

    def outcome(self, key: Key, step: Step) -> Outcome:
        found = super().outcome(key, step)
        return evolve(found, error="cancelled twice") if step.hook.get("blamed") else found


VALUE = "a step that ends well has a value and no error"
FAILS = "a step that fails says why, and is not tried again"
LATER = "a step that did not happen and may later says so"
NONSENSE = "a hook that makes no sense is refused for good"
STAYS = "a step that runs has no outcome, and then always the same"
UNKNOWN = "a key that was never started does not run"
AGAIN = "started again under its key, it does not happen again"
KEYS = "each key is a step of its own"
TWO = "two that start it at once start one step"
CRASH = "after a crash a step is found again by its key"
CANCEL = "cancelled, a step stops with an error, for good"
HARMLESS = "cancelling what has ended, or never began, changes nothing"
INTERRUPTED = "interrupted at any await it stays usable, and a repeat repairs"

WRONG = (
    Wrong(Mute, VALUE, "a successful hook must return a value"),
    Wrong(Unkeepable, VALUE, "cannot be stored as JSON"),
    Wrong(Meddling, VALUE, "start() must not modify its hook argument"),
    Wrong(Cheerful, FAILS, "the hook failed, but its result has no error"),
    Wrong(Terse, FAILS, "'1' is too short"),
    Wrong(Hopeful, FAILS, "ran and failed, so it must not be retried, but its result has retry=True"),
    Wrong(Final, LATER, "got the permanent"),
    Wrong(Doubtful, LATER, "is transient, but the hook's result has retry=False"),
    Wrong(Guessing, UNKNOWN, "polling a hook that was never started: expected an error"),
    Wrong(Mortal, CRASH, "expected a running hook to survive a crash"),
    Wrong(Amnesiac, CRASH, "after a crash, a finished hook's result changed"),
    Wrong(Fickle, CANCEL, "cancelling a hook a second time changed"),
    Wrong(Trying, NONSENSE, "expected PermanentBackendError, got BackendError"),
    Wrong(Restless, STAYS, "the result of a finished hook changed"),
    Wrong(Hasty, STAYS, "poll() must return None while the hook is running", {CRASH}),
    Wrong(Patient, UNKNOWN, "never started, but returned None (running)"),
    Wrong(Raw, UNKNOWN, "KeyError"),
    Wrong(Rerunning, AGAIN, "expected the hook to run once, but it ran", {CRASH}),
    Wrong(Coarse, KEYS, "expected the hook to run once, but it ran 0 times"),
    Wrong(Private, TWO, "the same key concurrently: expected the hook to run once, but it ran 2 times", {CRASH}),
    Wrong(Forgetful, CRASH, "after a finished hook was started again following a crash"),
    Wrong(Spared, CANCEL, "expected the cancelled hook to stop running", {INTERRUPTED, CRASH}),
    Wrong(Again, CANCEL, "a cancelled hook must not be retried", {INTERRUPTED, CRASH}),
    Wrong(Fine, CANCEL, "a cancelled hook must end with an error", {INTERRUPTED, CRASH}),
    Wrong(Late, HARMLESS, "cancelling a finished hook changed"),
    Wrong(Fussy, HARMLESS, "cancellation of hook never (run 0): expected success"),
    Wrong(Locking, INTERRUPTED, "timed out: start"),
    Wrong(Detached, INTERRUPTED, "tasks are still running"),
    Wrong(Stubborn, INTERRUPTED, "ignored the cancellation"),
    Wrong(Halfway, INTERRUPTED, "expected the hook to run once, but it ran 2 times"),
)
