"""Whether anything but the caller could still be using a hold from `acquire`.

A program can hand such a hold to any thread, task or child process, and the client does not see
that. A release under that work would give the lock two holders, so any doubt counts as work.
"""

import asyncio
import os
import threading

from ._native import THREAD_NAME, gevent


def has_other_work() -> bool:
    return bool(gevent()) or has_other_threads() or has_other_tasks() or may_have_children()


def has_other_threads() -> bool:
    others = set(threading.enumerate()) - {threading.current_thread()}
    return any(thread.name != THREAD_NAME for thread in others)


def has_other_tasks() -> bool:
    try:
        return bool(asyncio.all_tasks() - {asyncio.current_task()})
    except RuntimeError:  # No event loop runs in this thread.
        return False


def may_have_children() -> bool:
    if not hasattr(os, "waitid"):  # Windows, and macOS before Python 3.13.
        return True
    try:
        # WNOWAIT leaves a child's exit status for the program to collect.
        os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
    except ChildProcessError:
        return False
    return True
