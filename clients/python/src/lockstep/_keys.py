"""Reads and writes of plain keys, outside any hold."""

import asyncio
from typing import NamedTuple

from ._arguments import text
from ._connection import Connection
from ._errors import ConflictError, UnknownOutcomeError
from ._etcd import RANGE, TXN, Fields, Message, modified_at


class Entry(NamedTuple):
    """A key, as `entry` and `list` return it."""

    key: str
    """The whole name."""
    value: bytes
    """Its content."""
    revision: int
    """The revision of its last write, for `if_revision`."""


Entries = list[Entry]


async def read_entries(keys: Fields, connection: Connection) -> Entries:
    kvs = (await connection.call(RANGE, keys)).reply.kvs
    return [Entry(kv.key.decode(errors="replace"), kv.value, kv.mod_revision) for kv in kvs]


async def read_entry(key: str, connection: Connection) -> Entry | None:
    return next(iter(await read_entries({"key": key.encode()}, connection)), None)


class Write:
    """Checks its arguments in the caller's thread, and runs on the client's."""

    def __init__(self, key: str, if_revision: int | None) -> None:
        if isinstance(if_revision, bool) or not isinstance(if_revision, int | None):
            raise TypeError(f"if_revision must be an integer, not {if_revision!r}")
        if not 0 <= (if_revision or 0) < 2**63:
            raise ValueError(f"if_revision must be an entry's revision or 0, not {if_revision}")
        self._key, self._revision = text("key", key), if_revision

    async def put(self, value: bytes, connection: Connection) -> int:
        put = {"key": self._key.encode(), "value": value}
        return int((await self._send({"put": put}, connection)).header.revision)

    async def delete(self, connection: Connection) -> bool:
        reply = await self._send({"delete": {"key": self._key.encode()}}, connection)
        return bool(reply.responses[0].delete.deleted)

    async def _send(self, operation: Fields, connection: Connection) -> Message:
        key, revision = self._key, self._revision
        compare = [] if revision is None else [modified_at(key.encode(), revision)]
        # An unanswered write is not repeated, so a probe looks for a member that answers.
        if not connection.is_connected:
            await connection.probe()
        try:
            request = {"compare": compare, "success": [operation]}
            reply = (await connection.call(TXN, request, once_if=lambda: None)).reply
        except asyncio.CancelledError:
            raise UnknownOutcomeError("the client was closed") from None
        if reply.succeeded:
            return reply
        what = f"is not at revision {revision}" if revision else "already exists"
        raise ConflictError(f"{key!r} {what}. Read its entry again, and repeat the write.")
