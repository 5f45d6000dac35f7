"""Holds a lock of five seconds with kazoo or redis-py until its input ends. Fails if it is lost."""

import select
import sys


def input_ends(seconds):
    return bool(select.select([sys.stdin], [], [], seconds)[0])


def with_kazoo(port):
    from kazoo.client import KazooClient

    client = KazooClient(f"127.0.0.1:{port}", timeout=5)
    client.start()
    changes = []
    client.add_listener(changes.append)
    lock = client.Lock("/kept", "holder")
    assert lock.acquire(timeout=30)
    print("held", flush=True)
    input_ends(None)
    assert changes == [], changes
    assert lock.contenders() == ["holder"]
    assert lock.release()
    client.stop()


def with_redis(port):
    import redis

    lock = redis.Redis(host="127.0.0.1", port=port, socket_timeout=3).lock("kept", timeout=5)
    assert lock.acquire(blocking=False)
    print("held", flush=True)
    while not input_ends(1.5):
        lock.reacquire()
    lock.release()


{"kazoo": with_kazoo, "redis-py": with_redis}[sys.argv[1]](int(sys.argv[2]))
