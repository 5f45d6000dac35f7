"""What the interfaces for threads and for asyncio have in common."""

import asyncio
import weakref
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from ssl import SSLContext
from typing import NamedTuple

from ._arguments import Claim, Settings, writes_of
from ._callers import Caller
from ._connection import Connection
from ._engine import Engines
from ._errors import ClientClosedError, UnknownOutcomeError, UnreachableError
from ._exit import release_before_exit
from ._finished import others_may_run
from ._log import cannot_campaign, log
from ._native import Latch, Outcome
from ._tenure import State, Tenure


class Status(NamedTuple):
    """For health checks and metrics. Each list is sorted, and has a name once for each hold."""

    connected: bool
    """A member with a quorum has answered, and no attempt has failed since."""
    holding: list[str]
    """The locks and semaphores that this client holds."""
    leading: list[str]
    """The elections that this client leads."""
    overdue: list[str]
    """Holds that have ended, while their work still runs or the program has not released them."""


class BaseSignal:
    def __init__(self, tenure: Tenure, state: State) -> None:
        self._tenure, self._state = tenure, state
        self._latch = tenure.signal if state == State.SIGNALLED else tenure.stopping

    def is_set(self) -> bool:
        """Whether it has fired. Reads the clock, and sends no request."""
        return bool(self._tenure.check() or self._tenure.why(self._state))

    __bool__ = is_set


class BaseHold:
    name: str
    """The name of the lock or election, or the first of `names`."""
    names: tuple[str, ...]
    """Only `locks` holds more than one."""
    token: int
    """The fencing token. Each later holder has a higher one."""

    def __init__(self, client: BaseClient, tenure: Tenure) -> None:
        self.names, self.token = tenure.claim.names, tenure.token
        self.name = self.names[0]
        self._engines, self._tenure = client._engines, tenure
        tenure.hold = weakref.ref(self)

    @property
    def expires_in(self) -> float:
        """For how many seconds the lease cannot expire, even without another renewal."""
        return self._tenure.expires_in

    def assert_held(self) -> None:
        """Raises `LockLostError` if the hold has ended. Sends no request."""
        self._tenure.assert_held()

    def _commit(self, put: Mapping[str, str | bytes] | None, delete: Iterable[str]) -> Outcome[int]:
        async def commit(connection: Connection) -> int:
            try:
                return await self._tenure.commit(connection, writes)
            except asyncio.CancelledError:
                raise UnknownOutcomeError("the client was closed") from None

        writes = writes_of(self.names, put, delete)
        self.assert_held()
        return self._engines.current().call(commit)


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
        """Checks the arguments, and does not connect yet. All durations are in seconds.

        Args:
            endpoints: The members' etcd addresses, as `host:port` or `https://host:port`.
                A string may list several with commas. They are tried in order.
            tls: Use TLS with this context for all endpoints.
            secret: A tenant's secret.
            timeout: How long a request keeps trying members before an `UnreachableError`.
            grace: How long a hold is still renewed after its holder was asked to stop.
        """
        self._engines = Engines(Settings(endpoints, tls, secret, timeout, grace))
        self._tenures: set[Tenure] = set()
        # Their keys are gone, and their work may still run.
        self._expired: set[Tenure] = set()
        # At exit, a daemon thread may still be working under its lock.
        weakref.finalize(self, self._engines.close).atexit = False

    def status(self) -> Status:
        """Answers from memory. From the first call on, an idle client probes every second."""
        status = Status(self._engines.current().is_connected(), [], [], [])
        for tenure in self._tenures.copy() | self._expired.copy():
            if tenure.is_working and not tenure.claim.is_offer:
                valid = status.leading if tenure.claim.is_term else status.holding
                (status.overdue if tenure.check() else valid).extend(tenure.claim.names)
        for names in status.holding, status.leading, status.overdue:
            names.sort()
        return status

    def _assert_open(self) -> None:
        if self._engines.is_closed:
            raise ClientClosedError()

    def _call[T](self, work: Callable[[Connection], Awaitable[T]]) -> Outcome[T]:
        return self._engines.current().call(work)

    def _tenure(self, claim: Claim, caller: Caller) -> Tenure:
        return Tenure(claim, self._engines.settings, caller)

    def _begin(self, tenure: Tenure) -> Latch:
        tenure.report.waiting()
        self._tenures.add(tenure)
        # The listener also keeps this client from being collected, which would close it.
        tenure.left.listen(lambda: self._forget(tenure))
        self._engines.current().submit(tenure)
        return tenure.decided

    def _forget(self, tenure: Tenure) -> None:
        if tenure.is_working:
            self._expired.difference_update([e for e in self._expired.copy() if not e.is_working])
            self._expired.add(tenure)
        self._tenures.discard(tenure)

    def _disown(self, caller: Caller, has_raised: bool) -> list[Tenure]:
        """At the end of `with client`, the caller is done with what it has acquired.

        That is not so after an exception, which may have interrupted the work.
        Returns what to release now. Other work may have the other holds, so `close` waits for them.
        """
        if has_raised:
            return []
        own = [each for each in self._tenures.copy() if each.caller == caller]
        acquired = [each for each in own if each.entry == "acquire"]
        for tenure in acquired:
            tenure.is_abandoned = bool(tenure.start and tenure.start.caller_worked_alone())
            tenure.is_disowned = tenure.is_abandoned or others_may_run()
        return [each for each in acquired if each.token and not each.hold()]

    def _close(self, *callers: Caller) -> Latch | None:
        """Returns what to wait for. A caller inside a block would wait for itself."""
        self._engines.close()
        for tenure in self._tenures.copy():
            if tenure.entry == "acquire":
                release_before_exit(tenure)
        is_inside = any(
            each.caller in callers and each.is_open and not each.is_disowned
            for each in self._tenures.copy()
        )
        return None if is_inside else self._engines.current().ended


def ends_lead(tenure: Tenure | None, error: Exception) -> bool:
    """After the signal, any error is the work's way to stop."""
    if tenure is None:
        return True
    if tenure.token:
        return not tenure.was_stopped()
    if isinstance(error, UnreachableError):
        cannot_campaign(log, tenure.claim.name, error)
    return not isinstance(error, UnreachableError | ClientClosedError)
