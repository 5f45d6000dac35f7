"""Contenders with the same TTL and margin share a lease.

The cluster starts a TTL no earlier than the request was sent, and never ends a lease early.
So a lease lives at least until the send time of its last confirmed renewal plus the TTL.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from math import ceil, inf
from typing import NamedTuple

from ._arguments import Claim
from ._clock import monotonic
from ._connection import ATTEMPT, PAUSE, Connection
from ._errors import ClientError, RefusedError, UnreachableError
from ._etcd import GRANT, KEEP_ALIVE, REVOKE, TIME_TO_LIVE, TXN, Fields
from ._session import Reply, Session

# Of (TTL - margin). That is a quarter of the TTL with the default margin.
RENEWAL_SHARE = 3 / 8
# A hold starts within this share after a renewal, so that it has nearly all of the TTL.
FRESH_SHARE = 1 / 20
IDLE_MAX = 5
# The server recognizes numbers of up to nine digits.
NUMBER_MAX = 999_999_999
CLEAN_UP_MAX = 1


class Lease:
    def __init__(self, connection: Connection, ttl: int, margin: float | None) -> None:
        self.id, self.sent_at = 0, -inf
        # From then on, only the margin is left.
        self.safe_until = -inf
        self.is_gone = False
        # It takes no new contenders, and is revoked after its last one.
        self.is_retired = False
        # Contenders so far, and the number of names of those that have not left.
        self.number = self.users = 0
        self.keys: set[bytes] = set()
        self._audited: Session | None = None
        # The lease is renewed while it has a listener. Each is called after every renewal.
        self.listeners: set[Callable[[], None]] = set()
        self._connection, self._ttl, self._margin = connection, ttl, margin
        self._granting = asyncio.Lock()
        self._sweeps: list[asyncio.Task[None]] = []
        self._renewal: asyncio.Task[None] | None = None
        self._used_at, self._wake = monotonic(), Reply()

    @property
    def expires_at(self) -> float:
        return 0 if self.is_gone else self.sent_at + self._ttl

    @property
    def _window(self) -> float:
        return self._ttl - (self._margin or self._ttl / 3)

    async def prepare(self, since: float) -> None:
        """Grants or refreshes it. Callers take turns, so a cancelled one fails no other."""
        if not self.id:
            await self._grant(since)
        self.freshen(monotonic())

    async def _grant(self, since: float) -> None:
        async with self._granting:
            if not self.id:
                grant = await self._connection.call(GRANT, {"ttl": self._ttl}, since=since)
                self.id, self._ttl = grant.reply.id, grant.reply.ttl
                self._confirm(grant.sent_at)
                self._audited = grant.session
                self._wake.settle(None)

    def freshen(self, due_at: float) -> bool:
        """Whether a hold that is due then may start. Renews early, so that few have to wait."""
        age, limit = due_at - self.sent_at, self._window * FRESH_SHARE
        if age > limit / 2:
            self._start_renewal()
        return age <= limit

    def free(self, keys: list[bytes], count: int) -> None:
        self.keys.difference_update(keys)
        self.users, self._used_at = self.users - count, monotonic()
        if self.is_retired:
            self._wake.settle(None)

    def retire(self) -> None:
        self.is_retired = True
        self._wake.settle(None)

    def gone(self) -> None:
        self.is_gone = True
        self._notify()
        self.retire()

    def sweep(self, keys: list[bytes], may_return: bool) -> None:
        """Deletes keys that were left behind, which would last as long as other holds do."""
        self.retire()
        self._sweeps.append(self._connection.spawn(self._sweep(keys, may_return)))

    async def run(self) -> None:
        self._connection.renewals.add(self._renew_early)
        while self.users or not (self.is_retired or monotonic() >= self._used_at + IDLE_MAX):
            due_in = self.sent_at + self._window * RENEWAL_SHARE - monotonic()
            if due_in <= 0 and self.id:
                self._start_renewal()
            self._wake = Reply()
            await self._wake.within(min(due_in, IDLE_MAX) if due_in > 0 else IDLE_MAX)
        self.is_retired = True
        self._connection.renewals.discard(self._renew_early)
        for task in filter(None, [self._renewal, *self._sweeps]):
            task.cancel()
        await self._revoke()

    def _confirm(self, sent_at: float) -> None:
        self.sent_at, self.safe_until = sent_at, sent_at + self._window

    def _notify(self) -> None:
        self._wake.settle(None)
        for listener in list(self.listeners):
            listener()

    def _renew_early(self) -> bool:
        if is_renewed := bool(self.id and self.listeners and not self.is_gone):
            self._start_renewal()
        return is_renewed

    def _start_renewal(self) -> None:
        if self._renewal is None or self._renewal.done():
            self._renewal = self._connection.spawn(self._renew())

    async def _renew(self) -> None:
        patience = min(self._window / 5, ATTEMPT)
        while self.listeners and not self.is_gone:
            try:
                answer = await self._connection.call(KEEP_ALIVE, {"id": self.id}, patience=patience)
            except ClientError:
                await asyncio.sleep(PAUSE)
                continue
            if answer.reply.ttl <= 0:
                return self.gone()
            self._confirm(answer.sent_at)
            if answer.session is not self._audited:
                self._connection.spawn(self._audit())
            return self._notify()

    async def _audit(self) -> None:
        """A new connection may lead to a restored cluster, which has released keys again."""
        with suppress(ClientError):
            answer = await self._connection.call(TIME_TO_LIVE, {"id": self.id, "keys": True})
            for key in set(answer.reply.keys) - self.keys:
                if b"/%x-" % self.id in key:
                    await self._connection.call(TXN, {"success": [{"delete": {"key": key}}]})
            self._audited = answer.session

    async def _sweep(self, keys: list[bytes], may_return: bool) -> None:
        request = {"success": [{"delete": {"key": key}} for key in keys]}
        while True:
            try:
                answer = await self._connection.call(TXN, request)
                if not may_return:
                    return
                await answer.change(keys, inf)
            except ClientError:
                await asyncio.sleep(ATTEMPT)

    async def _revoke(self) -> None:
        """Deletes the keys that are still there, and makes a late join fail.

        It keeps trying after `expires_at`, because a lease does not age while the cluster is down.
        """
        with suppress(RefusedError):
            while self.id and not self.is_gone:
                with suppress(UnreachableError):
                    await self._connection.call(REVOKE, {"id": self.id})
                    return


class Successor(NamedTuple):
    """A waiter's next read, which goes before and after the deletions of a release."""

    own_reads: list[Fields]
    queues: list[Fields]
    # Gets the release's answer, or None if the waiter must read by itself.
    reply: Reply


