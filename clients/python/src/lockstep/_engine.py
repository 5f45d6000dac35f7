"""The thread that does a client's I/O in one process. Blocking work cannot delay its renewals."""

import asyncio
import selectors
from collections.abc import Callable
from threading import RLock, Thread

from ._arguments import Settings
from ._connection import Connection
from ._errors import ClientClosedError
from ._tenure import Latch, Tenure, process

# A child shares its parent's epoll set, and could unregister the parent's sockets.
SELECTOR = getattr(selectors, "PollSelector", selectors.SelectSelector)
CLEAN_UP_MAX = 1


class Engine:
    def __init__(self, settings: Settings) -> None:
        self.ended = Latch()
        self._settings, self._mutex = settings, RLock()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._jobs = asyncio.Queue[Tenure | Latch | None]()
        self._is_closed = False

    def submit(self, job: Tenure | Latch) -> None:
        """Runs a tenure. A latch receives the outcome of a probe."""
        with self._mutex:
            if self._is_closed:
                raise ClientClosedError()
            if self._loop is None:
                loop = asyncio.SelectorEventLoop(SELECTOR())
                Thread(target=self._run, args=[lambda: loop], name="lockstep", daemon=True).start()
                self._loop = loop
            self._loop.call_soon_threadsafe(self._jobs.put_nowait, job)

    def close(self) -> None:
        with self._mutex:
            was_closed, self._is_closed = self._is_closed, True
            if self._loop and not was_closed:
                self._loop.call_soon_threadsafe(self._jobs.put_nowait, None)
            elif not was_closed:
                self.ended.set_result(None)

    def _run(self, loop: Callable[[], asyncio.AbstractEventLoop]) -> None:
        with asyncio.Runner(loop_factory=loop) as runner:
            try:
                runner.run(self._serve())
            finally:
                self.ended.set_result(None)

    async def _serve(self) -> None:
        connection = Connection(self._settings)
        running: dict[asyncio.Task[None], Tenure] = {}
        while job := await self._jobs.get():
            if isinstance(job, Latch):
                connection.spawn(probe(connection, job))
            else:
                task = connection.spawn(serve(connection, job))
                running[task] = job
                task.add_done_callback(running.pop)
        for tenure in running.values():
            tenure.ask_to_stop("closed")
        await asyncio.gather(*running, return_exceptions=True)
        await connection.close()


async def serve(connection: Connection, tenure: Tenure) -> None:
    if clean_up := await tenure.run(connection):
        await asyncio.wait([clean_up], timeout=CLEAN_UP_MAX)


async def probe(connection: Connection, outcome: Latch) -> None:
    try:
        await connection.probe()
        outcome.set_result(None)
    except (Exception, asyncio.CancelledError) as error:
        outcome.set_exception(error if isinstance(error, Exception) else ClientClosedError())


class Engines:
    """A child starts its own engine. It keeps its parent's, so that no finalizer closes that."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._by_process: dict[object, Engine] = {}

    def current(self) -> Engine:
        own = process()
        return self._by_process.get(own) or self._by_process.setdefault(own, Engine(self._settings))

    def close(self) -> None:
        self.current().close()
