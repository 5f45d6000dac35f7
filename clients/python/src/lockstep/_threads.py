"""The blocking interface."""

from collections.abc import Callable, Iterator
from concurrent import futures
from contextlib import contextmanager
from inspect import iscoroutinefunction
from threading import get_ident
from typing import Self

from ._arguments import Claim
from ._base import BaseClient, BaseHold, BaseSignal, ends_lead
from ._tenure import Tenure


class Signal(BaseSignal):
    """Like a `threading.Event` that only the client sets."""

    def wait(self, timeout: float | None = None) -> bool:
        if not self.is_set():
            futures.wait([self._latch], timeout)
        return self.is_set()


class Hold(BaseHold):
    """`stopping` asks the work to finish soon, and `signal` tells it to stop now."""

    def __init__(self, tenure: Tenure) -> None:
        super().__init__(tenure)
        self.stopping = Signal(tenure, tenure.stopping)
        self.signal = Signal(tenure, tenure.signal)


class Client(BaseClient):
    """Threads and forked children can share one. It connects in `with`, or on first use."""

    @contextmanager
    def lock(
        self,
        name: str,
        *,
        wait: float | None = None,
        ttl: float = 15,
        margin: float | None = None,
        owner: str | None = None,
    ) -> Iterator[Hold]:
        """Holds the lock for a `with` block. Leaving it raises LockLostError after a loss."""
        tenure = Tenure(Claim(name, owner, ttl, margin, wait), self._settings.grace, is_term=False)
        with self._hold(tenure) as hold:
            yield hold
        tenure.assert_lasted()

    def lead(
        self,
        name: str,
        work: Callable[[Hold], object],
        *,
        value: str | None = None,
        ttl: float = 15,
        margin: float | None = None,
    ) -> None:
        """Runs `work` in each term as leader, until it ends by itself or the client closes."""
        claim = Claim(name, value, ttl, margin, None)
        if not callable(work) or iscoroutinefunction(work):
            raise TypeError("work must be a plain function; lockstep.aio takes an async one")
        self._assert_open()
        while not self._is_closed:
            tenure = Tenure(claim, self._settings.grace, is_term=True)
            try:
                with self._hold(tenure) as hold:
                    work(hold)
                if tenure.is_inherited or tenure.alarm == "released":
                    return
            except Exception as error:
                if ends_lead(tenure, error):
                    raise

    def close(self) -> None:
        """Cancels waits, asks the holders to finish, and waits for them."""
        if ended := self._close(get_ident()):
            ended.result()

    def __enter__(self) -> Self:
        try:
            self._probe().result()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @contextmanager
    def _hold(self, tenure: Tenure) -> Iterator[Hold]:
        try:
            self._begin(tenure, get_ident()).result()
            tenure.assert_granted()
            yield Hold(tenure)
        finally:
            with self._ending(tenure) as must_wait:
                if must_wait:
                    tenure.left.result()
                elif tenure in self._callers and not tenure.is_inherited:
                    # After Ctrl-C the process may exit, and leave its key in the queue.
                    futures.wait([tenure.left], 1)


connect = Client
