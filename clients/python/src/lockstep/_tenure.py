"""One call of `lock` or one term of `lead`, from the wait to the release.

The states are those of the Node.js client. `run` is on the client's thread. The program's threads
also call `check`, because after a pause they may run before the client's timers do. A change of
state is one append to a list, so an exception from a signal handler cannot leave half of it.
"""

import asyncio
import os
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from contextvars import ContextVar
from dataclasses import dataclass, field
from enum import IntEnum
from functools import partial
from logging import WARNING
from math import inf
from typing import Any, Literal, NamedTuple

from . import _log
from ._arguments import Claim, Settings
from ._callers import Caller, this_thread
from ._clock import monotonic
from ._connection import Connection
from ._contender import WATCH_AFTER, Contender
from ._errors import ClientClosedError, LockLostError, Reason, RefusedError, is_no_space
from ._etcd import TXN, Fields, created_at
from ._finished import Start
from ._lease import Lease, Leases
from ._native import Latch
from ._report import Report
from ._session import Reply

State = IntEnum("State", "HELD FINISHING SIGNALLED EXPIRING LOST RELEASED")

# A release gives up sooner, unless this is a finalizer that holds up the client's thread.
RELEASE_MAX = 6
FULL_PAUSE = 1

forks: list[None] = []
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=lambda: forks.append(None))

entered = ContextVar[Sequence["Tenure"]]("lockstep", default=())


def process() -> tuple[int, int]:
    """A process can get the pid of a dead ancestor, and a fork in C may skip Python's hooks."""
    return os.getpid(), len(forks)


def enclosing() -> list[Tenure]:
    """The holds under which the caller runs."""
    return [each for each in entered.get() if each.token and each.is_open]


def nothing() -> None:
    pass


class Move(NamedTuple):
    state: State
    reason: Reason
    at: float


