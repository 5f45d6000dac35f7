"""Finds the leader of an election."""

from typing import NamedTuple

from ._connection import Connection
from ._etcd import OLDEST_FIRST, RANGE, Message, prefix_range
from ._queue import WIDER, contends


class Leader(NamedTuple):
    """The leader of an election, or the holder of a lock."""

    value: str
    """The `value` of `lead`, or the `owner` of `lock`."""
    token: int
    """Its fencing token."""


def candidate_in(name: str, kv: Message) -> Leader | None:
    if not contends(name, kv):
        return None
    return Leader(kv.value.decode(errors="replace"), kv.create_revision)


def oldest(candidates: dict[str, Leader | None]) -> Leader | None:
    return min(filter(None, candidates.values()), key=lambda each: each.token, default=None)


async def read_leader(name: str, connection: Connection) -> Leader | None:
    request = prefix_range(f"{name}/") | OLDEST_FIRST | {"limit": 1}
    while True:
        reply = (await connection.call(RANGE, request)).reply
        for kv in reply.kvs:
            if leader := candidate_in(name, kv):
                return leader
        if not reply.more:
            return None
        request["limit"] *= WIDER
