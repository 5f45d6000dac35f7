"""The interface for asyncio. A hold's signal also cancels its block."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Self

from ._arguments import Claim
from ._base import BaseClient, BaseHold, BaseSignal, ends_lead
from ._tenure import Latch, Tenure

__all__ = ["Client", "Hold", "Signal", "connect"]


class Signal(BaseSignal):
    """Like an `asyncio.Event` that only the client sets."""

    def __init__(self, tenure: Tenure, latch: Latch) -> None:
        super().__init__(tenure, latch)
        self._fired = asyncio.wrap_future(latch)

    async def wait(self, timeout: float | None = None) -> bool:
        if not self.is_set():
            await asyncio.wait([self._fired], timeout=timeout)
        return self.is_set()


class Hold(BaseHold):
    """`stopping` asks the work to finish soon, and `signal` tells it to stop now."""

    def __init__(self, tenure: Tenure) -> None:
        super().__init__(tenure)
        self.stopping = Signal(tenure, tenure.stopping)
        self.signal = Signal(tenure, tenure.signal)


class Client(BaseClient):
    """It connects in `async with`, or on first use. It is not tied to one event loop."""

    @asynccontextmanager
    async def lock(
        self,
        name: str,
        *,
        wait: float | None = None,
        ttl: float = 15,
        margin: float | None = None,
        owner: str | None = None,
    ) -> AsyncIterator[Hold]:
        """Holds the lock for a block. A loss cancels the block, and raises LockLostError."""
        tenure = Tenure(Claim(name, owner, ttl, margin, wait), self._settings.grace, is_term=False)
        async with self._hold(tenure) as hold:
            yield hold
        tenure.assert_lasted()

    async def lead(
        self,
        name: str,
        work: Callable[[Hold], Awaitable[object]],
        *,
        value: str | None = None,
        ttl: float = 15,
        margin: float | None = None,
    ) -> None:
        """Runs `work` in each term as leader, until it ends by itself or the client closes."""
        claim = Claim(name, value, ttl, margin, None)
        if not callable(work):
            raise TypeError("work must be an async function that takes the hold")
        self._assert_open()
        while not self._is_closed:
            tenure = Tenure(claim, self._settings.grace, is_term=True)
            try:
                async with self._hold(tenure) as hold:
                    await work(hold)
                if tenure.is_inherited or tenure.alarm == "released":
                    return
            except Exception as error:
                if ends_lead(tenure, error):
                    raise

    async def close(self) -> None:
        """Cancels waits, asks the holders to finish, and waits for them."""
        if ended := self._close(asyncio.current_task()):
            await asyncio.wrap_future(ended)

    async def __aenter__(self) -> Self:
        try:
            await asyncio.wrap_future(self._probe())
        except BaseException:
            await self.close()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    @asynccontextmanager
    async def _hold(self, tenure: Tenure) -> AsyncIterator[Hold]:
        # A timeout can tell its own cancellation from the program's.
        scope, is_open = asyncio.timeout(None), True
        try:
            await asyncio.wrap_future(self._begin(tenure, asyncio.current_task()))
            tenure.assert_granted()
            async with scope:
                fired = asyncio.wrap_future(tenure.signal)
                fired.add_done_callback(lambda _: scope.reschedule(0) if is_open else None)
                yield Hold(tenure)
        except TimeoutError as error:
            if scope.expired() and tenure.alarm:
                raise tenure.error(tenure.alarm) from error.__cause__
            raise
        finally:
            is_open = False
            with self._ending(tenure) as must_wait:
                if must_wait:
                    await asyncio.wrap_future(tenure.left)


connect = Client
