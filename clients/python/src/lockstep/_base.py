"""What the interfaces for threads and for asyncio have in common."""

import weakref
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from ssl import SSLContext

from ._arguments import Settings
from ._engine import Engines
from ._errors import ClientClosedError, UnreachableError
from ._tenure import Latch, Tenure


class BaseSignal:
    def __init__(self, tenure: Tenure, latch: Latch) -> None:
        self._tenure, self._latch = tenure, latch

    def is_set(self) -> bool:
        return self._tenure.check() is not None or self._latch.done()

    __bool__ = is_set


class BaseHold:
    def __init__(self, tenure: Tenure) -> None:
        self.name: str = tenure.claim.name
        self.token: int = tenure.token
        self._tenure = tenure

    @property
    def expires_in(self) -> float:
        """For how many seconds the lease cannot expire, even without another renewal."""
        return self._tenure.expires_in

    def assert_held(self) -> None:
        """Raises LockLostError if the hold has ended. Sends no request."""
        if reason := self._tenure.check():
            raise self._tenure.error(reason)


class BaseClient:
    def __init__(
        self,
        endpoints: str | Sequence[str] = "127.0.0.1:2379",
        *,
        tls: SSLContext | None = None,
        secret: str | None = None,
        timeout: float = 10,
        grace: float = 5,
    ) -> None:
        self._settings = Settings(endpoints, tls, secret, timeout, grace)
        self._engines = Engines(self._settings)
        # The thread or task of each open block.
        self._callers: dict[Tenure, object] = {}
        self._is_closed = False
        # At exit, a daemon thread may still be working under its lock.
        weakref.finalize(self, self._engines.close).atexit = False

    def _assert_open(self) -> None:
        if self._is_closed:
            raise ClientClosedError()

    def _probe(self) -> Latch:
        self._engines.current().submit(outcome := Latch())
        return outcome

    def _begin(self, tenure: Tenure, caller: object) -> Latch:
        self._assert_open()
        self._callers[tenure] = caller
        self._engines.current().submit(tenure)
        return tenure.decided

    @contextmanager
    def _ending(self, tenure: Tenure) -> Iterator[bool]:
        """Yields whether to wait for the release. A cancelled waiter leaves in the background."""
        try:
            if not tenure.is_inherited:
                tenure.release()
            yield not tenure.is_inherited and tenure.decided.done()
        finally:
            self._callers.pop(tenure, None)

    def _close(self, caller: object) -> Latch | None:
        """Returns what to wait for. A caller inside a block would wait for itself."""
        self._is_closed = True
        self._engines.close()
        blocks = self._callers.copy().items()
        is_inside = any(each == caller and not tenure.is_inherited for tenure, each in blocks)
        return None if is_inside else self._engines.current().ended


def ends_lead(tenure: Tenure, error: Exception) -> bool:
    """After the signal, any error is the work's way to stop."""
    if tenure.token == 0:
        return not isinstance(error, UnreachableError | ClientClosedError)
    return not tenure.was_stopped()
