"""The cluster starts a TTL no earlier than the request was sent, and never ends a lease early.
So a lease lives at least until the send time of its last confirmed renewal plus the TTL."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from time import monotonic

from ._connection import ATTEMPT, PAUSE, Answer, Connection
from ._errors import ClientError, RefusedError, UnreachableError

# Of (TTL - margin). That is a quarter of the TTL with the default margin.
RENEWAL_SHARE = 3 / 8


class Lease:
    def __init__(
        self, connection: Connection, grant: Answer, margin: float | None, wake: Callable[[], None]
    ) -> None:
        self.id = int(grant.reply["ID"])
        self.is_gone = False
        self._connection, self._sent_at, self._wake = connection, grant.sent_at, wake
        self._ttl = int(grant.reply["TTL"])
        self._window = self._ttl - (margin or self._ttl / 3)
        self.renewals = connection.spawn(self._renew())

    @property
    def expires_at(self) -> float:
        return 0 if self.is_gone else self._sent_at + self._ttl

    @property
    def safe_until(self) -> float:
        """When only the margin is left."""
        return self._sent_at + self._window

    async def revoke(self) -> None:
        """Deletes the key if it is still there, and makes a late join fail."""
        with suppress(RefusedError):
            while not self.is_gone:
                with suppress(UnreachableError):
                    await self._connection.call("lease/revoke", {"ID": str(self.id)})
                    return
                if monotonic() > self.expires_at:
                    return

    async def _renew(self) -> None:
        request, patience = {"ID": str(self.id)}, min(self._window / 5, ATTEMPT)
        while True:
            await asyncio.sleep(self._sent_at + self._window * RENEWAL_SHARE - monotonic())
            try:
                answer = await self._connection.call("lease/keepalive", request, patience)
            except ClientError:
                await asyncio.sleep(PAUSE)
                continue
            if int(answer.reply.get("TTL", 0)) <= 0:
                self.is_gone = True
                return self._wake()
            self._sent_at = answer.sent_at
