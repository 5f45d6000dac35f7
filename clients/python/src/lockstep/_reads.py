"""Linearizable reads of a key and of an election."""

from typing import NamedTuple

from ._connection import Connection
from ._contender import WIDER, is_nested
from ._etcd import OLDEST_FIRST, RANGE, prefix_range


class Leader(NamedTuple):
    """The leader of an election, or the holder of a lock."""

    value: str
    """The `value` of `lead`, or the `owner` of `lock`."""
    token: int
    """Its fencing token."""


async def read_key(key: str, connection: Connection) -> bytes | None:
    kvs = (await connection.call(RANGE, {"key": key.encode()})).reply.kvs
    return kvs[0].value if kvs else None


async def read_leader(name: str, connection: Connection) -> Leader | None:
    request = prefix_range(f"{name}/") | OLDEST_FIRST | {"limit": 1}
    while True:
        reply = (await connection.call(RANGE, request)).reply
        for kv in reply.kvs:
            if not is_nested(name, kv):
                return Leader(kv.value.decode(errors="replace"), kv.create_revision)
        if not reply.more:
            return None
        request["limit"] *= WIDER
