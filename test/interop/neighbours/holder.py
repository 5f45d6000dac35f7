"""Holds a lock of so many seconds with kazoo or redis-py until its input ends. Fails if it is lost."""

import select
import sys


def input_ends(seconds):
    return bool(select.select([sys.stdin], [], [], seconds)[0])


def with_kazoo(port, seconds):
    from kazoo.client import KazooClient

    client = KazooClient(f"127.0.0.1:{port}", timeout=seconds)
    client.start()
    changes = []
    client.add_listener(changes.append)
    lock = client.Lock("/kept", "holder")
    assert lock.acquire(timeout=30)
    print("held", flush=True)
    input_ends(None)
    # ZooKeeper itself suspends every session in a failover.
    allowed = {"SUSPENDED", "CONNECTED"} if "failover" in sys.argv else set()
    assert set(changes) <= allowed, changes
    assert lock.contenders() == ["holder"]
    assert lock.release()
    client.stop()


def with_redis(port, seconds):
    import redis

    client = redis.Redis(host="127.0.0.1", port=port, socket_timeout=0.6 * seconds)
    lock = client.lock("kept", timeout=seconds)
    assert lock.acquire(blocking=False)
    print("held", flush=True)
    while not input_ends(0.3 * seconds):
        lock.reacquire()
    lock.release()


{"kazoo": with_kazoo, "redis-py": with_redis}[sys.argv[1]](int(sys.argv[2]), int(sys.argv[3]))
