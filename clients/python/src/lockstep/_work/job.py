"""A scheduled job. Each instance sleeps by its own clock, and the record decides under the lock."""

import time
from datetime import datetime
from functools import partial
from typing import NamedTuple

from .._base import BaseHold
from .._errors import ConflictError
from .._keys import Write, read_entry
from .._native import Latch
from .host import Host, Stopped, to_json
from .record import Record, Rules, Start, Wait, record_of
from .schedule import datetime_of

# The wall clock can jump and the record can change, so no sleep is longer.
SLEEP_MAX = 60
SKEW_MS_MAX = 3_600_000


class Run(NamedTuple):
    """One attempt at a scheduled job."""

    due: datetime
    """The time that this run is for, in UTC."""
    attempt: int
    """Above 1 after a failure or an interruption."""


def now() -> int:
    return time.time_ns() // 10**6


class Job:
    def __init__(self, host: Host, rules: Rules) -> None:
        self._host, self._rules = host, rules
        self._lock, self._key = f"{host.name}.job/run", f"{host.name}.job/record"
        self._is_new = True
        # As last read or written. Each write expects it.
        self._revision = 0

    async def run(self) -> None:
        await self._host.repeat(self._turn)

    async def _turn(self) -> None:
        host = self._host
        record = await self._read(host.stop)
        if not isinstance(step := self._rules.step(record, now(), self._is_new), Wait):
            async with host.hold(self._lock, host.stop, is_brief=True) as hold:
                return await self._act(hold)
        if record["after"] > now() + SKEW_MS_MAX:
            host.warn(
                f"is recorded as done until {datetime_of(record['after'])}, so a clock is or was "
                f"wrong. Once it is right, delete the key {self._key!r}."
            )
        await host.sleep(min((step.until - now()) / 1000, SLEEP_MAX), host.stop)

    async def _act(self, hold: BaseHold) -> None:
        host, rules, tenure = self._host, self._rules, hold._tenure
        before = await self._read(tenure.stopping)
        step = rules.step(before, now(), self._is_new)
        if isinstance(step, Start) and step.pause_seconds:
            await host.sleep(step.pause_seconds, tenure.stopping)
        if isinstance(step, Wait) or tenure.is_stopping():
            return
        if not isinstance(step, Start):
            return await self._write(step, tenure.stopping)
        record = rules.started(before, step.due, host.owner, hold.token, now())
        await self._write(record, tenure.stopping)
        has_failed = await self._attempt(hold, Run(datetime_of(step.due), record["run"]["attempt"]))
        # The work was done under the hold. That stays true if an outage now ends the hold.
        await self._write(rules.ended(record, has_failed, now()), host.stop)

    async def _attempt(self, hold: BaseHold, run: Run) -> bool:
        """Returns whether the work failed. Raises if it was interrupted, which is no failure."""
        tenure = hold._tenure
        # Work that returned at once on this signal would be recorded as done.
        if tenure.is_stopping():
            raise Stopped
        try:
            await self._host.work(hold, run)
        except Exception as error:
            if tenure.is_stopping():
                raise Stopped from None
            self._host.warn(f"failed in attempt {run.attempt} for {run.due}", error)
            return True
        # Work that has released its own hold was not interrupted.
        if tenure.loss():
            raise Stopped
        return False

    async def _read(self, stop: Latch) -> Record:
        entry = await self._host.read(partial(read_entry, self._key), stop)
        self._revision = entry.revision if entry else 0
        return self._seen(record_of(entry)) if entry else {}

    def _seen(self, record: Record) -> Record:
        self._is_new = self._is_new and not self._rules.has_own_schedule(record)
        return record

    async def _write(self, record: Record, stop: Latch) -> None:
        """Raises `Stopped` if someone else has changed the record."""
        host, value = self._host, to_json(record).encode()

        async def write() -> int:
            try:
                return await host.send(partial(Write(self._key, self._revision).put, value))
            except ConflictError:
                # An attempt that got no answer may have written it.
                found = await host.send(partial(read_entry, self._key))
                if found and found.value == value:
                    return found.revision
                raise Stopped from None

        self._revision = await host.persist(write, stop)
        self._seen(record)
