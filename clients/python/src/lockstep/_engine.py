"""The thread that does a client's I/O in one process. Of the program, it runs only finalizers.

The program's threads share no mutex with it. They append a job, and wake it.
"""

import asyncio
import select
import selectors
from collections import deque
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

from ._arguments import Settings
from ._clock import RealTimeLoop, monotonic
from ._connection import Connection
from ._deadlocks import report_deadlocks
from ._errors import ClientClosedError
from ._lease import Leases
from ._log import on_client_thread
from ._native import (
    Latch,
    Outcome,
    client_threads,
    native_thread,
    on_this_loop,
    original,
    start_thread,
)
from ._session import Reply
from ._stalls import report_stalls
from ._tenure import Tenure, process

INSPECT_EVERY = 0.5
# Below the 5 ms after which Python takes the GIL from a thread.
POLL_EVERY = 0.002
# Not epoll: a child shares its parent's set, and could unregister the parent's sockets.
BaseSelector: Any = getattr(selectors, "PollSelector", selectors.SelectSelector)


class Selector(BaseSelector):  # type: ignore[misc]
    """Does not poll between callbacks that are ready.

    Each system call gives the GIL away, and getting it back takes 5 ms for each busy thread.
    """

    def __init__(self) -> None:
        if hasattr(select, "poll"):
            self._selector_cls = original("select", "poll")
        super().__init__()
        self._poll_at = 0.0

    def select(self, timeout: float | None = None) -> Any:
        if timeout == 0 and monotonic() < self._poll_at:
            return []
        ready = super().select(timeout)
        self._poll_at = monotonic() + POLL_EVERY
        return ready


class Call[T](Outcome[T]):
    def __init__(self, work: Callable[[Connection], Awaitable[T]]) -> None:
        super().__init__()
        self._work = work

    async def run(self, leases: Leases) -> None:
        try:
            self.value = await self._work(leases.connection)
            self.set()
        except (Exception, asyncio.CancelledError) as error:
            self.abort(error if isinstance(error, Exception) else ClientClosedError())

    def abort(self, error: BaseException) -> None:
        self.error = error
        self.set()


class Engine:
    def __init__(self, settings: Settings) -> None:
        self.ended = Latch()
        # Why it takes no more calls. Holders can still call after `close`.
        self.failure: Exception | None = None
        self.is_closed = False
        self._settings = settings
        self._jobs = deque[Tenure | Call[Any]]()
        self._posted = deque[Callable[[], None]]()
        self._running: dict[Tenure, asyncio.Task[None] | None] = {}
        self._is_used = self._is_started = self._is_probing = self._is_closing = False
        # The thread has been woken, and has not yet looked for jobs.
        self._is_woken = False
        self._leases: Leases | None = None
        self._start_permits = [None]
        self._wake: Callable[[], None] = lambda: None

    def call[T](self, work: Callable[[Connection], Awaitable[T]]) -> Outcome[T]:
        self.submit(call := Call(work))
        return call

    def is_connected(self) -> bool:
        """The first call starts the probes that keep the answer current."""
        if not self._is_probing:
            self._is_probing = True
            self.call(Connection.keep_probing)
        return bool(not self.failure and self._leases and self._leases.connection.is_connected)

    def submit(self, job: Tenure | Call[Any]) -> None:
        self._is_used = True
        self._jobs.append(job)
        if self.failure:
            self._abort_jobs(ClientClosedError() if self.is_closed else self.failure)
        else:
            self._rouse()

    def close(self) -> None:
        self.is_closed = True
        if not self._is_used:
            self._end(ClientClosedError())
        elif not self.failure:
            self._rouse()

    def _rouse(self) -> None:
        if not self._is_started:
            start_thread(self._run)
            self._is_started = True
        # Waking is a system call. If an exception interrupts it, the next inspection catches up.
        if not self._is_woken:
            self._is_woken = True
            self._wake()

    def _post(self, callback: Callable[[], None]) -> None:
        self._posted.append(callback)
        self._rouse()

    def _run(self) -> None:
        try:
            self._start_permits.pop()
        except IndexError:  # Two callers have each started a thread.
            return
        on_client_thread.set(True)
        client_threads.add(native_thread())
        failure: Exception = ClientClosedError()
        try:
            with asyncio.Runner(loop_factory=lambda: RealTimeLoop(Selector())) as loop:
                loop.run(self._serve())
        except Exception as error:  # For example, the process can open no more files.
            failure = error
        self._end(failure)
        client_threads.discard(native_thread())

    def _end(self, failure: Exception) -> None:
        self.failure = failure
        self._abort_jobs(failure)
        self.ended.set()

    def _abort_jobs(self, failure: Exception) -> None:
        while True:
            try:
                job = self._jobs.popleft()
            except IndexError:
                return
            job.abort(failure)

    async def _serve(self) -> None:
        self._leases = leases = Leases(Connection(self._settings))
        self._wake = on_this_loop(partial(self._take_jobs, leases))
        while True:
            self._tick = Reply()
            self._take_jobs(leases)
            if self._is_closing and not self._running:
                break
            inspect(list(self._running))
            await self._tick.within(INSPECT_EVERY)
        await leases.close()
        await leases.connection.close()

    def _take_jobs(self, leases: Leases) -> None:
        self._is_woken = False
        if self._is_closing and not self._running:
            return  # `_end` aborts the jobs that come now.
        # Jobs that arrive meanwhile wake the thread again, so that they cannot hold up renewals.
        for _ in range(len(self._jobs)):
            if isinstance(job := self._jobs.popleft(), Call):
                leases.connection.spawn(job.run(leases))
            elif self.is_closed:
                job.abort(ClientClosedError())
            else:
                # The task adds itself to `_running`, because it may end before this call returns.
                asyncio.create_task(self._run_tenure(job, leases), eager_start=True)  # noqa: RUF006
        while self._posted:
            self._posted.popleft()()
        if self.is_closed and not self._is_closing:
            self._is_closing = True
            self._tick.settle(None)
            for tenure in self._running:
                tenure.ask_to_stop("closed")

    async def _run_tenure(self, tenure: Tenure, leases: Leases) -> None:
        self._running[tenure] = asyncio.current_task()
        try:
            await tenure.run(leases, self._post)
        finally:
            del self._running[tenure]
            if self._is_closing and not self._running:
                self._tick.settle(None)


def inspect(tenures: list[Tenure]) -> None:
    for tenure in tenures:
        tenure.inspect()
    report_deadlocks(tenures)
    report_stalls(tenures)


class Engines:
    """A child starts its own engine. It keeps its parent's, so that no finalizer closes that."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.is_closed = False
        # For jobs and groups, which may have no hold that a close would stop.
        self.closed = Latch()
        self._engines: dict[object, Engine] = {}

    def current(self) -> Engine:
        key: object = process()
        while True:
            engine = self._engines.get(key) or self._engines.setdefault(key, Engine(self.settings))
            if self.is_closed and not engine.is_closed:
                engine.close()
            if engine.is_closed or not engine.failure:
                return engine
            key = engine  # It could not start, so it gets a successor.

    def close(self) -> None:
        self.is_closed = True
        self.closed.set()
        self.current().close()
