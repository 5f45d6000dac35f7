"""One call of `lock` or one term of `lead`, from the wait to the release.

The states are those of the Node.js client. `run` is on the client's thread. The program's threads
also call `check`, because after a pause they may run before the client's timers do.
"""

import asyncio
import os
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from enum import IntEnum
from math import inf
from threading import RLock
from time import monotonic

from ._arguments import Claim
from ._connection import Connection
from ._contender import Contender
from ._errors import ClientClosedError, LockLostError, Reason
from ._lease import Lease

State = IntEnum("State", "HELD FINISHING SIGNALLED EXPIRING LOST RELEASED")


forks: list[None] = []
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=lambda: forks.append(None))


def process() -> tuple[int, int]:
    """A process can get the pid of a dead ancestor, and a fork in C may skip Python's hooks."""
    return os.getpid(), len(forks)


class Latch(Future[None]):
    """Threads and event loops can wait for it, and none can cancel it."""

    def __init__(self) -> None:
        super().__init__()
        self.set_running_or_notify_cancel()


class Tenure:
    def __init__(self, claim: Claim, grace: float, is_term: bool) -> None:
        self.claim, self.token = claim, 0
        self.decided, self.stopping, self.signal, self.left = Latch(), Latch(), Latch(), Latch()
        # Why the signal has fired, and why the hold has ended.
        self.alarm: Reason | None = None
        self._ending: Reason | None = None
        self._request: Reason = "closed"
        self._failure: BaseException | None = None
        self._grace, self._grace_ends, self._is_term = grace, inf, is_term
        self._state, self._mutex, self._process = State.HELD, RLock(), process()
        self._lease: Lease | None = None
        self._wake: Callable[[], object] = lambda: None

    @property
    def is_inherited(self) -> bool:
        """A child touches no mutex or latch: another thread may have had it during the fork."""
        return process() != self._process

    @property
    def expires_in(self) -> float:
        if self.is_inherited or self._lease is None or self._state == State.RELEASED:
            return 0
        return max(0, self._lease.expires_at - monotonic())

    def error(self, reason: Reason) -> LockLostError:
        return LockLostError(self.claim.name, self.token, reason)

    def check(self) -> Reason | None:
        """Applies what has happened, and returns why the hold has ended."""
        if self.is_inherited:
            return "forked"
        if lease := self._lease:
            now = monotonic()
            if self._contender.is_removed or lease.is_gone:
                self._move(State.LOST, "removed")
            if now >= self._grace_ends:
                self._move(State.EXPIRING if self._is_term else State.LOST, self._request)
            if now >= lease.safe_until:
                is_expiring = self._state == State.EXPIRING
                self._move(State.LOST, self._request if is_expiring else "unconfirmed")
            if now >= lease.expires_at:
                self._move(State.RELEASED, "unconfirmed")
            if self._contender.is_rewritten:
                self.ask_to_stop("step-down")
        return self._ending

    def ask_to_stop(self, reason: Reason) -> None:
        self._move(State.SIGNALLED if self._is_term else State.FINISHING, reason)

    def release(self) -> None:
        self.check()
        self._move(State.RELEASED, "released")

    def assert_granted(self) -> None:
        if self._failure:
            raise self._failure
        if reason := self.check() or self.alarm:
            raise self.error(reason)

    def assert_lasted(self) -> None:
        if (reason := self.check()) and reason != "released":
            raise self.error(reason)
        if self._contender.is_removed:
            raise self.error("removed")

    def was_stopped(self) -> bool:
        """Whether a term ended for another reason than its work. Then `lead` campaigns again."""
        if self.is_inherited or self._lease is None:
            return False
        return self.alarm != "released" or self._contender.is_removed

    async def run(self, connection: Connection) -> asyncio.Task[None] | None:
        """Returns the clean-up that goes on after the release."""
        loop, changed = asyncio.get_running_loop(), asyncio.Event()
        self._wake = lambda: loop.call_soon_threadsafe(changed.set)
        self._contender = Contender(connection, self.claim, changed.set)
        try:
            waiting = connection.spawn(self._acquire(connection, changed.set))
            waiting.add_done_callback(lambda _: changed.set())
            while not waiting.done() and self._state == State.HELD:
                await changed.wait()
                changed.clear()
            waiting.cancel()
            await asyncio.wait([waiting])
            self._failure = ClientClosedError() if waiting.cancelled() else waiting.exception()
            if self._failure is None:
                self.token, self._lease = self._contender.token, self._contender.lease
            self.decided.set_result(None)
            if self._lease:
                await self._hold(self._lease, connection.spawn(self._contender.follow()), changed)
            return await self._contender.leave()
        finally:
            self._move(State.RELEASED, "closed")
            self.left.set_result(None)

    async def _acquire(self, connection: Connection, wake: Callable[[], None]) -> None:
        give_up_at = monotonic() + self.claim.wait
        while not await self._contender.acquire(give_up_at):
            await self._contender.leave()
            self._contender = Contender(connection, self.claim, wake)

    async def _hold(self, lease: Lease, watch: asyncio.Task[None], changed: asyncio.Event) -> None:
        while self._state < State.RELEASED:
            due = lease.safe_until if self._state < State.LOST else lease.expires_at
            if self._state < State.EXPIRING:
                due = min(due, self._grace_ends)
            else:
                lease.renewals.cancel()
            with suppress(TimeoutError):
                await asyncio.wait_for(changed.wait(), due - monotonic())
            changed.clear()
            self.check()
        watch.cancel()

    def _move(self, state: State, reason: Reason) -> None:
        """A hold only moves down the table."""
        with self._mutex:
            before = self._state
            if state <= before:
                return
            self._state = state
            self._wake()
            if before < State.LOST <= state:
                self._ending = reason
            if before < State.SIGNALLED <= state:
                self.alarm = reason
                self.signal.set_result(None)
            if before == State.HELD:
                self._request, self._grace_ends = reason, monotonic() + self._grace
                self.stopping.set_result(None)
