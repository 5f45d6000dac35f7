"""Releases a closed client's holds from `acquire` before the process exits.

`close` cannot wait for its caller's own hold or release it, because the caller may be a signal
handler that has interrupted the work. At the exit, that work is over.
"""

import atexit
import sys
import threading

from ._clock import monotonic
from ._native import THREAD_NAME, gevent
from ._tenure import RELEASE_MAX, Tenure

unreleased: set[Tenure] = set()


def release_before_exit(tenure: Tenure) -> None:
    unreleased.add(tenure)
    tenure.left.listen(lambda: unreleased.discard(tenure))


def may_still_work() -> bool:
    """A daemon thread, greenlet or child process runs on during the exit, and may use a hold."""
    others = set(threading.enumerate()) - {threading.current_thread()}
    processes = sys.modules.get("multiprocessing")
    has_children = processes and processes.active_children()
    return bool(gevent() or has_children) or any(thread.name != THREAD_NAME for thread in others)


# Registered at import, so that it runs after the exit handlers that the program adds later.
@atexit.register
def release_all() -> None:
    own = [tenure for tenure in unreleased.copy() if not tenure.is_inherited]
    if not own or may_still_work():
        return
    deadline = monotonic() + RELEASE_MAX
    for tenure in own:
        tenure.release()
    for tenure in own:
        tenure.left.wait(deadline - monotonic())
