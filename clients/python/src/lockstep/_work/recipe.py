"""One call of `schedule` or `share`: its locks, its work, and how it gets through an outage.

Jobs and groups are coroutines that await only their `Recipe`. For asyncio, its methods suspend. For
threads they block, so one `send` runs the whole coroutine in the caller's thread, without a loop.
"""

import json
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterator
from contextlib import ExitStack, asynccontextmanager, contextmanager, suppress
from contextvars import copy_context
from functools import partial
from logging import ERROR
from traceback import format_exception_only
from typing import Any

from .._arguments import Claim
from .._base import BaseClient, BaseHold
from .._callers import Caller
from .._connection import Connection
from .._errors import (
    ClientClosedError,
    ClientError,
    LockLostError,
    UnknownOutcomeError,
    UnreachableError,
    is_no_space,
)
from .._log import log
from .._native import Latch, gevent
from .._tenure import State, Tenure

Steps = Coroutine[Any, Any, None]

PAUSE = 1
ERROR_LENGTH_MAX = 500


class Stopped(Exception):
    """Ends one step of a recipe, because its hold is lost or was asked to stop."""


class Recipe(ABC):
    def __init__(
        self, client: BaseClient, kind: str, claim: Claim, work: Callable[[Any, Any], Any]
    ) -> None:
        """`claim` has the caller's name, owner, `ttl` and `margin`."""
        self._check(work)
        self.client, self.claim, self.folder = client, claim, f"{claim.name}.{kind}/"
        # Is set when the client closes, and by `fail`.
        self.stop = Latch()
        self.failure: BaseException | None = None
        self._kind, self._work = kind, work
        self._context = copy_context()
        self._last_outage = ""

    @abstractmethod
    async def wait(self, latch: Latch, timeout: float | None = None) -> None: ...

    @abstractmethod
    async def work(self, hold: Any, subject: object) -> BaseException | None:
        """Runs the program's work, and returns what that has raised, unless the call is ending."""

    @abstractmethod
    def spawn(self, steps: Callable[[], Steps]) -> Latch:
        """Starts a thread or task. Returns the latch of its end."""

    @abstractmethod
    def cancel_spawned(self) -> None: ...

    @abstractmethod
    def _check(self, work: Any) -> None: ...

    @abstractmethod
    def _caller(self) -> Caller: ...

    @abstractmethod
    async def _take(self, tenure: Tenure) -> BaseHold: ...

    @abstractmethod
    async def _end(self, tenure: Tenure) -> None: ...

    def fail(self, error: BaseException) -> None:
        self.failure = self.failure or error
        self.stop.set()

    async def attempt(
        self, offer: Tenure, hold: BaseHold, subject: object
    ) -> tuple[str, BaseException | None]:
        """Runs the work while the offer is held. Returns the outcome, and a failure's error."""
        tenure = hold._tenure
        is_skipped = offer.is_stopping() or tenure.is_stopping()
        failure = None if is_skipped else await self.work(hold, subject)
        if failure is not None:  # Work that has returned is judged only by what it was told.
            tenure.check()
        if tenure.alarm in ("unconfirmed", "removed"):
            return "lost", None
        told = tenure.alarm if failure is None else tenure.why(State.FINISHING)
        if is_skipped or told not in (None, "released"):
            return "stopped", None
        return "succeeded" if failure is None else "failed", failure

    @asynccontextmanager
    async def hold(self, name: str, stop: Latch, offer: str = "") -> AsyncIterator[BaseHold]:
        """`stop` ends the wait, or fires `hold.stopping`. A run's hold is the root of a trace."""
        claim = Claim([name], offer or self.claim.value, self.claim.ttl, self.claim.margin, None)
        claim.is_offer, claim.is_run = bool(offer), self._kind == "job" and not offer

        def ask_to_stop(tenure: Tenure) -> None:
            tenure.ask_to_stop("closed" if self.client._engines.is_closed else "step-down")

        async def take() -> BaseHold:
            listening.close()
            tenure = self.client._tenure(claim, self._caller())
            tenure.entry = "enter" if claim.is_run else "acquire"
            listening.enter_context(stop.calling(partial(ask_to_stop, tenure)))
            try:
                return await self._take(tenure)
            except ClientClosedError, LockLostError:
                raise Stopped from None

        with ExitStack() as listening:
            hold = await self.persist(take, stop)
            try:
                yield hold
            finally:
                await self._end(hold._tenure)
                if hold._tenure.is_inherited:  # A forked child must not become an instance.
                    self.stop.set()

    async def persist[T](self, request: Callable[[], Awaitable[T]], stop: Latch) -> T:
        """Repeats `request` while the cluster is down or full, but not after `stop`."""
        is_first = True
        while True:
            try:
                result, self._last_outage = await request(), ""
                return result
            except ClientError as error:
                is_down = isinstance(error, UnreachableError | UnknownOutcomeError)
                if not (is_down or is_no_space(error)):
                    raise
                if is_first and not stop.is_set and str(error) != self._last_outage:
                    self._last_outage = str(error)  # Each partition notices it.
                    self.warn(f"keeps trying to reach the cluster. {error}")
            is_first = False
            await self.sleep(PAUSE, stop)

    async def send[T](self, request: Callable[[Connection], Awaitable[T]], *stops: Latch) -> T:
        with first_of(outcome := self.client._call(request), *stops) as either:
            await self.wait(either)
        if not outcome.is_set:
            raise Stopped
        return outcome.result()

    async def sleep(self, seconds: float, stop: Latch) -> None:
        await self.wait(stop, seconds)
        if stop.is_set:
            raise Stopped

    def warn(self, what: str, error: BaseException | None = None) -> None:
        """Nothing else shows the program an error of its work, so the record has the traceback."""
        name = self.claim.name
        log(ERROR, self._kind, "%s %r %s", self._kind.title(), name, what, error=error, name=name)


def ends_program(error: BaseException) -> bool:
    """gevent cancels a call with `GreenletExit`."""
    is_killed = (green := gevent()) and isinstance(error, green.GreenletExit)
    return bool(is_killed) or isinstance(error, KeyboardInterrupt | SystemExit)


def summary(error: BaseException | None) -> str | None:
    if error is None:
        return None
    return "".join(format_exception_only(error)).strip()[:ERROR_LENGTH_MAX]


@contextmanager
def first_of(*latches: Latch) -> Iterator[Latch]:
    either = Latch()
    with ExitStack() as listening:
        for latch in latches:
            listening.enter_context(latch.calling(either.set))
        yield either


def object_in(data: bytes) -> dict[str, Any]:
    """Empty if the bytes are not a JSON object."""
    with suppress(ValueError, RecursionError):
        if isinstance(value := json.loads(data), dict):
            return value
    return {}
