"""Redis locks that are tried once, for a given time. ../../redis/lock-client.ts describes the calls."""

import os
from functools import partial

import redis
from redis.exceptions import LockError


class Leases:
    """`run` is one of the functions below."""

    def __init__(self, run, address):
        host, port = address.rsplit(":", 1)
        options = {"socket_timeout": None} if "NO_READ_TIMEOUT" in os.environ else {}
        self.run, self.address = run, address
        self.client = redis.Redis(host=host, port=int(port), **options)

    def __getattr__(self, operation):
        return lambda name, ms=0: bool(self.run(self, operation, name, int(ms) / 1000))


held = {}


def change_redis_py_lock(operation, name, seconds):
    try:
        if operation == "extend":
            return held[name].extend(seconds, replace_ttl=True)
        held[name].release()
        return True
    except LockError:
        return False


def with_python_redis_lock(own, operation, name, seconds):
    import redis_lock

    if operation == "acquire":
        held[name] = redis_lock.Lock(own.client, name, expire=max(1, round(seconds)))
        return held[name].acquire(blocking=False)
    try:
        if operation == "extend":
            held[name].extend(expire=max(1, round(seconds)))
        else:
            held[name].release()
        return True
    except (redis_lock.NotAcquired, redis_lock.NotExpirable):
        return False


def with_django_redis(own, operation, name, seconds):
    from django.conf import settings
    from django.core.cache import cache

    if not settings.configured:
        backend = {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://{own.address}/0"}
        settings.configure(CACHES={"default": backend})
    if operation == "acquire":
        held[name] = cache.lock(name, timeout=seconds)
        return held[name].acquire(blocking=False)
    return change_redis_py_lock(operation, name, seconds)


def with_redlock_py(own, operation, name, seconds):
    from redlock import Redlock

    manager = Redlock([own.client], retry_count=1)
    if operation == "acquire":
        held[name] = manager.lock(name, round(seconds * 1000))
        return held[name]
    manager.unlock(held[name])
    return True


def with_pottery(own, operation, name, seconds):
    from pottery import ExtendUnlockedLock, Redlock, ReleaseUnlockedLock

    if operation == "acquire":
        held[name] = Redlock(key=name, masters={own.client}, auto_release_time=seconds)
        return held[name].acquire(blocking=False)
    try:
        held[name].extend() if operation == "extend" else held[name].release()
        return True
    except (ExtendUnlockedLock, ReleaseUnlockedLock):
        return False


LIBRARIES = {
    "python-redis-lock": with_python_redis_lock,
    "django-redis": with_django_redis,
    "redlock-py": with_redlock_py,
    "pottery": with_pottery,
}
RECIPES = {name: partial(Leases, run) for name, run in LIBRARIES.items()}
