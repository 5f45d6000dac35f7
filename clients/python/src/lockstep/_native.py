"""Threads of the operating system, and waiting for them, with or without gevent's patches.

gunicorn patches after it has imported a preloaded program, so every name is looked up late.
"""

import asyncio
import os
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import copy_context
from importlib import import_module
from math import inf
from typing import Any

from ._clock import monotonic

# gevent raises LoopExit in a wait without a timer, because it cannot see the client's thread.
SLEEP_MAX = 3600
THREAD_NAME = "lockstep"
NO_ANSWER = "This finalizer cannot wait for the cluster. Close its generator or object explicitly."

main_hubs: dict[int, Any] = {}
# The pid and native id of each client's thread.
client_threads: set[tuple[int, int]] = set()


class ClientThread(threading.Thread):
    """Runs none of the program's work."""


def gevent() -> Any:
    """The module, if it has patched this process."""
    monkey = sys.modules.get("gevent.monkey")
    return sys.modules["gevent"] if monkey and monkey.is_anything_patched() else None


def original(module: str, name: str) -> Any:
    if green := gevent():
        return green.monkey.get_original(module, name)
    return getattr(import_module(module), name)


def native_thread() -> tuple[int, int]:
    return os.getpid(), threading.get_native_id()


def can_be_answered() -> bool:
    """A finalizer may run on a client's own thread, or at exit when that thread has stopped."""
    return not sys.is_finalizing() and native_thread() not in client_threads


def can_block() -> bool:
    """gevent may run a signal handler in its hub, which must not wait."""
    if not can_be_answered():
        return False
    return not (green := gevent()) or green.getcurrent() is not green.get_hub()


def start_thread(work: Callable[[], object]) -> None:
    def run_beside_gevent() -> None:
        try:
            work()
        finally:
            # A patched socket or lock gives its thread a hub, which has open files.
            with suppress(Exception):
                green.get_hub().destroy(destroy_loop=True)

    if green := gevent():
        # The first hub imports modules. If two threads do that, gevent's import locks deadlock.
        if (hub := green.get_hub()).main_hub:
            main_hubs[os.getpid()] = hub
        original("_thread", "start_new_thread")(run_beside_gevent, ())
    else:
        ClientThread(target=work, name=THREAD_NAME, daemon=True).start()


class Latch:
    """A flag that threads, greenlets and tasks can wait for.

    It has no mutex, which a KeyboardInterrupt or a fork could leave locked.
    """

    def __init__(self) -> None:
        self.is_set = False
        self._listeners: dict[Callable[[], object], bool] = {}

    def set(self) -> None:
        self.is_set = True
        for listener in self._listeners.copy():
            if self.forget(listener):
                listener()

    def listen(self, listener: Callable[[], object]) -> None:
        """Calls `listener` once, on any thread."""
        self._listeners[listener] = True
        if self.is_set and self.forget(listener):
            listener()

    @contextmanager
    def calling(self, listener: Callable[[], object]) -> Iterator[None]:
        """Listens for the length of a block."""
        try:
            self.listen(listener)
            yield
        finally:
            self.forget(listener)

    def forget(self, listener: Callable[[], object]) -> bool:
        return self._listeners.pop(listener, False)

    def wait(self, timeout: float | None = None) -> None:
        if self.is_set:
            return
        if not can_be_answered():
            raise RuntimeError(NO_ANSWER)
        until = inf if timeout is None else monotonic() + timeout
        sleep, wake = sleeper()
        try:
            self.listen(wake)
            while not self.is_set and (left := until - monotonic()) > 0:
                sleep(timeout=min(left, SLEEP_MAX))
        finally:
            self.forget(wake)

    async def wait_async(self, timeout: float | None = None) -> None:
        if self.is_set:
            return
        event = asyncio.Event()
        wake = on_this_loop(event.set)
        timer = None if timeout is None else asyncio.get_running_loop().call_later(timeout, wake)
        try:
            self.listen(wake)
            await event.wait()
        finally:
            self.forget(wake)
            if timer:
                timer.cancel()


class Outcome[T](Latch):
    """A latch with a value or an error."""

    value: T
    error: BaseException | None = None

    def result(self) -> T:
        self.wait()
        if self.error:
            raise self.error
        return self.value

    async def result_async(self) -> T:
        await self.wait_async()
        return self.result()


def sleeper() -> tuple[Callable[..., object], Callable[[], object]]:
    """One function that blocks this thread or greenlet, and one that wakes it from any thread."""
    if green := gevent():
        event, loop = import_module("gevent.event").Event(), green.get_hub().loop
        return event.wait, lambda: loop.run_callback_threadsafe(event.set)
    lock = threading.Lock()
    lock.acquire()
    return lock.acquire, lock.release


def on_this_loop(callback: Callable[[], object]) -> Callable[[], None]:
    """Returns a function that schedules `callback` from any thread."""
    loop, context = asyncio.get_running_loop(), copy_context()

    def schedule() -> None:
        with suppress(RuntimeError):  # The loop is closed.
            loop.call_soon_threadsafe(callback, context=context)

    return schedule


def start_callback(work: Callable[[], object]) -> None:
    """Starts the program's code. Under gevent, its sockets work only in the main thread."""
    green, hub = gevent(), main_hubs.get(os.getpid())
    if hub is not None and green.monkey.is_module_patched("threading"):
        hub.loop.run_callback_threadsafe(green.spawn, work)
    else:
        start_thread(work)


def in_background(work: Callable[[], object], start: Callable[..., None] = start_callback) -> Latch:
    """Keeps slow code off the client's thread. An executor would stop with the main thread."""
    done = Latch()

    def run() -> None:
        try:
            work()
        finally:
            done.set()

    try:
        start(run)
    except RuntimeError:  # The process is exiting, or has too many threads.
        run()
    return done
