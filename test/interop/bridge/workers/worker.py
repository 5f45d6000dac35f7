"""One contender for the lock `job`: `worker.py kazoo` or `worker.py redis-py`. See ../fleet.ts."""
import logging
import os
import random
import sys
import time
from http.client import HTTPConnection

CLIENT = sys.argv[1]
LEASE = int(os.environ["LEASE_MS"]) / 1000


def use(token):
    for step in ("read", "write"):
        resource = HTTPConnection(os.environ["RESOURCE"])
        resource.request("GET", f"/{step}?client={CLIENT}&token={token}")
        resource.getresponse().read()


def kazoo_lock():
    from kazoo.client import KazooClient

    logging.disable(logging.CRITICAL)
    zk = KazooClient(os.environ["ZOOKEEPER"], timeout=LEASE)
    try:
        zk.start()
        lock = zk.Lock("/job")
        while True:
            with lock:
                use(zk.get(f"/job/{lock.node}")[1].czxid)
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
                    use(token)


while True:
    try:
        {"kazoo": kazoo_lock, "redis-py": redis_lock}[CLIENT]()
    except Exception as error:
        print(CLIENT, repr(error), file=sys.stderr, flush=True)
        time.sleep(0.5)