# Without slots, an object with over 30 attributes gets a dict, which is slow to fill and to read.
@dataclass(slots=True, eq=False, repr=False)
class Tenure:
    claim: Claim
    settings: Settings
    caller: Caller
    token: int = 0
    decided: Latch = field(default_factory=Latch)
    stopping: Latch = field(default_factory=Latch)
    signal: Latch = field(default_factory=Latch)
    left: Latch = field(default_factory=Latch)
    report: Report = field(init=False)
    outer: list[Tenure] = field(default_factory=enclosing)
    since: float = field(default_factory=monotonic)
    thread: Caller = field(default_factory=this_thread)
    granted_at: float = inf
    entry: Literal["with", "enter", "acquire"] = "acquire"
    # Only for a hold from `acquire`.
    start: Start | None = None
    is_disowned: bool = False
    # Its caller has left the client, and no other work can have it. `grace` then releases it.
    is_abandoned: bool = False
    # Returns the program's `Hold`, while that exists.
    hold: Callable[[], object] = nothing
    # Cancels an asyncio block.
    scope: asyncio.Timeout | None = None
    # Whether its task has been cancelled since the block began, other than by `scope`.
    was_cancelled: Callable[[], bool] = lambda: False
    # Is false once nothing can end the block any more.
    guard: Callable[[], object] = lambda: True
    # What the work runs in executors, with the future that it awaits for each.
    steps: dict[Future[Any], asyncio.Future[Any]] = field(default_factory=dict)
    # Set when the work ends. The release waits for these steps.
    _last_steps: Sequence[Future[Any]] | None = None
    _moves: list[Move] = field(default_factory=list)
    _failure: BaseException | None = None
    _is_term: bool = field(init=False)
    _process: tuple[int, int] = field(default_factory=process)
    _is_released: bool = False
    _contender: Contender = field(init=False)
    _lease: Lease | None = None
    # Other holds may renew the lease after this one has stopped.
    _safe_until: float = inf
    _expires_at: float = inf
    _wake: Callable[[], object] = nothing
    # The task of `run`, while a stop has to cancel it.
    _waiter: asyncio.Task[Any] | None = None

    def __post_init__(self) -> None:
        self.report, self._is_term = Report(self.claim), self.claim.is_term
        self._enter_context()

    @property
    def is_inherited(self) -> bool:
        return process() != self._process

    @property
    def is_open(self) -> bool:
        """Whether its caller still waits or works."""
        return self._last_steps is None and not self.is_inherited

    @property
    def is_working(self) -> bool:
        """Whether it was granted, and its work or one of its steps still runs."""
        return bool(self.token) and not self._has_work_ended() and not self.is_inherited

    @property
    def expires_in(self) -> float:
        if self.is_inherited or self._lease is None or self.why(State.RELEASED):
            return 0
        return max(0, min(self._lease.expires_at, self._expires_at) - monotonic())

    @property
    def key(self) -> str:
        return self._contender.keys[0].decode()

    @property
    def alarm(self) -> Reason | None:
        """Why the signal has fired."""
        return self.why(State.SIGNALLED)

    def why(self, state: State) -> Reason | None:
        """Why the hold has reached or passed `state`, if it has."""
        for move in self._moves:
            if move.state >= state:
                return move.reason
        return None

    def error(self, reason: Reason) -> LockLostError:
        return LockLostError(self.claim.name, self.token, reason)

    def check(self) -> Reason | None:
        """Applies what has happened, and returns why the hold has ended."""
        if self.is_inherited:
            return "forked"
        if not self.why(State.RELEASED):
            self._advance()
        return self.why(State.LOST)

    def is_stopping(self) -> bool:
        return bool(self.check() or self._moves)

    def ask_to_stop(self, reason: Reason) -> None:
        self._move(State.SIGNALLED if self._is_term else State.FINISHING, reason)

    def release(self, after: Sequence[Future[Any]] = ()) -> None:
        if self.is_open:
            self._last_steps = after
            for step in after:
                step.add_done_callback(lambda _: self._wake())
        self.check()

    def assert_held(self) -> None:
        if reason := self.check():
            raise self.error(reason)

    def start_work(self) -> None:
        """Called by the waiter once its wait is decided."""
        if self._failure:
            raise self._failure
        self.report.granted(self.token, is_block=self.entry != "acquire" and not self._is_term)
        if reason := self.check() or self.alarm:
            raise self.error(reason)
        self._enter_context()

    def loss(self) -> Reason | None:
        if (reason := self.check()) and reason != "released":
            return reason
        return "removed" if self._lease and self._contender.is_removed else None

    def assert_lasted(self) -> None:
        if reason := self.loss():
            raise self.error(reason)

    def was_stopped(self) -> bool:
        """Whether a term ended for another reason than its work. Then `lead` campaigns again."""
        if self.is_inherited or self._lease is None:
            return False
        return self.alarm != "released" or self._contender.is_removed

    def report_end(self) -> None:
        """Reports in the caller's context if the release is over, and otherwise after it."""
        self.report.work_ended()
        if self.is_inherited or not self.token:
            return
        if self.left.is_set:
            self.report.ended(self.loss(), self._is_released)
        else:
            self.left.listen(lambda: _log.later(self.report_end))

    async def commit(self, connection: Connection, writes: list[Fields]) -> int:
        compare = [created_at(key, self.token) for key in self._contender.keys]
        request = {"compare": compare, "success": writes}
        reply = (await connection.call(TXN, request, once_if=self.assert_held)).reply
        if not reply.succeeded:
            self._move(State.LOST, "removed")
            self.assert_held()
        return int(reply.header.revision)

    def inspect(self) -> None:
        """Completes what an exception has interrupted in the program's thread."""
        if not self.guard() and self.is_open:
            name, message = self.claim.name, "Releasing %r: its block ended without __exit__"
            _log.log_later(WARNING, "release", message, name, name=name)
            self.release()
            self.left.listen(lambda: _log.later(self.report_end))
        if self._moves or not self.is_open:
            self._wake()

    async def run(self, leases: Leases, post: Callable[[Callable[[], None]], None]) -> None:
        """`post` runs a callback on the client's thread."""
        self._contender = Contender(leases, self.claim)
        self._wake = partial(post, self._on_wake)
        try:
            await self._wait(leases)
            self.outer = []
            self.decided.set()
            if self._lease:
                await self._hold(self._lease, leases.connection)
            self._is_released = await self._contender.leave()
        finally:
            self._wake = nothing  # Otherwise only the garbage collector could free this tenure.
            self.abort(ClientClosedError())

    def abort(self, error: BaseException) -> None:
        """Wakes everything that still waits for this tenure."""
        if not self.decided.is_set:
            self._failure = error
        self._move(State.RELEASED, "closed")
        for latch in self.decided, self.stopping, self.signal, self.left:
            latch.set()

    async def _wait(self, leases: Leases) -> None:
        self._waiter = task = asyncio.current_task()
        assert task
        try:
            if self._moves or not self.is_open:
                raise ClientClosedError()
            self._refuse_lock_of_run()
            await self._acquire(leases)
            self.token, self._lease = self._contender.token, self._contender.lease
            self.granted_at = monotonic()
        except asyncio.CancelledError:
            task.uncancel()
            self._failure = ClientClosedError()
        except Exception as error:
            self._failure = error
        self._waiter = None

    def _refuse_lock_of_run(self) -> None:
        """A job's work did not take that lock, so its author may not know that it is held."""
        for hold in self.outer:
            name, is_same_cluster = hold.claim.name, hold.settings.urls == self.settings.urls
            if hold.claim.is_run and name in self.claim.names and is_same_cluster:
                raise RefusedError(
                    f"This run of the job {name!r} already holds that lock. "
                    "Use the work's hold, or another name."
                )

    async def _acquire(self, leases: Leases) -> None:
        was_full = False
        while True:
            try:
                if await self._contender.acquire(self.since + self.claim.wait):
                    return
            except RefusedError as error:
                if not (self._is_term and is_no_space(error)):
                    raise
                if not was_full:
                    _log.cannot_campaign(_log.log_later, self.claim.name, error)
                was_full = True
                await asyncio.sleep(FULL_PAUSE)
            await self._contender.leave()
            self._contender = Contender(leases, self.claim)

    async def _hold(self, lease: Lease, connection: Connection) -> None:
        is_reported, watch, watch_at = False, None, self.granted_at + WATCH_AFTER
        while True:
            if (loss := self.loss()) and not is_reported:
                is_reported = True
                _log.later(partial(self.report.lost, loss))
            is_over = self.why(State.RELEASED)
            if self._moves:
                self.stopping.set()
            if self.alarm:
                self.signal.set()
            if is_over:
                break
            due = min(lease.safe_until, self._grace_ends())
            if self.why(State.EXPIRING):
                self._contender.stop_renewing()
                self._safe_until = min(self._safe_until, lease.safe_until)
                self._expires_at = min(self._expires_at, lease.expires_at)
                due = self._expires_at if self.why(State.LOST) else self._safe_until
            self._contender.changed = changed = Reply()
            if (now := monotonic()) >= watch_at:
                watch, watch_at = connection.spawn(self._contender.follow()), inf
            await changed.within(min(due, watch_at) - now)
        if watch:
            watch.cancel()
        if is_over == "closed":  # The program may never call `release`, which would end the span.
            self.left.listen(lambda: _log.later(self.report_end))

    def _enter_context(self) -> None:
        """For the caller and for the waiter, which `wait_for` and `shield` make another task."""
        entered.set([*(each for each in entered.get() if each.is_open and each is not self), self])

    def _on_wake(self) -> None:
        if self._waiter and (self._moves or not self.is_open):
            self._waiter.cancel()
            self._waiter = None
        self._contender.changed.settle(None)

    def _advance(self) -> None:
        if lease := self._lease:
            now = monotonic()
            if self._contender.is_removed or lease.is_gone:
                self._move(State.LOST, "removed")
            if now >= self._grace_ends():
                self._move(State.EXPIRING if self._is_term else State.LOST, self._moves[0].reason)
                if self.is_abandoned:
                    self._move(State.RELEASED, "closed")
            if now >= min(lease.safe_until, self._safe_until):
                self._move(State.LOST, self.why(State.EXPIRING) or "unconfirmed")
            if now >= min(lease.expires_at, self._expires_at):
                self._move(State.RELEASED, "unconfirmed")
            if self._contender.is_rewritten:
                self.ask_to_stop("step-down")
        if self._last_steps is not None:
            self._move(State.RELEASED if self._has_work_ended() else State.SIGNALLED, "released")

    def _has_work_ended(self) -> bool:
        return self._last_steps is not None and all(step.done() for step in self._last_steps)

    def _grace_ends(self) -> float:
        return self._moves[0].at + self.settings.grace if self._moves else inf

    def _move(self, state: State, reason: Reason) -> None:
        """A hold only moves down the table."""
        if not self.why(state):
            self._moves.append(Move(state, reason, monotonic()))
            self._wake()
