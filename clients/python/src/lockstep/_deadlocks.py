"""Finds work in this process that waits for its own lock, directly or through other work.

Nothing shows whether work awaits a task that it has started, so a cycle is reported, not broken.
"""

from itertools import pairwise
from logging import ERROR

from ._clock import monotonic
from ._log import log_later
from ._tenure import Tenure

REPORT_AFTER = 1

# The endpoints and the name.
Lock = tuple[frozenset[str], str]

# All clients' long waits that began under a hold.
waits: dict[Tenure, None] = {}


def locks_of(tenure: Tenure) -> set[Lock]:
    return {(frozenset(tenure.settings.urls), name) for name in tenure.claim.names}


def report_deadlocks(tenures: list[Tenure]) -> None:
    before = monotonic() - REPORT_AFTER
    new = [each for each in tenures if each.outer and each.since < before and each not in waits]
    if not new:
        return
    for wait in new:
        add(wait)
    wanted: dict[Lock, set[Lock]] = {}
    for wait in waits.copy():
        for hold in wait.outer:
            # Another holder of a semaphore may free its permit.
            if hold.is_open and not hold.left.is_set and hold.claim.permits <= 1:
                for lock in locks_of(hold):
                    wanted.setdefault(lock, set()).update(locks_of(wait))
    starts = {lock for wait in new for lock in locks_of(wait)}
    while starts:
        if cycle := cycle_from(starts.pop(), wanted):
            starts -= set(cycle)
            steps = "; ".join(f"work under {a[1]!r} waits for {b[1]!r}" for a, b in pairwise(cycle))
            advice = "Locks are not re-entrant. Take each once and in one order, or set `wait`."
            message = "Probable deadlock: %s. %s"
            log_later(ERROR, "deadlock", message, steps, advice, name=cycle[0][1])


def add(wait: Tenure) -> None:
    waits[wait] = None
    wait.decided.listen(lambda: waits.pop(wait))


def cycle_from(start: Lock, wanted: dict[Lock, set[Lock]]) -> list[Lock] | None:
    paths, seen = [[start]], set[Lock]()
    while paths:
        path = paths.pop()
        for lock in wanted.get(path[-1], set()) - seen:
            if lock == start:
                return [*path, lock]
            seen.add(lock)
            paths.append([*path, lock])
    return None
