"""A scheduled job. For each order, the instance takes the job's lock, works and reports."""

from contextlib import AsyncExitStack, suppress
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Literal, NamedTuple
from zoneinfo import ZoneInfo

from .._arguments import seconds, text
from .._base import BaseHold
from .._errors import ClientClosedError, ConflictError, RefusedError
from .._etcd import Fields
from .._keys import Write, read_entry
from .._native import Latch
from .offer import Offer, Order, serve, to_json
from .recipe import Recipe, Stopped, first_of, summary

Missed = Literal["latest", "all", "none"]

# After its report, an instance keeps its offer until that is recorded, but no longer than this.
RECORDED_WITHIN = 3


class Run(NamedTuple):
    """One attempt at a scheduled job."""

    due: datetime
    """The time that this run is for, in UTC."""
    attempt: int
    """Above 1 after a failure or an interruption."""


def job_offer(
    every: float | None,
    cron: str | None,
    timezone: str | ZoneInfo | None,
    missed: Missed,
    attempts: int,
    backoff: float,
    time_limit: float | None,
) -> Fields:
    """Checks the types, and the durations in their unit. The cluster checks the rest."""

    def ms(what: str, value: float, least: float) -> int:
        return round(seconds(what, value, least, 366 * 86_400) * 1000)

    fields: Fields = {"missed": missed, "attempts": attempts, "backoff": ms("backoff", backoff, 0)}
    fields["timeLimit"] = None if time_limit is None else ms("time_limit", time_limit, 0.001)
    if every is None and cron is not None and timezone is not None:
        zone = timezone.key if isinstance(timezone, ZoneInfo) else timezone
        return fields | {"cron": text("cron", cron), "timeZone": text("timezone", zone)}
    if every is None or cron is not None or timezone is not None:
        raise TypeError("Give either every, or cron with a timezone such as 'Europe/Berlin'")
    return fields | {"every": ms("every", every, 1)}


async def schedule(recipe: Recipe, fields: Fields) -> None:
    async def obey(offer: Offer, order: Order, unwanted: Latch) -> None:
        if not order.revision or await Attempt(recipe, order).make(offer):
            await recipe.wait(unwanted)

    await serve(recipe, fields, "run/to-", obey)


class Attempt:
    def __init__(self, recipe: Recipe, order: Order) -> None:
        self._recipe, self._order, self._has_reported = recipe, order, False
        due = datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=order.fields["due"])
        self._run = Run(due, order.fields["attempt"])
        self._title = f"attempt {self._run.attempt} for {due}"
        # That of the report. It is 0 once the run is no longer this instance's.
        self._revision = order.revision

    async def make(self, offer: Offer) -> bool:
        """Returns False if the order is still to be obeyed. Work outlasts the offer."""
        recipe = self._recipe
        try:
            async with AsyncExitStack() as stack:
                stop = stack.enter_context(first_of(self._order.outdated, recipe.stop))
                try:
                    hold = await stack.enter_async_context(recipe.hold(recipe.claim.name, stop))
                except RefusedError as refusal:
                    await self._end(0, "failed", refusal)
                else:
                    if not (offer.tenure.is_stopping() or hold._tenure.is_stopping()):
                        await self._work(offer, hold)
        finally:
            if self._has_reported and not offer.tenure.is_inherited:
                await recipe.wait(self._order.outdated, RECORDED_WITHIN)
        return self._has_reported

    async def _work(self, offer: Offer, hold: BaseHold) -> None:
        tenure = hold._tenure
        await self._report({"outcome": "running", "token": hold.token, "lock": tenure.key})
        outcome, failure = "stopped", None
        try:
            if self._revision:
                outcome, failure = await self._recipe.attempt(offer.tenure, hold, self._run)
        except BaseException as error:  # The program is ending.
            # Work that exits each time must not be repeated without limit.
            if isinstance(error, SystemExit) and not tenure.is_stopping():
                outcome = "lost"
            self._recipe.stop.set()
            raise
        finally:
            if self._revision and not tenure.is_inherited:
                with suppress(Stopped, ClientClosedError):
                    await self._end(hold.token, outcome, failure)

    async def _end(self, token: int, outcome: str, failure: BaseException | None) -> None:
        if outcome in ("failed", "lost"):
            what = "failed" if outcome == "failed" else "has lost its hold"
            self._recipe.warn(f"{what} in {self._title}", failure)
        await self._report({"outcome": outcome, "token": token, "error": summary(failure)})
        if outcome == "succeeded" and not self._revision:
            self._recipe.warn(f"has succeeded in {self._title}, but that may not count")

    async def _report(self, fields: Fields) -> None:
        recipe, key, value = self._recipe, f"{self._recipe.folder}report", to_json(fields).encode()

        async def put() -> int:
            try:
                return await recipe.send(partial(Write(key, self._revision).put, value))
            except ConflictError:  # A put that got no answer may have written it.
                found = await recipe.send(partial(read_entry, key))
                return found.revision if found and found.value == value else 0

        self._revision, self._has_reported = await recipe.persist(put, recipe.stop), True
