"""The cron library reads lines as the other clients' libraries do."""

import random
import zoneinfo
from datetime import UTC, datetime, timedelta

import pytest

from lockstep._work.schedule import schedule_of

MONTHS = ["", "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"]
WEEKDAYS = ["sun", "mon", "tue", "wed", "thu", "fri", "sat", "7"]


def field(rng, least, most, names=None, may_star=True):
    """Returns a field's text and its values."""

    def spell(value):
        return names[value] if names and rng.random() < 0.5 else str(value)

    texts, values = [], set()
    for _ in range(rng.randint(1, 2)):
        low, high = sorted(rng.randint(least, most) for _ in range(2))
        step = rng.randint(1, 4)
        choices = [
            (spell(high), [high]),
            (f"{spell(low)}-{spell(high)}", range(low, high + 1)),
            (f"{low}-{high}/{step}", range(low, high + 1, step)),
            (f"*/{step}", range(least, most + 1, step)),
        ]
        text, some = rng.choice(choices[: 3 + may_star])
        texts.append(text)
        values.update(some)
    return ",".join(texts), values


def due_times(line, start, count, zone="UTC"):
    schedule, time = schedule_of(None, line, zone), int(start.timestamp() * 1000)
    return [datetime.fromtimestamp((time := schedule.next(time)) / 1000, UTC) for _ in range(count)]


def test_random_lines_match_brute_force():
    rng = random.Random(1)
    for _ in range(300):
        has_day, has_weekday = rng.random() < 0.6, rng.random() < 0.6
        may_star = not (has_day and has_weekday)
        fields = [
            field(rng, 0, 59),
            field(rng, 0, 23),
            field(rng, 1, 29, may_star=False) if has_day else ("*", set()),
            field(rng, 1, 12, MONTHS),
            field(rng, 0, 7, WEEKDAYS, may_star) if has_weekday else ("*", set()),
        ]
        line = " ".join(text for text, _ in fields)
        minutes, hours, days, months, weekdays = (values for _, values in fields)
        start = datetime(2027, 1, 1, tzinfo=UTC) + timedelta(seconds=rng.randrange(10**8))
        expected, day = [], start.replace(hour=0, minute=0, second=0)
        while len(expected) < 20:
            is_day = day.day in days or {day.isoweekday(), day.isoweekday() % 7} & weekdays
            if day.month in months and (is_day or not (days or weekdays)):
                times = (day.replace(hour=h, minute=m) for h in hours for m in minutes)
                expected += sorted(time for time in times if time > start)
            day += timedelta(days=1)
        assert due_times(line, start, 20) == expected[:20], line


@pytest.mark.parametrize(
    ("line", "dates"),
    [
        ("0 0 29 2 *", ["2104-02-29", "2108-02-29"]),
        ("0 0 30 2 mon", ["2097-02-04", "2097-02-11"]),
        ("0 0 */15 * *", ["2097-01-16", "2097-01-31", "2097-02-01"]),
        ("0 0 * * sun-sun", ["2097-01-06", "2097-01-13"]),
        ("0 0 * * sat-sun", ["2097-01-05", "2097-01-06", "2097-01-12"]),
    ],
)
def test_rare_days(line, dates):
    times = due_times(line, datetime(2097, 1, 1, tzinfo=UTC), len(dates))
    assert [str(time.date()) for time in times] == dates


def test_a_step_beyond_its_field_is_refused():
    with pytest.raises(ValueError, match="step above 60"):
        schedule_of(None, "*/90 * * * *", "UTC")


def test_zones_need_no_files_of_the_system():
    zoneinfo.reset_tzpath([])
    try:
        zoneinfo.ZoneInfo.clear_cache()
        (time,) = due_times("0 9 * * *", datetime(2025, 7, 1, tzinfo=UTC), 1, "Europe/Berlin")
        assert time.hour == 7
        for wrong in "America/Argentina", "../x", "/etc/localtime", "Europe/Berlin/x", "a/\0":
            with pytest.raises(ValueError, match="Europe/Berlin"):
                schedule_of(None, "@daily", wrong)
    finally:
        zoneinfo.reset_tzpath()
