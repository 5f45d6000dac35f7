"""When a job is due. Times are milliseconds since 1970.

The cron library only matches readings of a wall clock, as if in UTC. Libraries disagree about
summer time, so the zone is applied here, alike in every client.
"""

import re
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import NamedTuple
from zoneinfo import ZoneInfo

from cronsim import CronSim, CronSimError

from .._arguments import seconds, text

MS = timedelta(milliseconds=1)
EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
DAY = 86_400_000
EVERY_MAX = 366 * 86_400
STEPS_MAX = 60, 24, 31, 12, 7
MACROS = {
    "@hourly": "0 * * * *",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@weekly": "0 0 * * 0",
    "@monthly": "0 0 1 * *",
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
}


def field(names: str = "") -> str:
    """The grammar that all clients' libraries share."""
    value = f"([0-9][0-9]?{names})"
    item = rf"((\*|{value}-{value})(/[1-9][0-9]?)?|{value})"
    return f"{item}(,{item})*"


MONTH = field("|jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec")
WEEKDAY = field("|sun|mon|tue|wed|thu|fri|sat")
LINE = f"{field()} {field()} {field()} {MONTH} {WEEKDAY}"


class Schedule(NamedTuple):
    # Equal schedules have the same text in every client.
    text: str
    # The first due time after a time.
    next: Callable[[int], int]

    def latest(self, first: int, now: int) -> int:
        """The last due time from `first` to `now`. It bisects, because there may be millions."""
        due, end = first, now
        while self.next(due) <= end:
            if (later := self.next(middle := (due + end) // 2)) <= end:
                due = later
            else:
                end = middle
        return due


def schedule_of(every: float | None, cron: str | None, timezone: str | ZoneInfo | None) -> Schedule:
    if every is None and cron is not None and timezone is not None:
        line, zone = " ".join(text("cron", cron).lower().split()), zone_of(timezone)
        line = MACROS.get(line, line)
        return Schedule(f"{line} {zone.key}", cron_times(line, zone))
    if every is None or cron is not None or timezone is not None:
        raise TypeError("Give either every, or cron with a timezone such as 'Europe/Berlin'")
    ms = round(seconds("every", every, 1, EVERY_MAX) * 1000)
    return Schedule(f"every {ms} ms", lambda after: (after // ms + 1) * ms)


def datetime_of(time: int) -> datetime:
    return EPOCH + time * MS


def zone_of(given: str | ZoneInfo) -> ZoneInfo:
    name = text("timezone", given.key if isinstance(given, ZoneInfo) else given)
    # Abbreviations such as IST and CST each stand for several zones.
    if name == "UTC" or "/" in name:
        with suppress(KeyError, ValueError, OSError, TypeError):
            return ZoneInfo(name)
    raise ValueError(f"timezone must be like 'Europe/Berlin' or 'UTC', not {name!r}")


def matcher_of(line: str) -> Callable[[int], int]:
    """Returns the first reading after a reading that matches the line."""
    # Sunday is 7 at the end of a range such as sat-sun.
    spelled = re.sub("(?<!sun)(?<!0)-sun", "-7", line)

    def match_after(wall: int) -> int:
        return (next(CronSim(spelled, datetime_of(wall))) - EPOCH) // MS

    if not re.fullmatch(LINE, line):
        form = "minute, hour, day, month and weekday, as in '30 2 * * mon-fri'"
        raise ValueError(f"cron {line!r} must be {form}")
    *_, day, _, weekday = line.split()
    if "*" not in (day, weekday) and "*" in day + weekday:
        advice = "write them without *, as in 1-31/2"
        raise ValueError(f"cron {line!r} has both a day and a weekday, so {advice}")
    for part, most in zip(line.split(), STEPS_MAX, strict=True):
        if any(int(step) > most for step in re.findall("/([0-9]+)", part)):
            raise ValueError(f"cron {line!r} is out of range: {part} has a step above {most}")
    try:
        match_after(0)
    except CronSimError as error:
        raise ValueError(f"cron {line!r} is out of range, or matches no date: {error}") from None
    return match_after


def cron_times(line: str, zone: ZoneInfo) -> Callable[[int], int]:
    """In Berlin, `30 2 * * *` is due at 03:30 on the night that skips 02:30, and at the first 02:30
    on the night that has two. `30 * * * *` is due at both.
    """
    match_after, is_hourly = matcher_of(line), line.split()[1] == "*"

    def offset_at(time: int) -> int:
        return (datetime_of(time).astimezone(zone).utcoffset() or 0 * MS) // MS

    def offsets_near(time: int) -> list[int]:
        return [offset_at(time - DAY), offset_at(time + DAY)]

    def times_of(wall: int) -> list[int]:
        guesses = [wall - offset for offset in offsets_near(wall)]
        real = [time for time in guesses if time + offset_at(time) == wall]
        return (real if is_hourly else real[:1]) or guesses[:1]

    def due_after(after: int) -> int:
        found: list[int] = []
        wall = match_after(after + min(offsets_near(after)))
        # Near a change of the clocks, a later reading can come at an earlier time.
        while not found or wall - max(offsets_near(wall)) < min(found):
            found += [time for time in times_of(wall) if time > after]
            wall = match_after(wall)
        return min(found)

    return due_after
