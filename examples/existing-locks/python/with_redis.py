from contextlib import suppress
from itertools import cycle

import redis
from redis.exceptions import LockNotOwnedError

from stock import retry, sell_books, wait_until

members = cycle(
    redis.from_url(f"redis://127.0.0.1:{port}", socket_timeout=3) for port in (6379, 26379, 36379)
)
lock = next(members).lock("stock", timeout=10)


def acquire():
    lock.redis = next(members)
    return lock.acquire(blocking=False)


def token():
    # lock.local.token is the random name of this owner, not a fencing token.
    return next(members).execute_command("FENCE", lock.name, lock.local.token)


def is_held():
    lock.redis = next(members)
    try:
        return lock.reacquire()
    except LockNotOwnedError:
        return False


wait_until(acquire)
try:
    sell_books(retry(token), is_held)
finally:
    with suppress(redis.RedisError):  # A lock that is not released expires.
        lock.release()
