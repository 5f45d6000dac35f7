"""What jobs and groups need from the client, and how they get through an outage.

A recipe is a coroutine that awaits only its `Host`. For asyncio, the host's methods suspend. For
threads they block, so one `send` runs the whole coroutine in the caller's thread, without a loop.
"""

import json
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterator
from contextlib import ExitStack, asynccontextmanager, contextmanager, suppress
from contextvars import copy_context
from functools import partial
from logging import ERROR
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
from .._native import Latch
from .._tenure import Tenure

Recipe = Coroutine[Any, Any, None]

PAUSE = 1


class Stopped(Exception):
    """Ends one step of a recipe, because its hold is lost or was asked to stop."""


class Host(ABC):
    def __init__(
        self, client: BaseClient, kind: str, terms: Claim, work: Callable[[Any, Any], Any]
    ) -> None:
        """`terms` has the caller's name, owner, `ttl` and `margin`."""
        self._check(work)
        self.client, self.name, self.owner = client, terms.name, terms.value
        # Is set when the client closes, and by `fail`.
        self.stop = Latch()
        self._kind, self._terms, self._work = kind, terms, work
        self._context = copy_context()
        self._failure: BaseException | None = None
        self._last_warning = ""

    @abstractmethod
    async def wait(self, latch: Latch, timeout: float | None = None) -> None: ...

    @abstractmethod
    async def work(self, hold: Any, subject: object) -> None:
        """Runs the program's work."""

    @abstractmethod
    def spawn(self, recipe: Callable[[], Recipe]) -> Latch:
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

    async def repeat(self, step: Callable[[], Awaitable[None]]) -> None:
        self.client._assert_open()
        with self.client._engines.closed.calling(self.stop.set):
            while not self.stop.is_set:
                with suppress(Stopped, ClientClosedError):
                    await step()
        if self._failure:
            raise self._failure

    def fail(self, error: BaseException) -> None:
        self._failure = self._failure or error
        self.stop.set()

    @asynccontextmanager
    async def hold(
        self, name: str, stop: Latch, value: str | None = None, is_brief: bool = False
    ) -> AsyncIterator[BaseHold]:
        """`stop` ends the wait, or fires `hold.stopping`. A brief hold is the root of a trace."""
        claim = Claim([name], value or self.owner, self._terms.ttl, self._terms.margin, None)

        def ask_to_stop(tenure: Tenure) -> None:
            tenure.ask_to_stop("closed" if self.client._engines.is_closed else "step-down")

        async def take() -> BaseHold:
            listening.close()
            tenure = self.client._tenure(claim, self._caller())
            tenure.entry = "enter" if is_brief else "acquire"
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
                return await request()
            except ClientError as error:
                is_down = isinstance(error, UnreachableError | UnknownOutcomeError)
                if not (is_down or is_no_space(error)):
                    raise
                if is_first and not stop.is_set:
                    self.warn(f"keeps trying to reach the cluster. {error}")
            is_first = False
            await self.sleep(PAUSE, stop)

    async def send[T](self, request: Callable[[Connection], Awaitable[T]], *stops: Latch) -> T:
        with first_of(outcome := self.client._call(request), *stops) as either:
            await self.wait(either)
        if not outcome.is_set:
            raise Stopped
        return outcome.result()

    async def read[T](self, request: Callable[[Connection], Awaitable[T]], stop: Latch) -> T:
        return await self.persist(partial(self.send, request, stop), stop)

    async def sleep(self, seconds: float, stop: Latch) -> None:
        await self.wait(stop, seconds)
        if stop.is_set:
            raise Stopped

    def warn(self, what: str, error: Exception | None = None) -> None:
        """Nothing else shows the program an error of its work, so the record has the traceback."""
        if error or what != self._last_warning:
            args = self._kind.title(), self.name, what
            log(ERROR, self._kind, "%s %r %s", *args, error=error, name=self.name)
        self._last_warning = what


@contextmanager
def first_of(*latches: Latch) -> Iterator[Latch]:
    either = Latch()
    with ExitStack() as listening:
        for latch in latches:
            listening.enter_context(latch.calling(either.set))
        yield either


def is_whole(value: Any, least: float, most: float) -> bool:
    return isinstance(value, int) and not isinstance(value, bool) and least <= value <= most


def to_json(value: object) -> str:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))


def object_in(data: bytes) -> dict[str, Any]:
    """Empty if the bytes are not a JSON object."""
    with suppress(ValueError, RecursionError):
        if isinstance(value := json.loads(data), dict):
            return value
    return {}
