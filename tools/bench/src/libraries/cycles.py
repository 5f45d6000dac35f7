"""Prints the lock cycles a second of Lockstep's client and of redis-py, in alternating turns."""

import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager
from time import monotonic

import lockstep
import redis

etcd_port, redis_port, threads, locks, turns, seconds, warm_up = map(int, sys.argv[1:])


def rate(lock: Callable[[str], AbstractContextManager[object]], duration: int) -> float:
    def cycle(thread: int) -> int:
        count = 0
        while monotonic() < end:
            with lock(f"bench-{thread % locks}"):
                count += monotonic() < end
        return count

    end = monotonic() + duration
    with ThreadPoolExecutor(threads) as pool:
        return sum(pool.map(cycle, range(threads))) / duration


with lockstep.connect(f"127.0.0.1:{etcd_port}") as ours, redis.Redis("127.0.0.1", redis_port) as other:
    sides = ours.lock, lambda name: other.lock(name, timeout=15)
    for side in sides:
        rate(side, warm_up)
    for _ in range(turns):
        print(*(rate(side, seconds) for side in sides))
