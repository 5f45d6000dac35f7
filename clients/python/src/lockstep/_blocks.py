"""Pairs each release with its acquisition, on a lock object that many callers may share.

A KeyboardInterrupt can arrive before the first line of `__exit__`, where no `try` helps. But a
`with` statement looks `__exit__` up before it enters, and drops it however it ends. So each look-up
returns a new object, and the client's thread releases a hold when that object is gone.
"""

import contextlib
import sys
import threading
import weakref
from collections.abc import Callable
from functools import partial
from typing import Any, TypeVar, cast

from ._arguments import Claim
from ._base import BaseClient
from ._tenure import Tenure

F = TypeVar("F", bound=Callable[..., Any])


class BaseLock:
    def __init__(self, client: BaseClient, claim: Callable[[], Claim]) -> None:
        self._client, self._claim = client, claim
        # For each thread, the `__exit__` that it has just looked up.
        self._exits: dict[int, weakref.ref[partial[Any]]] = {}
        # `lead` makes one object for each term.
        self._term: Tenure | None = None
        # Holds that no `with` statement ends, oldest first.
        self._loose: dict[Tenure, None] = {}

    def _for_block(self, caller: object) -> tuple[Tenure, bool]:
        """Called by `__enter__`. Also returns whether a `with` statement will end the tenure."""
        tenure = self._client._tenure(self._claim(), caller)
        tenure.is_block = True
        self._term = tenure if tenure.claim.is_term else None
        guard: Any = self._exits.pop(threading.get_ident(), None)
        # No variable may refer to the `__exit__` object: a traceback would keep it alive.
        if guard and guard():
            guard().keywords["_tenure"], tenure.guard = tenure, weakref.ref(guard())
            return tenure, True
        if sys._getframe(2).f_globals is vars(contextlib):  # An ExitStack keeps this object.
            tenure.guard = weakref.ref(self)
        return tenure, False

    def _for_acquire(self, caller: object, blocking: bool, timeout: float | None) -> Tenure:
        claim = self._claim()
        claim.limit_wait(blocking, timeout)
        return self._client._tenure(claim, caller)

    def _remember(self, tenure: Tenure) -> None:
        for each in self._loose.copy():
            # `Hold.release` has ended it. A block stays, because its `__exit__` is still to come.
            if not each.is_open and not each.is_block:
                self._loose.pop(each, None)
        self._loose[tenure] = None

    def _take(self, caller: object, or_oldest: bool = False) -> Tenure:
        tenures = list(self._loose.copy())
        own = [each for each in tenures if each.caller == caller]
        for tenure in own[-1:] or (tenures if or_oldest else []):
            self._loose.pop(tenure, None)
            return tenure
        raise RuntimeError(
            f"This thread or task has not acquired {self._claim().name!r} with this object. "
            "To release from elsewhere, call release() on the hold that acquire() returned."
        )


class Exit:
    def __init__(self, method: Callable[..., Any]) -> None:
        self._method = method

    def __get__(self, lock: BaseLock | None, _: object = None) -> Callable[..., Any]:
        if lock is None:
            return self._method
        leave = partial(self._method, lock)
        exits, thread = lock._exits, threading.get_ident()
        exits[thread] = weakref.ref(leave, partial(exits.pop, thread))
        return leave


def guarded(method: F) -> F:
    """Marks `__exit__`. A `with` statement then passes it the keyword `_tenure`."""
    return cast(F, Exit(method))
