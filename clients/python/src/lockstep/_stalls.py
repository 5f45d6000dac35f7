"""Reports a long hold for which other threads of the same process are blocked.

A holder can need a thread that a waiter has taken. FastAPI, for example, runs a dependency and its
handler as two jobs in a pool of 40 threads. If the dependency takes a lock and 40 more requests
wait for it, the handler never starts. In an `async def`, one blocking waiter is enough, because it
stops the event loop. The client's own thread still runs, so it would renew the lock in silence.

In both cases, the thread that took the lock is now blocked in a wait for unrelated work. That is
logged as an error, and any other long hold with blocked waiters as a warning. Neither raises,
because the holder may only be slow, on a thread that the client cannot see.
"""

from logging import ERROR, NOTSET, WARNING

from ._clock import monotonic
from ._deadlocks import Lock, locks_of
from ._log import log_later
from ._tenure import Tenure

REPORT_AFTER = 10
SLOW = "This process has held %r for %.0f s, and %d of its threads wait for that lock."
STUCK = (
    f"Probable deadlock: {SLOW} The thread that took it is now waiting too, so the holder may have "
    "no thread or event loop to run on. Use lockstep.aio in an `async def` or a FastAPI "
    "dependency, and set `wait`."
)

# All clients' old waits and holds, with the highest level that was logged for each.
watched: dict[Tenure, int] = {}


def report_stalls(tenures: list[Tenure]) -> None:
    before = monotonic() - REPORT_AFTER
    for tenure in tenures:
        if tenure.since < before and tenure not in watched and not tenure.claim.is_term:
            watch(tenure)
    if not (holds := [each for each in tenures if each.granted_at < before and each.is_open]):
        return
    waits = [each for each in watched.copy() if is_blocked(each)]
    queues: dict[Lock, list[Tenure]] = {}
    for wait in waits:
        for lock in locks_of(wait):
            queues.setdefault(lock, []).append(wait)
    for hold in holds:
        rivals = {wait for lock in locks_of(hold) for wait in queues.get(lock, [])}
        if hold in watched and (queue := outside(hold, list(rivals))):
            is_stuck = any(wait.thread == hold.thread for wait in outside(hold, waits))
            report(hold, len(queue), is_stuck)


def watch(tenure: Tenure) -> None:
    watched[tenure] = NOTSET
    tenure.left.listen(lambda: watched.pop(tenure))


def is_blocked(tenure: Tenure) -> bool:
    """A waiting asyncio task blocks no thread."""
    return not tenure.decided.is_set and tenure.caller == tenure.thread and tenure.is_open


def outside(hold: Tenure, waits: list[Tenure]) -> list[Tenure]:
    """Waits that began under the hold are nested locks, which `_deadlocks` checks."""
    return [wait for wait in waits if hold not in wait.outer]


def report(hold: Tenure, waiters: int, is_stuck: bool) -> None:
    level, event, message = (ERROR, "deadlock", STUCK) if is_stuck else (WARNING, "stall", SLOW)
    if level > watched[hold]:
        watched[hold] = level
        name, held = hold.claim.name, monotonic() - hold.granted_at
        log_later(level, event, message, name, held, waiters, name=name, token=hold.token)
