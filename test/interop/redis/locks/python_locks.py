"""Lock libraries of Python as clients of the tests: `python_locks.py LIBRARY HOST:PORT` reads
`acquire NAME MS`, `extend NAME MS` and `release NAME` and answers `yes` or `no`."""

import os
import sys

import redis
from redis.exceptions import LockError

library, address = sys.argv[1:]
host, port = address.rsplit(":", 1)
options = {"socket_timeout": None} if "NO_READ_TIMEOUT" in os.environ else {}
client = redis.Redis(host=host, port=int(port), **options)
held = {}


def with_redis_py(operation, name, seconds):
    if operation == "acquire":
        held[name] = client.lock(name, timeout=seconds)
        return held[name].acquire(blocking=False)
    try:
        if operation == "extend":
            return held[name].extend(seconds, replace_ttl=True)
        held[name].release()
        return True
    except LockError:
        return False


def with_python_redis_lock(operation, name, seconds):
    import redis_lock

    if operation == "acquire":
        held[name] = redis_lock.Lock(client, name, expire=max(1, round(seconds)))
        return held[name].acquire(blocking=False)
    try:
        if operation == "extend":
            held[name].extend(expire=max(1, round(seconds)))
        else:
            held[name].release()
        return True
    except (redis_lock.NotAcquired, redis_lock.NotExpirable):
        return False


def with_django_redis(operation, name, seconds):
    from django.conf import settings
    from django.core.cache import cache

    if not settings.configured:
        backend = {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://{address}/0"}
        settings.configure(CACHES={"default": backend})
    if operation == "acquire":
        held[name] = cache.lock(name, timeout=seconds)
        return held[name].acquire(blocking=False)
    return with_redis_py(operation, name, seconds)


def with_redlock_py(operation, name, seconds):
    from redlock import Redlock

    manager = Redlock([client], retry_count=1)
    if operation == "acquire":
        held[name] = manager.lock(name, round(seconds * 1000))
        return held[name]
    manager.unlock(held[name])
    return True


def with_pottery(operation, name, seconds):
    from pottery import ExtendUnlockedLock, Redlock, ReleaseUnlockedLock

    if operation == "acquire":
        held[name] = Redlock(key=name, masters={client}, auto_release_time=seconds)
        return held[name].acquire(blocking=False)
    try:
        held[name].extend() if operation == "extend" else held[name].release()
        return True
    except (ExtendUnlockedLock, ReleaseUnlockedLock):
        return False


run = {
    "redis-py": with_redis_py,
    "python-redis-lock": with_python_redis_lock,
    "django-redis": with_django_redis,
    "redlock-py": with_redlock_py,
    "pottery": with_pottery,
}[library]
print("ready", flush=True)
for line in sys.stdin:
    operation, name, *ms = line.split()
    try:
        done = run(operation, name, int(ms[0]) / 1000 if ms else None)
        print("yes" if done else "no", flush=True)
    except redis.RedisError as failure:
        print("error", failure, flush=True)
