"""Releases a closed client's holds from `acquire` before the process exits.

`close` cannot wait for its caller's own hold or release it, because the caller may be a signal
handler that has interrupted the work. Only at the exit can it be known how that work has ended.
"""

import atexit

from ._clock import monotonic
from ._native import can_be_answered
from ._tenure import RELEASE_MAX, Tenure

unreleased: set[Tenure] = set()


def release_before_exit(tenure: Tenure) -> None:
    unreleased.add(tenure)
    tenure.left.listen(lambda: unreleased.discard(tenure))


def is_finished_with(tenure: Tenure) -> bool:
    if tenure.is_inherited or not (start := tenure.start):
        return False
    return start.program_has_returned() and start.caller_worked_alone()


def release_all() -> None:
    own = [tenure for tenure in unreleased.copy() if is_finished_with(tenure)]
    deadline = monotonic() + RELEASE_MAX
    for tenure in own:
        tenure.release()
    for tenure in own:
        tenure.left.wait(deadline - monotonic())


class LastExitHandler:
    """Releases after all other exit handlers, which may still work under a hold.

    Handlers run in reverse order, so those from before `import lockstep` run after this one is
    called. But `atexit` drops its handlers only when all have run, and threads still run then.
    """

    is_exiting = False

    def __call__(self) -> None:
        self.is_exiting = True

    def __del__(self) -> None:
        if self.is_exiting and can_be_answered():
            release_all()


atexit.register(LastExitHandler())
