"""The Python rows of the lock matrix. Each waits for the lock that its argument names."""

import asyncio
import importlib
import os
import sys
import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, Callable, NamedTuple

ETCD, ZOOKEEPER, REDIS, CONSUL = (os.environ[name] for name in ("ETCD", "ZOOKEEPER", "REDIS", "CONSUL"))
SESSION, LEASE = (int(os.environ[name]) // 1000 for name in ("SESSION_MS", "LEASE_MS"))
POLL = int(os.environ["POLL_MS"]) / 1000


class Hold(NamedTuple):
    release: Callable[[], Any]
    renew: Callable[[], Any] = lambda: None


def once(connect: Callable[..., Any]) -> Callable[..., Any]:
    """Runs `connect` once for each list of arguments, and in one thread at a time."""
    made: dict[tuple, Any] = {}
    guard = threading.Lock()

    def shared(*args: str) -> Any:
        with guard:
            if args not in made:
                made[args] = connect(*args)
            return made[args]

    return shared


# Only some libraries are installed for each interpreter, and concurrent imports can fail.
load = once(importlib.import_module)


def host_and_port(address: str) -> tuple[str, int]:
    host, port = address.split(":")
    return host, int(port)


def poll(attempt: Callable[[], Any]) -> Any:
    while not (result := attempt()):
        time.sleep(POLL)
    return result


def acquired(lock: Any, **options: Any) -> Any:
    if not lock.acquire(**options):
        raise RuntimeError("acquire returned false")
    return lock


ZOOKEEPER_DIGEST = os.environ.get("ZOOKEEPER_DIGEST")
ZOOKEEPER_USER = f"{ZOOKEEPER_DIGEST}@" if ZOOKEEPER_DIGEST else ""


@once
def zookeeper() -> Any:
    auth = [("digest", ZOOKEEPER_DIGEST)] if ZOOKEEPER_DIGEST else None
    client = load("kazoo.client").KazooClient(ZOOKEEPER, timeout=SESSION, auth_data=auth)
    client.start(timeout=LEASE)
    return client


def kazoo(recipe: str, **options: int) -> Callable[[str], Hold]:
    return lambda name: Hold(acquired(getattr(zookeeper(), recipe)(f"/{name}", **options)).release)


def kazoo_election(name: str) -> Hold:
    elected, resigned = Future(), threading.Event()

    def lead() -> None:
        elected.set_result(None)
        resigned.wait()

    running = ThreadPoolExecutor(1).submit(zookeeper().Election(f"/{name}").run, lead)
    running.add_done_callback(lambda _: elected.done() or elected.set_exception(running.exception()))
    elected.result()
    return Hold(lambda: (resigned.set(), running.result()))


@once
def redis() -> Any:
    return load("redis").Redis(*host_and_port(REDIS), socket_timeout=2 * LEASE, max_connections=1000)


def redis_py(name: str) -> Hold:
    lock = acquired(redis().lock(name, timeout=LEASE))
    return Hold(lock.release, lock.reacquire)


@once
def django_cache() -> Any:
    load("django.conf").settings.configure()
    return load("django_redis.cache").RedisCache(f"redis://{REDIS}/0", {})


def django_redis(name: str) -> Hold:
    lock = acquired(django_cache().lock(name, timeout=LEASE))
    return Hold(lock.release, lock.reacquire)


def python_redis_lock(name: str) -> Hold:
    lock = acquired(load("redis_lock").Lock(redis(), name, expire=LEASE))
    return Hold(lock.release, lock.extend)


def redlock_py(name: str) -> Hold:
    manager = load("redlock").Redlock([redis()], retry_count=sys.maxsize)
    lock = manager.lock(name, LEASE * 1000)
    return Hold(lambda: manager.unlock(lock))


def pottery(name: str) -> Hold:
    options = {"auto_release_time": LEASE, "num_extensions": sys.maxsize, "raise_on_redis_errors": True}
    lock = acquired(load("pottery").Redlock(key=name, masters={redis()}, **options))
    return Hold(lock.release, lock.extend)


def aioredlock(name: str) -> Hold:
    run = asyncio.new_event_loop().run_until_complete
    manager = load("aioredlock").Aioredlock([host_and_port(REDIS)], retry_count=sys.maxsize)
    lock = run(manager.lock(name, lock_timeout=LEASE))
    return Hold(lambda: run(lock.release()), lambda: run(manager.extend(lock, LEASE)))


def portalocker(name: str) -> Hold:
    host, port = host_and_port(REDIS)
    lock = load("portalocker").RedisLock(name, unavailable_timeout=SESSION, redis_kwargs={"host": host, "port": port})
    return Hold(acquired(lock, check_interval=POLL).release)


@once
def etcd3() -> Any:
    return load("etcd3").client(*host_and_port(ETCD))


def acquired_by_polling(lock: Any, **options: Any) -> Any:
    """With Debian's tenacity, python-etcd3 raises a TypeError where it should wait."""
    while True:
        try:
            return acquired(lock, **options)
        except TypeError as error:
            if "delay_since_first_attempt" not in str(error):
                raise
            time.sleep(POLL)


def python_etcd3(name: str) -> Hold:
    lock = acquired_by_polling(etcd3().lock(name, ttl=LEASE), timeout=None)
    return Hold(lock.release, lock.refresh)


def etcd3gw(name: str) -> Hold:
    lock = load("etcd3gw.client").Etcd3Client(*host_and_port(ETCD), api_path="/v3/").lock(name, ttl=LEASE)
    poll(lock.acquire)
    return Hold(lock.release, lock.refresh)


@once
def coordinator(url: str) -> Any:
    started = load("tooz.coordination").get_coordinator(url, b"matrix")
    started.start()
    return started


def tooz(url: str) -> Callable[[str], Hold]:
    def acquire(name: str) -> Hold:
        lock = acquired_by_polling(coordinator(url).get_lock(name.encode()))
        return Hold(lock.release, getattr(lock, "heartbeat", lambda: None))

    return acquire


def consul(name: str) -> Hold:
    client = load("consul").Consul(*host_and_port(CONSUL))
    if "CONSUL_HTTP_TOKEN" in os.environ:
        # Version 0.7 sends no token with session requests.
        client.http.session.headers["X-Consul-Token"] = os.environ["CONSUL_HTTP_TOKEN"]
    session = client.session.create(ttl=LEASE)
    poll(lambda: client.kv.put(name, "", acquire=session))
    return Hold(lambda: client.kv.put(name, "", release=session), lambda: client.session.renew(session))


RECIPES: dict[str, Callable[[str], Hold]] = {
    "kazoo/Lock": kazoo("Lock"),
    "kazoo/ReadLock": kazoo("ReadLock"),
    "kazoo/WriteLock": kazoo("WriteLock"),
    "kazoo/Semaphore": kazoo("Semaphore", max_leases=2),
    "kazoo/Election": kazoo_election,
    "redis-py": redis_py,
    "django-redis": django_redis,
    "python-redis-lock": python_redis_lock,
    "redlock-py": redlock_py,
    "pottery": pottery,
    "aioredlock": aioredlock,
    "portalocker": portalocker,
    "python-etcd3": python_etcd3,
    "etcd3gw": etcd3gw,
    "tooz/etcd3": tooz(f"etcd3://{ETCD}?timeout={LEASE}&lock_timeout={LEASE}"),
    "tooz/etcd3gw": tooz(f"etcd3+http://{ETCD}?api_version=v3&timeout={LEASE}&lock_timeout={LEASE}"),
    "tooz/zookeeper": tooz(f"kazoo://{ZOOKEEPER_USER}{ZOOKEEPER}?timeout={SESSION}"),
    "tooz/redis": tooz(f"redis://{REDIS}?timeout={LEASE}&lock_timeout={LEASE}"),
    "consul": consul,
}
