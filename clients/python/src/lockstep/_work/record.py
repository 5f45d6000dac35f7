"""A job's record, and what an instance does about it. Times are milliseconds since 1970."""

from math import inf
from typing import Any, Literal, NamedTuple, get_args

from .._arguments import seconds
from .._errors import RefusedError
from .._keys import Entry
from .host import is_whole, object_in
from .schedule import DAY, Schedule

Missed = Literal["latest", "all", "none"]
Record = dict[str, Any]

# With `missed="none"`, a run may begin this late.
LATE_MAX = 60_000
# Work that kills its process each time must not block the later runs.
INTERRUPTIONS_MAX = 10
BACKOFF_SECONDS_MAX = 600
# `datetime` ends with the year 9999.
TIME_MAX = 7000 * 365 * DAY


class Wait(NamedTuple):
    until: int


class Start(NamedTuple):
    due: int
    pause_seconds: float = 0


def record_of(entry: Entry) -> Record:
    record = object_in(entry.value)
    run = record.get("run", {"due": 0, "attempt": 0, "failures": 0})
    if isinstance(run, dict):
        numbers = [
            *map(record.get, ["after", "next"]),
            *map(run.get, ["due", "attempt", "failures"]),
        ]
        if all(is_whole(number, 0, TIME_MAX) for number in numbers):
            return record
    raise RefusedError(f"{entry.key!r} is no job's record. Delete it, or rename the job.")


class Rules:
    def __init__(self, schedule: Schedule, missed: Missed, attempts: int, backoff: float) -> None:
        if missed not in get_args(Missed):
            raise ValueError(f"missed must be 'latest', 'all' or 'none', not {missed!r}")
        if not is_whole(attempts, 1, inf):
            raise ValueError(f"attempts must be an integer, 1 or more, not {attempts!r}")
        self._schedule, self._missed, self._attempts = schedule, missed, attempts
        self._backoff = seconds("backoff", backoff, 0)

    def has_own_schedule(self, record: Record) -> bool:
        return record.get("schedule") == self._schedule.text

    def step(self, record: Record, now: int, is_new: bool) -> Wait | Start | Record:
        """Returns what to do, or the record to write. A missing record is empty.

        `is_new` until the record has had this instance's schedule. Until then, it replaces another.
        """
        if not record:
            return self._settled(record, now)
        if run := record.get("run"):
            if run.get("outcome") == "retrying":
                pause = self._backoff * 2 ** min(run["failures"] - 1, 20)
                return Start(run["due"], min(pause, BACKOFF_SECONDS_MAX))
            if run["attempt"] - run["failures"] < INTERRUPTIONS_MAX:
                return Start(run["due"])
            return finished(record, run | {"outcome": "abandoned", "endedAt": now})
        # The new schedule has missed nothing while the old one was kept.
        if is_new and not self.has_own_schedule(record):
            return self._settled(record, max(record["after"], min(now, record["next"] - 1)))
        if (first := self._schedule.next(record["after"])) > now:
            return Wait(first)
        due = first if self._missed == "all" else self._schedule.latest(first, now)
        if self._missed == "none" and now - due > LATE_MAX:
            return self._settled(record, due)
        return Start(due)

    def started(self, record: Record, due: int, owner: str, token: int, now: int) -> Record:
        before = record.get("run", {"attempt": 0, "failures": 0})
        run = {"due": due, "attempt": before["attempt"] + 1, "failures": before["failures"]}
        run |= {"outcome": "running", "owner": owner, "token": token, "startedAt": now}
        return self._settled(record, due) | {"run": run}

    def ended(self, record: Record, has_failed: bool, now: int) -> Record:
        run = record["run"] | {"endedAt": now}
        if not has_failed:
            return finished(record, run | {"outcome": "succeeded"})
        run["failures"] += 1
        if run["failures"] < self._attempts:
            return record | {"run": run | {"outcome": "retrying"}}
        return finished(record, run | {"outcome": "failed"})

    def _settled(self, record: Record, after: int) -> Record:
        schedule = self._schedule
        return record | {"schedule": schedule.text, "after": after, "next": schedule.next(after)}


def finished(record: Record, last: Record) -> Record:
    return {name: value for name, value in record.items() if name != "run"} | {"last": last}
