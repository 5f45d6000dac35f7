"""A group's keys, and who should hold which partition."""

from collections.abc import Iterable
from itertools import islice
from math import inf
from typing import NamedTuple

from .._connection import Connection
from .._errors import RefusedError
from .._etcd import prefix_range
from .._keys import read_entries
from .host import is_whole, object_in

PLAN, INSTANCES = "plan", "instances/"


class Instance(NamedTuple):
    """A live instance of a group."""

    id: str
    """New whenever the instance joins."""
    owner: str
    """Its `owner`."""
    value: str
    """What it publishes."""
    partitions: list[int]
    """Its share. A partition that is moving here may still be with its last holder."""


Instances = list[Instance]


class Plan(NamedTuple):
    # 0 if there is no plan yet.
    partitions: int
    shares: dict[str, list[int]]

    def is_for(self, count: int, ids: Iterable[str]) -> bool:
        return self.partitions == count and self.shares.keys() == set(ids)

    def balanced(self, count: int, ids: list[str]) -> Plan:
        """Even shares with the fewest moves. Those who have most get the larger shares.

        So if a third instance joins [0,1,2,3] and [4,5,6], they become [0,1,2], [4,5] and [3,6].
        """
        old = self.shares if self.partitions == count else {}
        order = sorted(ids, key=lambda id: -len(old.get(id, [])))
        sizes = {id: len(range(at, count, len(ids))) for at, id in enumerate(order)}
        free = dict.fromkeys(range(count), True)
        kept = {id: [n for n in old.get(id, [])[: sizes[id]] if free.pop(n, 0)] for id in order}
        rest = iter(free)
        filled = {id: [*own, *islice(rest, sizes[id] - len(own))] for id, own in kept.items()}
        return Plan(count, {id: sorted(share) for id, share in filled.items()})


def prefix_of(group: str) -> str:
    return f"{group}.group/"


def plan_of(group: str, data: bytes) -> Plan:
    found = object_in(data)
    count, shares = found.get("partitions", 0), found.get("shares")

    def is_share(share: object) -> bool:
        return isinstance(share, list) and all(is_whole(each, 0, count - 1) for each in share)

    if is_whole(count, 1, inf) and isinstance(shares, dict) and all(map(is_share, shares.values())):
        return Plan(count, shares)
    key = prefix_of(group) + PLAN
    raise RefusedError(f"{key!r} is no group's plan. Delete it, or rename the group.")


class View:
    def __init__(self, group: str, keys: dict[str, bytes]) -> None:
        """`keys` are those under `NAME.group/`, in order and without that prefix."""
        self.plan = plan_of(group, keys[PLAN]) if PLAN in keys else Plan(0, {})
        self._members = {
            key.split("/")[1]: member
            for key, value in keys.items()
            if key.startswith(INSTANCES)
            and is_whole((member := object_in(value)).get("partitions"), 1, inf)
        }

    def instances(self) -> Instances:
        return [
            Instance(id, each.get("owner", ""), each.get("value", ""), self.plan.shares.get(id, []))
            for id, each in self._members.items()
        ]

    def count(self) -> int | None:
        """The plan's number of partitions stands for as long as a live instance has it."""
        counts: list[int] = [member["partitions"] for member in self._members.values()]
        return self.plan.partitions if self.plan.partitions in counts else next(iter(counts), None)

    def ids_with(self, count: int) -> list[str]:
        return [id for id, member in self._members.items() if member["partitions"] == count]


async def read_view(group: str, connection: Connection) -> tuple[View, int]:
    """Also returns the revision of the plan's key, or 0."""
    prefix = prefix_of(group)
    entries = await read_entries(prefix_range(prefix), connection)
    view = View(group, {entry.key.removeprefix(prefix): entry.value for entry in entries})
    return view, next((entry.revision for entry in entries if entry.key == prefix + PLAN), 0)
