"""etcd's lock recipe. A contender puts a key under NAME/. The key with the lowest create revision
holds, and that revision is its token. No key is used twice, so a late release is harmless.

A claim of several names joins all queues in one transaction. Any two contenders then have the
same order in every queue, so none can wait for each other.

If the next waiter belongs to the same client, the release also carries that waiter's next read.
"""

import asyncio
from contextlib import suppress
from math import inf

from ._arguments import Claim
from ._clock import monotonic
from ._connection import PAUSE, Answer
from ._errors import ClientError, LockBusyError, RefusedError, UnreachableError
from ._etcd import NEWEST_FIRST, TXN, Fields, Message, created_at, prefix_range
from ._lease import Lease, Leases, Successor
from ._native import Latch
from ._queue import WIDER, blocked_by_data, blockers_of, contends, is_data
from ._session import SILENCE, Reply

# A shorter hold needs no watch: its release shows whether it has lasted.
WATCH_AFTER = 0.05
# For so long, a waiter behind another contender of its client needs no watch either.
HAND_OVER_WITHIN = 1
LEAVE_MIN, LEAVE_MAX = 1, 5


class Contender:
    """One attempt to reach the head of the queues, and its keys until the release."""

    _last_read: Answer

    def __init__(self, leases: Leases, claim: Claim) -> None:
        self.lease: Lease | None = None
        self.keys: list[bytes] = []
        self.token = 0
        self.is_removed = False
        # Another client writes the key again to ask for a step-down.
        self.is_rewritten = False
        # The holder waits for this. It is settled when the keys or the lease may have changed.
        self.changed = Reply()
        self._leases, self._connection = leases, leases.connection
        self._claim = claim
        # This many of the nearest older contenders decide about the claim.
        self._depth = claim.permits or 1
        self._limit = self._depth + 1
        self._renewed = Reply()
        self._has_unanswered_join = False

    async def acquire(self, give_up_at: float) -> bool:
        """Returns False if the key or the lease was lost before the grant."""
        claim, since = self._claim, monotonic()
        # A caller that will not wait stays out of the queue, where it would make others look busy.
        if claim.wait == 0 and not claim.permits and self._older(await self._read(self._queues())):
            raise self._busy()
        if not self._connection.proven:  # The first answer says whether leases can be shared.
            await self._connection.probe()
        lease, suffix = self._leases.take(claim)
        self.lease = lease
        lease.listeners.add(self._on_lease)
        await lease.prepare(since)
        self.keys = [f"{name}/{lease.id:x}{suffix}".encode() for name in claim.names]
        lease.keys.update(self.keys)
        self._leases.successors.update(dict.fromkeys(self.keys))
        older, due_at = await self._join(lease), inf
        while not (self.is_removed or self.is_rewritten or lease.is_gone):
            if older and monotonic() >= give_up_at:
                raise self._busy()
            if monotonic() >= lease.safe_until:
                # A waiter keeps its position through an outage if its lease survives.
                await self._renewal()
            elif older:
                if answer := await self._await_turn(older, give_up_at):
                    self._last_read = answer
                    self._note(self._own_in(answer.reply))
                    older = self._older(answer.reply)
                    continue
            elif older is not None:
                # The time is fixed, so that slow renewals cannot put the hold off for ever.
                due_at = min(due_at, monotonic())
                if lease.freshen(due_at):
                    return True
                await self._renewal()
            try:
                older = self._older(await self._look(*self._queues()))
            except UnreachableError:
                if monotonic() >= min(lease.safe_until, give_up_at):
                    raise
                older = None
        return False

    async def follow(self) -> None:
        while not self.is_removed:
            await self._last_read.change(self.keys, inf)
            try:
                await self._look()
            except ClientError:
                await asyncio.sleep(PAUSE)
            self.changed.settle(None)

    def stop_renewing(self) -> None:
        if self.lease:
            self.lease.listeners.discard(self._on_lease)

    async def leave(self) -> bool:
        """Returns whether the keys are gone. Sets `is_removed` if one was certainly gone before."""
        self.stop_renewing()
        lease, self.lease = self.lease, None
        if lease is None:
            return True
        may_remain = self.token > 0 or self._has_unanswered_join
        waiters = self._take_successors()
        try:
            if may_remain:
                limit = min(max(lease.expires_at - monotonic(), LEAVE_MIN), LEAVE_MAX)
                with suppress(ClientError, TimeoutError):
                    async with asyncio.timeout(limit):
                        await self._delete(waiters[0] if waiters else None)
                    may_remain = False
        finally:
            for waiter in waiters:
                waiter.reply.settle(None)
            if may_remain or self._has_unanswered_join:
                lease.sweep(self.keys, may_return=self._has_unanswered_join)
            lease.free(self.keys, len(self._claim.names))
        return not may_remain

    async def _await_turn(self, older: list[bytes], give_up_at: float) -> Answer | None:
        """Waits until the queue may have changed. Returns the next read, if a release made it."""
        successors, key = self._leases.successors, older[0]
        if len(older) == 1 and key in successors and not successors[key]:
            successors[key] = own = Successor(self._own_reads(), self._queues(), Reply())
            try:
                outcome = await own.reply.within(min(give_up_at - monotonic(), HAND_OVER_WITHIN))
            finally:
                if key in successors:
                    successors[key] = None
            if outcome is not SILENCE:
                return outcome if isinstance(outcome, Answer) else None
        queue = prefix_range(f"{self._claim.name}/") if len(older) > 1 else None
        await self._last_read.change([*older, *self.keys], give_up_at, queue)
        return None

    async def _delete(self, waiter: Successor | None) -> None:
        steps: list[Fields] = [{"delete": {"key": key, "prev_kv": True}} for key in self.keys]
        if waiter:
            steps = [*waiter.own_reads, *steps, *waiter.queues]
        repeated = Latch()
        answer = await self._connection.call(TXN, {"success": steps}, on_unanswered=repeated.set)
        if waiter:
            waiter.reply.settle(answer)
        deleted = [kv for each in answer.reply.responses for kv in each.delete.prev_kvs]
        # A second attempt may find the first one's deletion of all keys.
        if deleted or not repeated.is_set:
            self._note(deleted)

    async def _join(self, lease: Lease) -> list[bytes] | None:
        def on_unanswered() -> None:
            """The request may be applied at any later time, even after the release."""
            self._has_unanswered_join = True
            lease.retire()

        value, queues = self._claim.value.encode(), self._queues()
        puts = [{"put": {"key": key, "value": value, "lease": lease.id}} for key in self.keys]
        request = {
            "compare": [created_at(key, 0) for key in self.keys],
            "success": puts + queues,
            "failure": self._own_reads() + queues,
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
        else:  # An earlier attempt has put the keys.
            own = self._own_in(reply)
            self.token = own[0].create_revision
            self._note(own)
        return self._older(reply)

    async def _renewal(self) -> None:
        self._renewed = Reply()
        if await self._renewed.within(self._connection.settings.timeout):
            raise self._connection.unreachable()

    def _on_lease(self) -> None:
        self._renewed.settle(None)
        if self.lease and self.lease.is_gone:
            self.changed.settle(None)

    async def _look(self, *others: Fields) -> Message:
        """Reads the keys, and `others` at the same revision."""
        reply = await self._read([*self._own_reads(), *others])
        self._note(self._own_in(reply))
        return reply

    def _own_reads(self) -> list[Fields]:
        return [{"range": {"key": key}} for key in self.keys]

    def _own_in(self, reply: Message) -> list[Message]:
        return [kv for each in reply.responses[: len(self.keys)] for kv in each.range.kvs]

    async def _read(self, ranges: list[Fields]) -> Message:
        self._last_read = await self._connection.call(TXN, {"success": ranges})
        return self._last_read.reply

    def _queues(self) -> list[Fields]:
        nearest = NEWEST_FIRST | {"limit": self._limit, "max_create_revision": self.token}
        return [{"range": prefix_range(f"{name}/") | nearest} for name in self._claim.names]

    def _older(self, reply: Message) -> list[bytes] | None:
        """The blockers in the first busy queue. None if other keys have filled a read's limit."""
        names = self._claim.names
        # It is raised once no contender is ahead. Until then, a holder may yet delete the key.
        refusal: RefusedError | None = None
        for name, result in zip(names, reply.responses[-len(names) :], strict=True):
            before = [kv for kv in result.range.kvs if kv.create_revision < (self.token or inf)]
            older = [kv for kv in before if contends(name, kv)]
            if data := next(filter(is_data, before), None):
                refusal = blocked_by_data(name, data)
            if result.range.more and len(older) < self._depth:
                self._limit *= WIDER
                return None
            if blockers := blockers_of(self._claim, older[: self._depth]):
                return blockers
        if refusal:
            raise refusal
        return []

    def _note(self, found: list[Message]) -> None:
        versions = [kv.version for kv in found if kv.create_revision == self.token]
        if len(versions) < len(self.keys):
            self.is_removed = True
            for waiter in self._take_successors():
                waiter.reply.settle(None)
        elif max(versions) > 1:
            self.is_rewritten = True

    def _take_successors(self) -> list[Successor]:
        return [each for key in self.keys if (each := self._leases.successors.pop(key, None))]

    def _busy(self) -> LockBusyError:
        return LockBusyError(f"{self._claim.name!r} is taken after a wait of {self._claim.wait} s")
