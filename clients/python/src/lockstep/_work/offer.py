"""An instance holds an offer, follows the order that answers it, and offers again after a loss."""

import json
import os
from collections.abc import Awaitable, Callable
from contextlib import closing, suppress
from functools import partial
from typing import Any

from .._config import BaseConfig
from .._connection import Connection
from .._errors import ClientClosedError, RefusedError
from .._etcd import CHECK_OFFER, Fields, Message
from .._native import Latch
from .._tenure import Tenure
from .recipe import Recipe, Stopped, first_of, object_in


class Order:
    """Its revision is 0 while there is none."""

    def __init__(self, kv: Message = None) -> None:
        self.revision: int = kv.mod_revision if kv else 0
        self.fields: Fields = {}
        if kv:
            self.fields = object_in(kv.value) or {"refused": f"{kv.key.decode()!r} is no order."}
        # Is set when the order goes or changes.
        self.outdated = Latch()


class Offer:
    def __init__(self, id: str, tenure: Tenure) -> None:
        self.id, self.tenure, self.order = id, tenure, Order()

    def see(self, keys: dict[str, Message]) -> None:
        if (order := Order(keys.get(""))).revision != self.order.revision:
            before, self.order = self.order, order
            before.outdated.set()


# Acts on an order. The latch is set when the order is outdated or the offer is stopping.
# If it returns before that, it is called again.
Obey = Callable[[Offer, Order, Latch], Awaitable[None]]


def to_json(fields: dict[str, Any]) -> str:
    """The cluster refuses nulls."""
    given = {name: value for name, value in fields.items() if value is not None}
    return json.dumps(given, separators=(",", ":"))


async def serve(recipe: Recipe, fields: Fields, orders: str, obey: Obey) -> None:
    """Runs until the recipe stops. The order's key begins with `orders`."""

    async def check(connection: Connection) -> None:
        if not connection.proven:  # A server that lacks etcd's methods is only a wrong endpoint.
            await connection.probe()
        put = {"key": recipe.folder.encode(), "value": value.encode()}
        await connection.call(CHECK_OFFER, {"success": [{"put": put}]})

    value = to_json(fields | {"owner": recipe.claim.value})
    recipe.client._assert_open()
    with recipe.client._engines.closed.calling(recipe.stop.set):
        with suppress(Stopped, ClientClosedError):
            await recipe.persist(partial(recipe.send, check, recipe.stop), recipe.stop)
        while not recipe.stop.is_set:
            with suppress(Stopped, ClientClosedError):
                await hold_offer(recipe, value, orders, obey)
    if recipe.failure:
        raise recipe.failure


async def hold_offer(recipe: Recipe, value: str, orders: str, obey: Obey) -> None:
    id = os.urandom(8).hex()  # An order from before a loss is for another id.
    async with recipe.hold(f"{recipe.folder}instances/{id}", recipe.stop, value) as hold:
        offer = Offer(id, tenure := hold._tenure)
        keys = BaseConfig(recipe.client, recipe.folder + orders + id, offer.see, lambda kv: kv)
        keys._start_from(None)
        with closing(keys):
            while not tenure.is_stopping():
                if refusal := (order := offer.order).fields.get("refused"):
                    raise RefusedError(refusal)
                with first_of(order.outdated, tenure.stopping) as unwanted, suppress(Stopped):
                    await obey(offer, order, unwanted)
        if tenure.alarm in ("unconfirmed", "removed"):
            recipe.warn(f"has lost its offer, and will make another. {tenure.error(tenure.alarm)}")
