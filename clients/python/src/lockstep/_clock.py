"""The real time, also while a test freezes or moves the program's clocks.

The cluster's leases run out in real time. freezegun makes `time.monotonic` return the frozen date,
in every module that has imported it. A lease stamped with that date would seem to last for decades,
and nothing would renew it. freezegun and time-machine both leave `CLOCK_MONOTONIC` alone.
"""

import asyncio
import time
from collections.abc import Callable
from functools import partial
from selectors import BaseSelector

if hasattr(time, "CLOCK_MONOTONIC"):
    monotonic = partial(time.clock_gettime, time.CLOCK_MONOTONIC)
else:  # Windows. freezegun does not find a function inside a `partial`.
    monotonic = partial(time.monotonic)

SLOT = 0.05

Alarms = dict[Callable[[], object], float]


class RealTimeLoop(asyncio.SelectorEventLoop):
    """Most time limits are met, so they share one timer until they are almost due."""

    def __init__(self, selector: BaseSelector) -> None:
        super().__init__(selector)
        self._slots: dict[float, Alarms] = {}

    def alarms_near(self, due: float) -> Alarms:
        """A callback that is put there with its time runs then, unless it is removed in time."""
        if (alarms := self._slots.get(start := due // SLOT * SLOT)) is None:
            alarms = self._slots[start] = {}
            self.call_at(start, self._arm, start)
        return alarms

    def _arm(self, start: float) -> None:
        for callback, due in self._slots.pop(start).items():
            self.call_at(due, callback)

    def time(self) -> float:
        return monotonic()
