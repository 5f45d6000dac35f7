"""Identifies a thread, greenlet or task. A thread's id would not do, because ids are reused."""

import asyncio
import threading
import weakref

from ._native import gevent

Caller = weakref.ref[object]


class Marker:
    """Lives as long as its thread."""


local = threading.local()


def this_thread() -> Caller:
    if green := gevent():
        return weakref.ref(green.getcurrent())
    return weakref.ref(vars(local).setdefault("marker", Marker()))


def this_task() -> Caller:
    try:
        task = asyncio.current_task()
    except RuntimeError:  # No loop is running.
        task = None
    return weakref.ref(task) if task else this_thread()


def is_running(caller: Caller) -> bool:
    if asyncio.isfuture(found := caller()):
        return not found.done()
    return found is not None and not getattr(found, "dead", False)
