"""Pairs each release with its acquisition, on a lock object that many callers may share.

A KeyboardInterrupt can arrive before the first line of `__exit__`, where no `try` helps. But a
`with` statement or an ExitStack looks `__exit__` up before it enters, and drops it however it ends.
So each look-up returns a new object, and the client's thread releases a hold when that is gone.
"""

import sys
import threading
import weakref
from collections.abc import Callable
from functools import partial
from types import FrameType
from typing import Any, cast

from ._arguments import Claim
from ._base import BaseClient
from ._callers import Caller, is_running
from ._finished import Start
from ._tenure import Tenure

# Each `__exit__` whose `__enter__` may follow, by its `site`.
exits: dict[object, weakref.ref[partial[Any]]] = {}


def site(owner: object, depth: int) -> object:
    """The lock or its class, and the thread and function that use it."""
    frame = sys._getframe(depth).f_back
    while frame and is_helper(frame):
        frame = frame.f_back
    return id(owner), threading.get_ident(), frame and id(frame.f_code)


def is_helper(frame: FrameType) -> bool:
    """An ExitStack looks methods up through private functions."""
    is_private = frame.f_code.co_name.startswith("_")
    return is_private and frame.f_globals.get("__name__") in ("contextlib", "inspect")


class BaseLock:
    def __init__(self, client: BaseClient, claim: Callable[[], Claim]) -> None:
        self._client, self._claim = client, claim
        # `lead` makes one object for each term.
        self._term: Tenure | None = None
        # Holds whose `release` or `__exit__` is still to come, oldest first.
        self._granted: dict[Tenure, None] = {}

    def _for_block(self, caller: Caller) -> Tenure:
        """Called by `__enter__`."""
        tenure = self._client._tenure(self._claim(), caller)
        self._term = tenure if tenure.claim.is_term else None
        guard: Any = exits.pop(site(self, 2), None) or exits.pop(site(type(self), 2), None)
        # No variable may refer to the `__exit__` object: a traceback would keep it alive.
        if guard and guard():
            guard().keywords["_tenure"] = tenure
            tenure.entry, tenure.guard = "with", weakref.ref(guard())
        else:
            tenure.entry, tenure.guard = "enter", partial(is_usable, tenure, weakref.ref(self))
        return tenure

    def _for_acquire(self, caller: Caller, blocking: bool, timeout: float | None) -> Tenure:
        claim = self._claim()
        claim.limit_wait(blocking, timeout)
        tenure = self._client._tenure(claim, caller)
        tenure.start = Start()
        return tenure

    def _remember(self, tenure: Tenure) -> None:
        for each in self._granted.copy():
            has_moved_on = each.caller == tenure.caller or not is_running(each.caller)
            if not each.is_open and (has_moved_on if each.entry == "acquire" else not each.guard()):
                self._granted.pop(each, None)
        self._granted[tenure] = None

    def _for_release(self, caller: Caller) -> Tenure:
        own = [each for each in reversed(self._granted.copy()) if each.caller == caller]
        return self._take([each for each in own if each.entry != "with"])

    def _for_exit(self, caller: Caller, paired: Tenure | None) -> Tenure:
        """In doubt it ends the oldest hold, because only the newest can still have the lock."""
        granted = self._granted.copy()
        if paired and paired in granted:
            return self._take([paired])
        own = [each for each in granted if each.caller == caller]
        others = [paired] if paired else [each for each in granted if each.entry != "with"]
        return self._take([each for each in own if each.entry == "enter"] or own or others)

    def _take(self, tenures: list[Tenure]) -> Tenure:
        if not tenures:
            raise RuntimeError(
                f"This thread or task has not acquired {self._claim().name!r} with this object. "
                "To release from elsewhere, call release() on the hold that acquire() returned."
            )
        self._granted.pop(tenures[0], None)
        return tenures[0]


def is_usable(tenure: Tenure, lock: Callable[[], object]) -> bool:
    """After a bare `__enter__`, the work may go on in its caller, or wherever these objects are."""
    return bool(is_running(tenure.caller) or lock() or tenure.hold())


class Exit:
    def __init__(self, method: Callable[..., Any]) -> None:
        self._method = method

    def __get__(self, lock: BaseLock | None, kind: object = None) -> Callable[..., Any]:
        leave = partial(self._method, lock) if lock else partial(self._method)
        key = site(lock or kind, 1)
        exits[key] = weakref.ref(leave, partial(exits.pop, key))
        return leave


def guarded[F: Callable[..., Any]](method: F) -> F:
    """Marks `__exit__`. A `with` statement then passes it the keyword `_tenure`."""
    return cast(F, Exit(method))
