"""The Python workers of the bridge's fleet. Each takes turns with the lock `job` until its first error."""

import os
import random
from http.client import HTTPConnection

LEASE = int(os.environ["LEASE_MS"]) / 1000


def use(client, token):
    for step in ("read", "write"):
        resource = HTTPConnection(os.environ["RESOURCE"])
        resource.request("GET", f"/{step}?client={client}&token={token}")
        resource.getresponse().read()


def kazoo_lock():
    from kazoo.client import KazooClient

    zk = KazooClient(os.environ["ZOOKEEPER"], timeout=LEASE)
    try:
        zk.start()
        lock = zk.Lock("/job")
        while True:
            with lock:
                use("kazoo", zk.get(f"/job/{lock.node}")[1].czxid)
    finally:
        zk.stop()
        zk.close()


def redis_lock():
    import redis

    host, port = random.choice(os.environ["REDIS"].split(",")).split(":")
    with redis.Redis(host, int(port)) as client:
        while True:
            with client.lock("job", timeout=LEASE) as lock:
                token = client.execute_command("FENCE", "job", lock.local.token)
                if token is not None:
                    use("redis-py", token)


RECIPES = {"kazoo": kazoo_lock, "redis-py": redis_lock}