class Leases:
    def __init__(self, connection: Connection) -> None:
        self.connection = connection
        # Each key of this client's contenders, with the one that waits directly behind it.
        self.successors: dict[bytes, Successor | None] = {}
        self._newest: dict[tuple[int, float | None], Lease] = {}
        self._running: set[asyncio.Task[None]] = set()

    def take(self, claim: Claim) -> tuple[Lease, str]:
        """Returns a lease, and what follows its id in the contender's key."""
        room = self.connection.proven.keys_per_lease if self.connection.proven else 0
        terms, count = (ceil(claim.ttl), claim.margin), len(claim.names)
        if lease := self._newest.get(terms):
            is_stale = lease.id and monotonic() >= lease.safe_until
            if is_stale or lease.users + count > room or lease.number >= NUMBER_MAX:
                lease.retire()
        if lease is None or lease.is_retired:
            lease = self._newest[terms] = Lease(self.connection, *terms)
            lease.is_retired = room == 0
            self._running.add(task := self.connection.spawn(self._run(lease, terms)))
            task.add_done_callback(self._running.discard)
        lease.users, lease.number = lease.users + count, lease.number + 1
        return lease, f"-{lease.number}" if room else ""

    async def close(self) -> None:
        for lease in self._newest.values():
            lease.retire()
        if self._running:
            await asyncio.wait(self._running, timeout=CLEAN_UP_MAX)

    async def _run(self, lease: Lease, terms: tuple[int, float | None]) -> None:
        await lease.run()
        if self._newest.get(terms) is lease:
            del self._newest[terms]
