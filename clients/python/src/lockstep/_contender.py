"""etcd's lock recipe. A contender puts a key under NAME/. The key with the lowest create revision
holds, and that revision is its token. No lease or key is used twice, so a late request is harmless.
"""

import asyncio
import re
from base64 import b64decode, b64encode
from collections.abc import Callable
from contextlib import suppress
from math import ceil, inf
from time import monotonic

from ._arguments import Claim
from ._connection import PAUSE, Connection
from ._errors import ClientError, LockBusyError, RefusedError, UnreachableError
from ._lease import Lease
from ._session import Json

LEASE_IN_KEY = re.compile(rb"/([\da-f]{1,16})(?:-\d{1,9})?\Z")
# A shorter hold needs no watch: its release shows whether it has lasted.
WATCH_AFTER = 0.05
LEAVE_MIN, LEAVE_MAX = 1, 5


def encode(text: str) -> str:
    return b64encode(text.encode()).decode()


def is_nested(name: str, kv: Json) -> bool:
    """The key of a nested lock is further down, and named after its lease. All others contend."""
    match = LEASE_IN_KEY.search(b64decode(kv["key"]), len(name.encode()) + 1)
    return match is not None and int(match[1], 16) == int(kv.get("lease", 0)) != 0


class Contender:
    """One attempt to reach the head of a queue, and its key until the release."""

    def __init__(self, connection: Connection, claim: Claim, wake: Callable[[], None]) -> None:
        self.lease: Lease | None = None
        self.token = 0
        self.is_removed = False
        # Another client writes the key again to ask for a step-down.
        self.is_rewritten = False
        self._connection, self._claim, self._wake = connection, claim, wake
        self._key = ""
        self._revision = 0
        self._limit = 2

    async def acquire(self, give_up_at: float) -> bool:
        """Returns False if the key or the lease was lost before the grant."""
        connection, claim = self._connection, self._claim
        busy = LockBusyError(f"{claim.name!r} is taken after a wait of {claim.wait} s")
        # A caller that will not wait stays out of the queue, where it would make others look busy.
        if claim.wait == 0 and self._older(await self._read({"success": [self._queue()]})):
            raise busy
        grant = await connection.call("lease/grant", {"TTL": ceil(claim.ttl)})
        self.lease = lease = Lease(connection, grant, claim.margin, self._wake)
        older = await self._join(lease)
        while not (self.is_removed or self.is_rewritten or lease.is_gone):
            if older and monotonic() >= give_up_at:
                raise busy
            if monotonic() >= lease.safe_until:
                await self._confirmation(lease)
            elif older:
                await connection.change([older[0], self._key], self._revision, give_up_at)
            elif older is not None:
                return True
            try:
                older = self._older(await self.look(self._queue()))
            except UnreachableError:
                if monotonic() >= min(lease.safe_until, give_up_at):
                    raise
                older = None
        return False

    async def look(self, *others: Json) -> list[Json]:
        """Reads the key, and `others` at the same revision."""
        ranges = await self._read({"success": [{"request_range": {"key": self._key}}, *others]})
        self._note(ranges[0].get("kvs"))
        return ranges

    async def follow(self) -> None:
        await asyncio.sleep(WATCH_AFTER)
        while not self.is_removed:
            await self._connection.change([self._key], self._revision, inf)
            try:
                await self.look()
            except ClientError:
                await asyncio.sleep(PAUSE)
            self._wake()

    async def leave(self) -> asyncio.Task[None] | None:
        """Sets `is_removed` if the key was certainly gone before. Returns the clean-up."""
        if self.lease is None:
            return None
        self.lease.renewals.cancel()
        request = {"success": [{"request_delete_range": {"key": self._key, "prev_kv": True}}]}
        limit = min(max(self.lease.expires_at - monotonic(), LEAVE_MIN), LEAVE_MAX)
        with suppress(ClientError, TimeoutError):
            answer = await asyncio.wait_for(self._connection.call("kv/txn", request), limit)
            # A second attempt may find the first one's deletion.
            if not answer.is_repeated:
                self._note(answer.reply["responses"][0]["response_delete_range"].get("prev_kvs"))
        return self._connection.spawn(self.lease.revoke())

    async def _join(self, lease: Lease) -> list[str] | None:
        self._key = key = encode(f"{self._claim.name}/{lease.id:x}")
        put = {"key": key, "value": encode(self._claim.value), "lease": str(lease.id)}
        is_new = {"key": key, "target": "CREATE", "result": "EQUAL", "create_revision": 0}
        reads = [{"request_range": {"key": key}}, self._queue()]
        request = {"compare": [is_new], "success": [{"request_put": put}, *reads], "failure": reads}
        try:
            ranges = await self._read(request)
        except RefusedError as error:
            if not str(error).endswith("requested lease not found"):
                raise
            lease.is_gone = True
            return None
        self.token = int(ranges[0]["kvs"][0]["create_revision"])
        self._note(ranges[0]["kvs"])
        return self._older(ranges)

    async def _confirmation(self, lease: Lease) -> None:
        """A waiter keeps its position through an outage if its lease survives."""
        give_up_at = monotonic() + self._connection.settings.timeout
        while monotonic() >= lease.safe_until and not lease.is_gone:
            if monotonic() >= give_up_at:
                raise self._connection.unreachable()
            await asyncio.sleep(PAUSE)

    async def _read(self, request: Json) -> list[Json]:
        reply = (await self._connection.call("kv/txn", request)).reply
        self._revision = int(reply["header"]["revision"])
        return [each["response_range"] for each in reply["responses"] if "response_range" in each]

    def _queue(self) -> Json:
        name = self._claim.name
        keys = {"key": encode(f"{name}/"), "range_end": encode(f"{name}0")}
        newest = {"sort_target": "CREATE", "sort_order": "DESCEND", "limit": self._limit}
        return {"request_range": {**keys, **newest, "max_create_revision": self.token}}

    def _older(self, ranges: list[Json]) -> list[str] | None:
        """The nearest older contenders. None if other keys have filled the read's limit."""
        older = [
            kv["key"]
            for kv in ranges[-1].get("kvs", [])
            if int(kv["create_revision"]) < (self.token or inf)
            and not is_nested(self._claim.name, kv)
        ]
        if older or not ranges[-1].get("more"):
            return older
        self._limit *= 32
        return None

    def _note(self, own: list[Json] | None) -> None:
        if not own or int(own[0]["create_revision"]) != self.token:
            self.is_removed = True
        elif int(own[0]["version"]) > 1:
            self.is_rewritten = True
