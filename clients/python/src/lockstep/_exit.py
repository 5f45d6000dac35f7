"""Releases a closed client's holds from `acquire` before the process exits.

`close` cannot wait for its caller's own hold or release it, because the caller may be a signal
handler that has interrupted the work. The client's thread releases the hold when `grace` ends,
but a program that exits right after `close` would stop that thread first.
"""

import atexit
import threading

from ._clock import monotonic
from ._native import THREAD_NAME, gevent
from ._tenure import RELEASE_MAX, Tenure

# Until when the exit waits for each hold.
deadlines: dict[Tenure, float] = {}


def release_before_exit(tenure: Tenure) -> None:
    deadlines.setdefault(tenure, monotonic() + tenure.settings.grace + RELEASE_MAX)
    tenure.left.listen(lambda: deadlines.pop(tenure, None))


def may_still_work() -> bool:
    """A daemon thread or a greenlet runs on during the exit, and may have been given a hold."""
    others = set(threading.enumerate()) - {threading.current_thread()}
    return bool(gevent()) or any(thread.name != THREAD_NAME for thread in others)


# Registered at import, so that it runs after the program's own exit handlers.
@atexit.register
def release_all() -> None:
    own = {tenure: at for tenure, at in deadlines.copy().items() if not tenure.is_inherited}
    if own and not may_still_work():
        for tenure in own:
            tenure.release()
    for tenure, deadline in own.items():
        tenure.left.wait(deadline - monotonic())
