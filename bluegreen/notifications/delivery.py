"""The background queue that delivers notifications, so that a release never waits for a receiver.

    queue = DeliveryQueue()
    queue.submit(Message("slack:releases", "on-rollout-paused of shop/web", partial(slack.send, rendered, "releases")))
    ...
    await queue.close(2.0)

Each receiver has its own task, which exists only while the receiver has messages. Its messages are sent one at a time,
in the order of submission, so a slow or failing receiver delays only its own messages.

The queue is in memory. Messages that are waiting when the process ends are lost.
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextvars import ContextVar
from typing import Final

from attrs import define, field, frozen

from bluegreen.errors import BackendError, BluegreenError
from bluegreen.ports.masking import redacted

logger = logging.getLogger("bluegreen.notifications")

MESSAGES_MAX: Final = 1000
"""Maximum number of messages in a queue, for all receivers together."""
TRY_TIMEOUT_S: Final = 30.0
"""Timeout of one try, in seconds."""
RETRY_DELAYS_S: Final = (1.0, 10.0, 60.0)
"""The delay before each retry, in seconds. A longer `Retry-After` replaces it."""
RETRY_PERIOD_S: Final = 600.0
"""No retry starts later than this many seconds after a message was submitted."""
LOG_INTERVAL_S: Final = 600.0
"""Minimum time between two warnings about one receiver, in seconds."""
SECRETS_MAX: Final = 16 * 1024
"""Maximum total length of the secrets to mask, in characters. Masking more would block the event loop for too long."""
_ERROR_MAX: Final = 500


@frozen
class DeliveryResult:
    """The final result of a message. `error` is masked, and is empty if the message was delivered.

    `duration_s` is the duration of the last try in seconds, or 0 if there was none.
    """

    error: str
    duration_s: float = 0.0


@frozen(eq=False)
class Message:
    """One notification for one receiver. `receiver` and `subject` are logged, so they must not contain secrets."""

    receiver: str
    """Identifies the receiver, such as `slack:releases`. Messages with the same receiver are sent in order."""
    subject: str
    """Describes the message in the log, such as `on-rollout-paused of shop/web`."""
    send: Callable[[], Awaitable[None]] = field(repr=False)
    """Makes one try. It is called again only if it raises a `BackendError` that is not permanent.

    A try that times out is not repeated, because the receiver may have the message already. The text of an exception
    is reported only for a `BluegreenError`. Other exceptions often quote a URL, so only their type is reported.
    """
    secrets: Mapping[str, str] = field(factory=dict, repr=False)
    """The values to mask in errors. The keys are arbitrary. `send` may add secrets that it reads itself."""
    on_result: Callable[[DeliveryResult], None] | None = field(default=None, repr=False)
    """Called exactly once, when the message has been delivered, has failed or has been dropped. It must not block."""


@define
class _Try:
    """The host or command of one delivery attempt, for timeout warnings.

    The sending function sets it with `name_receiver`, because the URL may be in a secret that is read when sending.
    """

    receiver: str = "the receiver"
    is_command: bool = False

    def timed_out(self, timeout_s: float) -> str:
        return f"{self.receiver} did not {'finish' if self.is_command else 'respond'} within {timeout_s:g} s"

    def abandoned(self) -> str:
        return (
            f"{self.receiver} had not {'finished' if self.is_command else 'responded'} when bluegreen stopped sending"
        )


_CURRENT_TRY: Final[ContextVar[_Try | None]] = ContextVar("bluegreen_notification_try", default=None)


def name_receiver(name: str, *, is_command: bool = False) -> None:
    """Name the server or command that the current try waits for, for the warning if the try does not end in time."""
    if current := _CURRENT_TRY.get():
        current.receiver = name
        current.is_command = is_command


class DeliveryQueue:
    """A bounded queue of messages. It needs no start-up, and has no task while it is empty."""

    def __init__(
        self,
        *,
        messages_max: int = MESSAGES_MAX,
        timeout_s: float = TRY_TIMEOUT_S,
        retry_delays_s: Sequence[float] = RETRY_DELAYS_S,
    ) -> None:
        self._messages_max = messages_max
        self._timeout_s = timeout_s
        self._retry_delays_s = tuple(retry_delays_s)
        self._pending: dict[str, deque[tuple[Message, float]]] = {}
        """Each receiver's messages, with the time of submission. The first one is being sent."""
        self._workers: set[asyncio.Task[None]] = set()
        self._warned_at: dict[str, float] = {}
        self._last_error: dict[str, str] = {}
        """Why the previous try of the message that is being sent failed, by receiver."""
        self._tries: dict[str, _Try] = {}
        """The latest try of the message that is being sent, by receiver."""

    def submit(self, message: Message) -> None:
        """Add a message and return immediately. Call this in the event loop's thread. It never raises.

        If the queue is full, the receiver with the most messages loses its newest one.
        """
        if sum(map(len, self._pending.values())) >= self._messages_max:
            longest = max(self._pending.values(), key=len)
            own = len(self._pending.get(message.receiver, ()))
            dropped = longest.pop()[0] if len(longest) > own + 1 else message
            self._finish(dropped, DeliveryResult(f"{self._messages_max} notifications are already waiting"))
            if dropped is message:
                return
        if message.receiver not in self._pending:
            self._pending[message.receiver] = deque()
            worker = asyncio.create_task(self._work(message.receiver), name=f"notify {message.receiver}")
            self._workers.add(worker)
            worker.add_done_callback(self._workers.discard)
        self._pending[message.receiver].append((message, asyncio.get_running_loop().time()))

    async def close(self, wait_s: float) -> None:
        """Wait up to `wait_s` seconds for the pending messages, then drop the rest. The queue can be used again."""
        try:
            async with asyncio.timeout(wait_s):
                while self._workers:
                    await asyncio.wait(self._workers)
        except TimeoutError:
            pass
        finally:
            self._drop_all()
        if self._workers:
            await asyncio.wait(self._workers, timeout=1.0)  # lets the cancelled tries close their connections

    def _drop_all(self) -> None:
        for worker in self._workers:
            worker.cancel()
        pending = self._pending
        self._pending = {}
        for receiver, messages in pending.items():
            abandoned = self._tries.pop(receiver, _Try()).abandoned()
            error = self._last_error.pop(receiver, "") or _masked(abandoned, messages[0][0])
            for message, _ in messages:
                self._finish(message, DeliveryResult(error))

    async def _work(self, receiver: str) -> None:
        messages = self._pending[receiver]
        while messages:
            result = await self._deliver(*messages[0])
            if self._pending.get(receiver) is not messages:
                return  # the queue was closed, and `send` suppressed the cancellation
            self._last_error.pop(receiver, None)
            del self._tries[receiver]
            self._finish(messages.popleft()[0], result)
        del self._pending[receiver]

    async def _deliver(self, message: Message, submitted_at: float) -> DeliveryResult:
        clock = asyncio.get_running_loop()
        delays_s = iter(self._retry_delays_s)
        while True:
            started_at = clock.time()
            current = self._tries[message.receiver] = _Try()
            _CURRENT_TRY.set(current)
            try:
                async with asyncio.timeout(self._timeout_s):
                    await message.send()
                return DeliveryResult("", clock.time() - started_at)
            except Exception as error:
                result = DeliveryResult(self._describe(error, message, current), clock.time() - started_at)
                delay_s = next(delays_s, None)
                if delay_s is None or not isinstance(error, BackendError) or error.permanent:
                    return result
                delay_s = max(delay_s, error.retry_after_s or 0.0)
            if clock.time() + delay_s > submitted_at + RETRY_PERIOD_S:
                return result
            self._last_error[message.receiver] = result.error
            await asyncio.sleep(delay_s)

    def _describe(self, error: Exception, message: Message, current: _Try) -> str:
        """Return the error as one masked line."""
        if isinstance(error, BluegreenError) and str(error):
            return _masked(str(error), message)
        if isinstance(error, TimeoutError):
            return _masked(current.timed_out(self._timeout_s), message)
        return f"the sender raised {type(error).__name__}"

    def _finish(self, message: Message, result: DeliveryResult) -> None:
        if not result.error:
            logger.debug("sent notification %s to %s", message.subject, message.receiver)
        elif self._may_warn(message.receiver):
            logger.warning("cannot send notification %s to %s: %s", message.subject, message.receiver, result.error)
        else:
            logger.debug("cannot send notification %s to %s: %s", message.subject, message.receiver, result.error)
        if message.on_result is not None:
            try:
                message.on_result(result)
            except Exception:
                logger.exception("cannot record the result of notification %s", message.subject)

    def _may_warn(self, receiver: str) -> bool:
        now = asyncio.get_running_loop().time()
        self._warned_at = {name: at for name, at in self._warned_at.items() if now - at < LOG_INTERVAL_S}
        if receiver in self._warned_at:
            return False
        self._warned_at[receiver] = now
        return True


def _masked(error: str, message: Message) -> str:
    """Return the error as one line, without the message's secrets."""
    if sum(map(len, message.secrets.values())) > SECRETS_MAX:
        return "the error is not shown, because the receiver's secrets are too long to mask"
    text = str(redacted(error, message.secrets))
    return "".join(char if char.isprintable() else " " for char in text[:_ERROR_MAX])
