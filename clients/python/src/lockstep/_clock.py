"""The real time, also while a test freezes or moves the program's clocks.

The cluster's leases run out in real time. freezegun makes `time.monotonic` return the frozen date,
in every module that has imported it. A lease stamped with that date would seem to last for decades,
and nothing would renew it. freezegun and time-machine both leave `CLOCK_MONOTONIC` alone.
"""

import asyncio
import time
from functools import partial

if hasattr(time, "CLOCK_MONOTONIC"):
    monotonic = partial(time.clock_gettime, time.CLOCK_MONOTONIC)
else:  # Windows. freezegun does not find a function inside a `partial`.
    monotonic = partial(time.monotonic)


class RealTimeLoop(asyncio.SelectorEventLoop):
    def time(self) -> float:
        return monotonic()
