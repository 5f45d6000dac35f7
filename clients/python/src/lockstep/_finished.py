"""Whether a program has certainly finished with a hold from `acquire` that it did not release.

A release under running work would give the lock two holders, while a lock that is left to expire
only delays the next holder. So a release needs proof that nothing can still be working:

- The caller was not interrupted. An exception or `sys.exit` can leave a step half done, such as
  a statement that the database is still running.
- The process has no other thread or task, to which the caller may have handed the hold.
- The process has had no child since the acquire. A child that has ended proves nothing: when
  `subprocess.run` kills a shell, the shell's pipeline runs on, and is nobody's child.
"""

import asyncio
import dis
import os
import signal
import sys
import threading
from types import FrameType

from ._native import ClientThread, gevent


class Start:
    """The process as it was at an acquire."""

    def __init__(self) -> None:
        self._usage = usage_of_ended_children()
        self._program: FrameType | None = None
        if threading.current_thread() is threading.main_thread():
            self._program = sys._getframe()
            while self._program.f_back:
                self._program = self._program.f_back

    def program_has_returned(self) -> bool:
        """Whether the main program ran to its last line. A frame keeps its last instruction."""
        frame = self._program
        return frame is not None and dis.opname[frame.f_code.co_code[frame.f_lasti]] in (
            "RETURN_VALUE",
            "RETURN_CONST",
        )

    def caller_worked_alone(self) -> bool:
        if others_may_run() or signal.getsignal(signal.SIGCHLD) != signal.SIG_DFL:
            return False  # The kernel does not count the children of a process that ignores them.
        return usage_of_ended_children() == self._usage


def others_may_run() -> bool:
    return bool(gevent()) or has_other_threads() or has_other_tasks() or may_have_children()


def has_other_threads() -> bool:
    others = set(threading.enumerate()) - {threading.current_thread()}
    return not all(isinstance(thread, ClientThread) for thread in others)


def has_other_tasks() -> bool:
    try:
        return bool(asyncio.all_tasks() - {asyncio.current_task()})
    except RuntimeError:  # No event loop runs in this thread.
        return False


def may_have_children() -> bool:
    if not hasattr(os, "waitid"):  # Windows.
        return True
    try:
        # WNOWAIT leaves a child's exit status for the program to collect.
        os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
    except ChildProcessError:
        return False
    return True


if sys.platform == "win32":

    def usage_of_ended_children() -> object:
        return object()
else:
    import resource

    def usage_of_ended_children() -> object:
        """Changes with every child that is collected, because each has had page faults."""
        return resource.getrusage(resource.RUSAGE_CHILDREN)
