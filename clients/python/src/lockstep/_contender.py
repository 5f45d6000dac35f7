"""etcd's lock recipe. A contender puts a key under NAME/. The key with the lowest create revision
holds, and that revision is its token. No key is used twice, so a late release is harmless.
"""

import asyncio
import re
from collections.abc import Callable
from contextlib import suppress
from math import inf

from ._arguments import Claim
from ._clock import monotonic
from ._connection import PAUSE, Answer
from ._errors import ClientError, LockBusyError, RefusedError, UnreachableError
from ._etcd import NEWEST_FIRST, TXN, Fields, Message, created_at, prefix_range
from ._lease import Lease, Leases
from ._session import Reply

LEASE_IN_KEY = re.compile(rb"/([\da-f]{1,16})(?:-\d{1,9})?\Z")
# A shorter hold needs no watch: its release shows whether it has lasted.
WATCH_AFTER = 0.05
LEAVE_MIN, LEAVE_MAX = 1, 5
# A read's limit grows by this factor when the keys of nested locks have filled it.
WIDER = 32


def is_nested(name: str, kv: Message) -> bool:
    """The key of a nested lock is further down, and named after its lease. All others contend."""
    match = LEASE_IN_KEY.search(kv.key, len(name.encode()) + 1)
    return match is not None and int(match[1], 16) == kv.lease != 0


class Contender:
    """One attempt to reach the head of a queue, and its key until the release."""

    _last_read: Answer

    def __init__(self, leases: Leases, claim: Claim, wake: Callable[[], None]) -> None:
        self.lease: Lease | None = None
        self.key, self.token = b"", 0
        self.is_removed = False
        # Another client writes the key again to ask for a step-down.
        self.is_rewritten = False
        self._leases, self._connection = leases, leases.connection
        self._claim, self._wake = claim, wake
        self._limit = 2
        self._renewed = Reply()
        self._has_unanswered_join = False

    async def acquire(self, give_up_at: float) -> bool:
        """Returns False if the key or the lease was lost before the grant."""
        claim, since = self._claim, monotonic()
        # A caller that will not wait stays out of the queue, where it would make others look busy.
        if claim.wait == 0 and self._older(await self._read(self._queue())):
            raise self._busy()
        if not self._connection.proven:  # The first answer says whether leases can be shared.
            await self._connection.probe()
        lease, suffix = self._leases.take(claim)
        self.lease = lease
        lease.listeners.add(self._on_lease)
        await lease.prepare(since)
        self.key = f"{claim.name}/{lease.id:x}{suffix}".encode()
        lease.keys.add(self.key)
        older, due_at = await self._join(lease), inf
        while not (self.is_removed or self.is_rewritten or lease.is_gone):
            if older and monotonic() >= give_up_at:
                raise self._busy()
            if monotonic() >= lease.safe_until:
                # A waiter keeps its position through an outage if its lease survives.
                await self._renewal()
            elif older:
                await self._last_read.change([older[0], self.key], give_up_at)
            elif older is not None:
                # The time is fixed, so that slow renewals cannot put the hold off for ever.
                due_at = min(due_at, monotonic())
                if lease.freshen(due_at):
                    return True
                await self._renewal()
            try:
                older = self._older(await self._look(self._queue()))
            except UnreachableError:
                if monotonic() >= min(lease.safe_until, give_up_at):
                    raise
                older = None
        return False

    async def follow(self) -> None:
        await asyncio.sleep(WATCH_AFTER)
        while not self.is_removed:
            await self._last_read.change([self.key], inf)
            try:
                await self._look()
            except ClientError:
                await asyncio.sleep(PAUSE)
            self._wake()

    def stop_renewing(self) -> None:
        if self.lease:
            self.lease.listeners.discard(self._on_lease)

    async def leave(self) -> bool:
        """Returns whether the key is gone. Sets `is_removed` if it was certainly gone before."""
        self.stop_renewing()
        lease, self.lease = self.lease, None
        if lease is None:
            return True
        may_remain = self.token > 0 or self._has_unanswered_join
        try:
            if may_remain:
                limit = min(max(lease.expires_at - monotonic(), LEAVE_MIN), LEAVE_MAX)
                with suppress(ClientError, TimeoutError):
                    async with asyncio.timeout(limit):
                        await self._delete()
                    may_remain = False
        finally:
            if may_remain or self._has_unanswered_join:
                lease.sweep(self.key, may_return=self._has_unanswered_join)
            lease.free(self.key)
        return not may_remain

    async def _delete(self) -> None:
        request = {"success": [{"delete": {"key": self.key, "prev_kv": True}}]}
        repeated = asyncio.Event()
        answer = await self._connection.call(TXN, request, on_unanswered=repeated.set)
        # A second attempt may find the first one's deletion.
        if not repeated.is_set():
            self._note(answer.reply.responses[0].delete.prev_kvs)

    async def _join(self, lease: Lease) -> list[bytes] | None:
        def on_unanswered() -> None:
            """The request may be applied at any later time, even after the release."""
            self._has_unanswered_join = True
            lease.retire()

        put = {"put": {"key": self.key, "value": self._claim.value.encode(), "lease": lease.id}}
        request = {
            "compare": [created_at(self.key, 0)],
            "success": [put, self._queue()],
            "failure": [{"range": {"key": self.key}}, self._queue()],
        }
        try:
            self._last_read = await self._connection.call(TXN, request, on_unanswered=on_unanswered)
        except RefusedError as error:
            if not str(error).endswith("requested lease not found"):
                raise
            lease.gone()
            return None
        reply = self._last_read.reply
        if reply.succeeded:
            self.token = reply.header.revision
        else:  # An earlier attempt has put the key.
            self.token = reply.responses[0].range.kvs[0].create_revision
            self._note(reply.responses[0].range.kvs)
        return self._older(reply)

    async def _renewal(self) -> None:
        self._renewed = Reply()
        if await self._renewed.within(self._connection.settings.timeout):
            raise self._connection.unreachable()

    def _on_lease(self) -> None:
        self._renewed.settle(None)
        if self.lease and self.lease.is_gone:
            self._wake()

    async def _look(self, *others: Fields) -> Message:
        """Reads the key, and `others` at the same revision."""
        reply = await self._read({"range": {"key": self.key}}, *others)
        self._note(reply.responses[0].range.kvs)
        return reply

    async def _read(self, *ranges: Fields) -> Message:
        self._last_read = await self._connection.call(TXN, {"success": ranges})
        return self._last_read.reply

    def _queue(self) -> Fields:
        keys = prefix_range(f"{self._claim.name}/") | NEWEST_FIRST
        return {"range": {**keys, "limit": self._limit, "max_create_revision": self.token}}

    def _older(self, reply: Message) -> list[bytes] | None:
        """The nearest older contenders. None if other keys have filled the read's limit."""
        queue = reply.responses[-1].range
        older = [
            kv.key
            for kv in queue.kvs
            if kv.create_revision < (self.token or inf) and not is_nested(self._claim.name, kv)
        ]
        if older or not queue.more:
            return older
        self._limit *= WIDER
        return None

    def _note(self, own: list[Message]) -> None:
        if not own or own[0].create_revision != self.token:
            self.is_removed = True
        elif own[0].version > 1:
            self.is_rewritten = True

    def _busy(self) -> LockBusyError:
        return LockBusyError(f"{self._claim.name!r} is taken after a wait of {self._claim.wait} s")
