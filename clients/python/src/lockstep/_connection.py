"""Sends requests to one member at a time, and moves to the next one on failure."""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Coroutine
from contextlib import ExitStack, suppress
from itertools import cycle
from typing import Any, NamedTuple

from . import _log
from ._arguments import Settings
from ._channel import INVALID_ARGUMENT, NOT_FOUND, UNIMPLEMENTED, UNKNOWN, Failure
from ._clock import monotonic
from ._endpoint import Endpoint
from ._errors import ClientError, RefusedError, UnknownOutcomeError, UnreachableError
from ._etcd import CHECK_OFFER, RANGE, TIME_TO_LIVE, TXN, Fields, Message, Method
from ._session import SILENCE, Reply, Session

ATTEMPT = 2.0
PAUSE = 0.25
PROBE_AFTER = 1.0
# A proxy may route the watches to another member than the probes. Its silence costs twice this.
CHECK_WATCHES_EVERY = 15.0
TXNS_MAX, CALLS_MAX = 64, 16
# `lockstep bootstrap` and a restore start above this. A cluster that started empty does not.
RAISED_REVISION_MIN = 2**32
NO_LOGIN = ("invalid auth token", "user name is empty")


class Answer(NamedTuple):
    reply: Message
    sent_at: float
    session: Session

    async def change(self, keys: list[bytes], until: float, within: Fields | None = None) -> None:
        """Waits until the keys may differ from this answer. One watch covers the range `within`."""
        changed, awaited = Reply(), set(keys)

        def receive(message: Message | Failure) -> None:
            if isinstance(message, Failure) or any(e.kv.key in awaited for e in message.events):
                changed.settle(message)

        with ExitStack() as watches:
            for watched in [within] if within else [{"key": key} for key in keys]:
                watch = self.session.watch(watched, self.reply.header.revision, receive)
                watches.enter_context(watch)
            outcome = await changed.within(until - monotonic())
        if isinstance(outcome, Failure) and outcome is not SILENCE:
            await asyncio.sleep(min(until - monotonic(), PAUSE))


