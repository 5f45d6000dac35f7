"""A group's live instances, from its keys."""

from typing import NamedTuple

from .._connection import Connection
from .._errors import RefusedError
from .._etcd import prefix_range
from .._keys import read_entries
from .recipe import object_in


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


def instances_in(group: str, keys: dict[str, bytes]) -> Instances:
    """`keys` are those under `NAME.group/`, in order and without that prefix."""
    if not isinstance(shares := object_in(keys.get("plan", b'{"shares":{}}')).get("shares"), dict):
        key = f"{group}.group/plan"
        raise RefusedError(f"{key!r} is no group's plan. Delete it, or rename the group.")
    offers = {k.split("/")[1]: object_in(v) for k, v in keys.items() if k.startswith("instances/")}
    return [
        Instance(id, offer.get("owner", ""), offer.get("value", ""), shares.get(id, []))
        for id, offer in offers.items()
        if "partitions" in offer
    ]


async def read_instances(group: str, connection: Connection) -> Instances:
    entries = await read_entries(prefix_range(prefix := f"{group}.group/"), connection)
    return instances_in(group, {each.key.removeprefix(prefix): each.value for each in entries})
