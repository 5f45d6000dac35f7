"""Shared work. An order only says which partitions to ask for: their locks exclude."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from math import inf
from typing import NamedTuple

from .._arguments import text
from .._clock import monotonic
from .._errors import LockLostError, RefusedError
from .._native import Latch
from .offer import Offer, Order, serve, to_json
from .recipe import PAUSE, Recipe, Stopped, first_of, summary

REPORT_EVERY = 0.25
# Work that has lasted this long no longer counts as failing. No pause before a restart is longer.
HEALTHY_AFTER = 30


class Streak(NamedTuple):
    """A partition's failures in a row. It ends at `until`, if the work is running again."""

    length: int = 0
    error: str | None = None
    until: float = inf


HANGING = Streak(2, "The work goes on, although its hold has ended")


class Group:
    def __init__(self, recipe: Recipe) -> None:
        self._recipe = recipe
        self._offer: Offer | None = None
        self._stops: dict[int, Latch] = {}
        # Also of partitions that are no longer wanted, whose work may still run.
        self._ends: dict[int, list[Latch]] = {}
        self._streaks: dict[int, Streak] = {}
        # For each call of the work that has outlasted its hold: the partition, and when it hangs.
        self._hangs: dict[Latch, tuple[int, float]] = {}
        self._reported: object = None
        self._report_at = 0.0

    async def run(self, partitions: int, value: str, instance: str | None) -> None:
        """Ends only after all work has."""
        recipe, value = self._recipe, value if value == "" else text("value", value)
        fields = {"partitions": partitions, "value": value, "instance": instance, "reports": True}
        try:
            await serve(recipe, fields | {"ttl": round(recipe.claim.ttl * 1000)}, "to-", self._obey)
        except asyncio.CancelledError:
            recipe.cancel_spawned()
            raise
        finally:
            recipe.stop.set()
            for end in [end for ends in self._ends.values() for end in ends]:
                await recipe.wait(end)

    async def _obey(self, offer: Offer, order: Order, unwanted: Latch) -> None:
        recipe, share = self._recipe, set(order.fields.get("partitions", []))
        if offer is not self._offer:  # The partitions of the last offer have stopped with it.
            self._offer, self._stops = offer, {}
        for partition in self._stops.keys() - share:
            self._stops.pop(partition).set()
        for partition in share - self._stops.keys():
            self._stops[partition] = stop = Latch()
            earlier = [end for end in self._ends.get(partition, []) if not end.is_set]
            end = recipe.spawn(partial(self._serve, partition, offer, stop, earlier))
            self._ends[partition] = [*earlier, end]
        while True:
            await recipe.sleep(self._report_at - monotonic(), unwanted)
            self._report_at = monotonic() + REPORT_EVERY
            with suppress(LockLostError):
                await recipe.persist(partial(self._report, offer, order), unwanted)

    async def _report(self, offer: Offer, order: Order) -> None:
        """Sends a request only if the answer or the failures have changed."""
        now = monotonic()
        hanging = {n: HANGING for n, at in self._hangs.copy().values() if now >= at}
        streaks = (self._streaks.copy() | hanging).items()
        failing = {n: each for n, each in streaks if n in self._stops and now < each.until}
        counts = {partition: min(each.length, 2) for partition, each in failing.items()}
        fields = {"answer": order.fields.get("ask"), "failures": counts}
        if order.revision and self._reported != (offer.id, fields):
            self._reported = None  # The commit may be applied without an answer.
            value = to_json(fields | {"error": next((e.error for e in failing.values()), None)})
            put = {
                "key": f"{self._recipe.folder}reports/{offer.id}".encode(),
                "value": value.encode(),
            }
            commit = partial(offer.tenure.commit, writes=[{"put": put}])
            await self._recipe.send(commit, offer.tenure.stopping)
            self._reported = offer.id, fields

    async def _serve(self, partition: int, offer: Offer, stop: Latch, earlier: list[Latch]) -> None:
        recipe = self._recipe
        try:
            for end in earlier:
                await recipe.wait(end)
            with first_of(stop, offer.tenure.stopping, recipe.stop) as stop:
                while not stop.is_set:
                    with suppress(Stopped):
                        await self._attempt(partition, offer, stop)
                    failures = min(max(self._streaks.get(partition, Streak()).length, 1), 6)
                    await recipe.wait(stop, min(PAUSE * 2 ** (failures - 1), HEALTHY_AFTER))
            self._streaks.pop(partition, None)
        except BaseException as error:  # `sys.exit` would end only this thread, in silence.
            recipe.fail(error)

    @contextmanager
    def _watching_for_hang(self, partition: int, signal: Latch) -> Iterator[None]:
        """Work that outlasts its hold by a TTL keeps this instance from the partition."""
        ended = Latch()

        def note() -> None:
            self._hangs[ended] = partition, monotonic() + self._recipe.claim.ttl
            ended.listen(partial(self._hangs.pop, ended))

        try:
            with signal.calling(note):
                yield
        finally:
            ended.set()

    async def _attempt(self, partition: int, offer: Offer, stop: Latch) -> None:
        recipe, streaks, streak = self._recipe, self._streaks, self._streaks.get(partition)
        try:
            async with recipe.hold(f"{recipe.claim.name}.partition/{partition}", stop) as hold:
                if streak:
                    streaks[partition] = streak = streak._replace(until=monotonic() + HEALTHY_AFTER)
                with self._watching_for_hang(partition, hold._tenure.signal):
                    outcome, failure = await recipe.attempt(offer.tenure, hold, partition)
        except RefusedError as refusal:
            outcome, failure = "failed", refusal
        if streak and (outcome == "succeeded" or monotonic() >= streak.until):
            del streaks[partition]
        if outcome == "failed":
            streaks[partition] = Streak(
                streaks.get(partition, Streak()).length + 1, summary(failure)
            )
            recipe.warn(f"failed in partition {partition}, and will try again", failure)
        elif outcome == "lost" and not offer.tenure.check():
            recipe.warn(f"has lost partition {partition}, with token {hold.token}")