class Connection:
    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        # The session of the last answer.
        self.proven: Session | None = None
        # A member has answered, and no attempt has failed since.
        self.is_connected = False
        # Each starts a lease's renewal, or returns False if that lease is not being renewed.
        self.renewals: set[Callable[[], bool]] = set()
        self._session: Session | None = None
        self._endpoints = cycle([Endpoint(url, settings.tls) for url in settings.urls])
        # Each method has its own limit, so that renewals do not queue behind new locks.
        self._turns = defaultdict[Method, asyncio.Semaphore](lambda: asyncio.Semaphore(CALLS_MAX))
        self._turns[TXN] = asyncio.Semaphore(TXNS_MAX)
        self._tasks: set[asyncio.Task[Any]] = set()
        self._failures: dict[str, str] = {}
        self._failures_in_a_row = 0
        self._answered_at = self._connect_at = 0.0
        self._revision = 0
        self.spawn(self._probe_for_watches())
        self.spawn(self._check_watches())

    def spawn[T](self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def call(
        self,
        method: Method,
        fields: Fields,
        *,
        patience: float = ATTEMPT,
        since: float | None = None,
        on_unanswered: Callable[[], object] = lambda: None,
        once_if: Callable[[], None] | None = None,
    ) -> Answer:
        """Tries the members in turn, for `timeout` from `since`.

        `on_unanswered` is called for each attempt that may have been applied, or may be later.
        A request with `once_if` is not sent after such an attempt, or when `once_if` raises.
        """
        since, timeout = since or monotonic(), self.settings.timeout
        patience, request, strangers = min(patience, timeout / 3), method.encode(fields), 0
        async with self._turns[method]:
            # Time spent queued behind requests that the cluster answered does not count.
            give_up_at = max(since, self._answered_at) + timeout
            while (left := give_up_at - monotonic()) > 0:
                if (pause := self._connect_at - monotonic()) > 0:
                    await asyncio.sleep(min(pause, left))
                    continue
                session = self._session or self._connect()
                if await session.opened(min(patience, left)):
                    sent_at, least, limit = monotonic(), self._revision, min(patience, left)
                    if once_if:
                        once_if()
                        limit = max(left, ATTEMPT)
                    try:
                        reply = await session.call(method, request, limit, not once_if)
                    except asyncio.CancelledError:
                        on_unanswered()
                        raise
                    if method in (TXN, RANGE) and not isinstance(reply, Failure):
                        reply = self._objection(session, reply.header.revision, least) or reply
                    if not isinstance(reply, Failure):
                        session.revision = max(session.revision, reply.header.revision)
                        self._answered(session)
                        return Answer(reply, sent_at, session)
                    if not reply.had_no_effect:
                        on_unanswered()
                    if reply.why.endswith(NO_LOGIN):
                        self.is_connected = False
                    if method is CHECK_OFFER:
                        raise_if_unacceptable(reply)
                    raise_if_final(session, reply, is_repeatable=not once_if)
                if session.failure and session.failure.why == SILENCE.why:
                    # Endpoints that have never answered must leave time for the others.
                    strangers += session is not self.proven
                    if session is self.proven or strangers % len(self.settings.urls) == 0:
                        patience *= 1.5
        raise self.unreachable()

    def unreachable(self) -> UnreachableError:
        failures = "".join(f" {url}: {why}." for url, why in self._failures.items())
        return UnreachableError(
            f"The cluster did not answer within {self.settings.timeout} s.{failures} "
            "Check the endpoints, the TLS settings and that a majority of the members is running."
        )

    async def probe(self) -> None:
        """A linearizable request that any tenant may send."""
        await self.call(TIME_TO_LIVE, {"id": 0})

    async def keep_probing(self) -> None:
        """An idle client would notice neither an outage nor its end."""
        while True:
            if not self.is_connected or monotonic() - self._answered_at >= PROBE_AFTER:
                await self._probe_idle()
            await asyncio.sleep(PROBE_AFTER)

    async def close(self) -> None:
        while self._tasks:
            await asyncio.sleep(0)  # A task that has not started would skip its clean-up.
            for task in self._tasks:
                task.cancel()
            session, self._session = self._session, None
            await asyncio.gather(*self._tasks, return_exceptions=True)
            if session:
                session.close()

    def _connect(self) -> Session:
        self._session = session = Session(next(self._endpoints), self._failed)
        self._connecting = self.spawn(session.connect(self.settings.secret))
        return session

    def _answered(self, session: Session) -> None:
        self._answered_at, self._failures_in_a_row = monotonic(), 0
        self._failures.clear()
        self.is_connected = True
        if session is not self.proven and (session is self._session or not self.proven):
            self.proven = session
            _log.connected(session.endpoint.url)

    def _failed(self, session: Session, why: str) -> None:
        if session is not self._session:
            return
        url, self._session = session.endpoint.url, None
        if url not in self._failures:
            _log.failed_over(url, why)
        # A last attempt that ran out of time must not hide a cause such as a bad certificate.
        if url not in self._failures or why != SILENCE.why:
            self._failures[url] = why
        self._failures_in_a_row += 1
        self.is_connected = False
        self._connect_at = monotonic() + min(0.01 * self._failures_in_a_row**2, PAUSE)
        self._connecting.cancel()
        self.spawn(session.close_when_idle())

    async def _probe_for_watches(self) -> None:
        """A dead member looks like an idle watch. A failed probe ends all watches."""
        while True:
            await asyncio.sleep(PROBE_AFTER)
            is_quiet = monotonic() - self._answered_at >= PROBE_AFTER
            if is_quiet and self._session and self._session.watches:
                await self._probe_idle()

    async def _probe_idle(self) -> None:
        """An early renewal shows as well as a probe whether the member answers."""
        if not any(renew() for renew in self.renewals):
            with suppress(ClientError):
                await self.probe()

    async def _check_watches(self) -> None:
        while True:
            await asyncio.sleep(CHECK_WATCHES_EVERY)
            if self._session:
                self._session.check_watches()

    def _objection(self, session: Session, revision: int, least: int) -> Failure | None:
        self._revision = max(self._revision, revision)
        if revision >= least:
            return None
        # Counting past this client's revision proves nothing: others may have seen more.
        self._revision = max(self._revision, RAISED_REVISION_MIN)
        failure = Failure(
            f"the cluster's revision has gone backwards to {revision}, so its tokens repeat; "
            "restore its data or correct the endpoints, then connect a new client",
            UNKNOWN,
        )
        session.fail(failure)
        return failure


def raise_if_unacceptable(failure: Failure) -> None:
    """A member that cannot take an offer has not failed. Its JSON gateway lacks the path."""
    if failure.code == INVALID_ARGUMENT and failure.why.startswith("lockstep: "):
        raise ValueError(failure.why.removeprefix("lockstep: "))
    if failure.code in (UNIMPLEMENTED, NOT_FOUND):
        raise RefusedError(
            "This cluster cannot run jobs or groups. Upgrade all members to the version of this "
            "library, and run `lockstep upgrade finalize`. etcd cannot run them."
        )


def raise_if_final(session: Session, failure: Failure, is_repeatable: bool) -> None:
    """Also leaves the member, if another one may do better."""
    if failure.is_transient:
        session.fail(failure)
    if not (is_repeatable or failure.had_no_effect):
        raise UnknownOutcomeError(f"{session.endpoint.url}: {failure.why}")
    if not failure.is_transient:
        hint = "; the tenant's secret is missing, wrong or revoked"
        raise RefusedError(failure.why + hint if failure.why.endswith(NO_LOGIN) else failure.why)
