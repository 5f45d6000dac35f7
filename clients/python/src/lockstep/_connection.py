"""Sends repeatable requests to one member at a time, and moves to the next one on failure."""

import asyncio
from collections import defaultdict
from collections.abc import Coroutine, Sequence
from contextlib import suppress
from time import monotonic
from typing import Any, NamedTuple

from ._arguments import Settings
from ._errors import ClientError, RefusedError, UnreachableError
from ._resolver import Name
from ._session import FAILURES, Json, Session, had_no_effect

ATTEMPT = 2.0
# A member that was only slow may still answer for this long after the client has moved on.
LINGER = 5.0
PAUSE = 0.25
# A watch whose connection has silently died delays its news by at most this.
WATCH_MAX = 30.0
CALLS_MAX = 16
# `lockstep bootstrap` and a restore start above this. A cluster that started empty does not.
RAISED_REVISION_MIN = 2**32


class Answer(NamedTuple):
    reply: Json
    sent_at: float
    is_repeated: bool


class Connection:
    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self._names = [Name() for _ in settings.urls]
        self._session = Session(settings, self._names, 0)
        # Each path has its own limit, so that renewals do not queue behind new locks.
        self._turns = defaultdict[str, asyncio.Semaphore](lambda: asyncio.Semaphore(CALLS_MAX))
        self._tasks: set[asyncio.Task[None]] = set()
        self._failures: dict[str, str] = {}
        self._answered_at = self._probed_at = 0.0
        self._revision = 0

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def call(self, path: str, request: Json, patience: float = ATTEMPT) -> Answer:
        since, timeout = monotonic(), self.settings.timeout
        patience, attempts, refusals = min(patience, timeout / 3), 0, 0
        async with self._turns[path]:
            # Time spent queued behind requests that the cluster answered does not count.
            give_up_at = max(since, self._answered_at) + timeout
            while (sent_at := monotonic()) < give_up_at:
                session, least = self._session, self._revision
                attempts += 1
                try:
                    async with asyncio.timeout(min(patience, give_up_at - sent_at)):
                        reply = await session.post(path, request)
                except TimeoutError:
                    self._failures.setdefault(session.url, "no answer in time")
                    patience *= 1.5
                except FAILURES as error:
                    refusals += had_no_effect(error)
                    self._failures[session.url] = " ".join(str(error).split())[:300]
                else:
                    if path == "kv/txn":
                        self._check_revision(session, int(reply["header"]["revision"]), least)
                    self._answered_at = monotonic()
                    self._failures.clear()
                    return Answer(reply, sent_at, attempts - refusals > 1)
                self._move_on(session)
                await asyncio.sleep(min(0.01 * attempts**2, PAUSE))
        raise self.unreachable()

    def unreachable(self) -> UnreachableError:
        failures = "".join(f" {url}: {why}." for url, why in self._failures.items())
        return UnreachableError(
            f"The cluster did not answer within {self.settings.timeout} s.{failures} "
            "Check the endpoints, the TLS settings and that a majority of the members is running."
        )

    async def probe(self) -> None:
        """A linearizable request that any tenant may send."""
        self._probed_at = monotonic()
        await self.call("lease/timetolive", {"ID": 0})

    async def change(self, keys: Sequence[str], after: int, until: float) -> None:
        """Waits until the keys should be read again."""
        session, until = self._session, min(until, monotonic() + WATCH_MAX)
        watch = self.spawn(self._watch(session, keys, after))
        try:
            while not watch.done() and session is self._session and monotonic() < until:
                # A dead member looks like an idle watch.
                if monotonic() - max(self._answered_at, self._probed_at) > ATTEMPT:
                    with suppress(ClientError):
                        await self.probe()
                else:
                    await asyncio.wait([watch], timeout=min(1, until - monotonic()))
        finally:
            watch.cancel()

    async def close(self) -> None:
        await asyncio.sleep(0)  # A task that has not started would skip its clean-up.
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await self._session.http.close()

    async def _watch(self, session: Session, keys: Sequence[str], after: int) -> None:
        try:
            await session.watch(keys, after)
        except FAILURES:
            await asyncio.sleep(PAUSE)

    def _check_revision(self, session: Session, revision: int, least: int) -> None:
        self._revision = max(self._revision, revision)
        if revision < least:
            # Counting past this client's revision proves nothing: others may have seen more.
            self._revision = max(self._revision, RAISED_REVISION_MIN)
            self._move_on(session)
            raise RefusedError(
                f"the cluster's revision has gone backwards to {revision}, so its tokens repeat; "
                "restore its data or correct the endpoints, then connect a new client"
            )

    def _move_on(self, failed: Session) -> None:
        if failed is self._session:
            self._session = Session(self.settings, self._names, failed.number + 1)
            self.spawn(self._retire(failed))

    async def _retire(self, session: Session) -> None:
        try:
            await asyncio.sleep(LINGER)
        finally:
            await session.http.close()
