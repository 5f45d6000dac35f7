"""The Python contenders. ../libraries.ts describes the protocol."""

import contextlib
import logging
import os
import sys
import threading
import uuid

LIMIT = int(os.environ["LIMIT_MS"]) / 1000
LEASE = int(os.environ["LEASE_MS"]) / 1000


class Kazoo:
    def __init__(self, addresses: str) -> None:
        from kazoo.client import KazooClient

        self.client = KazooClient(addresses, timeout=LEASE)
        self.client.start()
        self.locks = {}

    def acquire(self, name: str) -> None:
        lock = self.locks.setdefault(name, self.client.Lock(f"/{name}"))
        if not lock.acquire(timeout=LIMIT):
            raise TimeoutError("taken")

    def release(self, name: str) -> None:
        self.locks[name].release()


class RedisPy:
    def __init__(self, addresses: str) -> None:
        from redis.sentinel import Sentinel

        sentinels = [("127.0.0.1", int(address.split(":")[1])) for address in addresses.split(",")]
        self.client = Sentinel(sentinels, socket_timeout=LIMIT).master_for("mymaster")
        self.owner = uuid.uuid4().hex

    def acquire(self, name: str) -> None:
        lock = self.client.lock(name, timeout=LEASE)
        if not lock.acquire(blocking=False, token=self.owner):
            # An attempt whose reply was lost may have taken the lock. Otherwise this raises.
            lock.local.token = self.owner
            lock.reacquire()

    def release(self, name: str) -> None:
        from redis.exceptions import LockNotOwnedError

        # release() forgets the owner before it sends, so it cannot be repeated.
        with contextlib.suppress(LockNotOwnedError):
            self.client.lock(name).do_release(self.owner)


class Lockstep:
    def __init__(self, addresses: str) -> None:
        import lockstep

        # The client gives the first member a third of its timeout.
        self.client = lockstep.connect(addresses, timeout=3 * LIMIT)
        self.block = contextlib.ExitStack()

    def acquire(self, name: str) -> None:
        self.block.enter_context(self.client.lock(name, ttl=LEASE, wait=LIMIT))

    def release(self, name: str) -> None:
        self.block.close()


LIBRARIES = {"kazoo": Kazoo, "redis-py": RedisPy, "lockstep-python": Lockstep}
contenders: dict[str, Kazoo | RedisPy | Lockstep] = {}


def answer(contender: str, call: str, name: str, addresses: str = "") -> None:
    reply = "ok"
    try:
        if call == "open":
            contenders[contender] = LIBRARIES[name](addresses)
        else:
            getattr(contenders[contender], call)(name)
    except Exception as failure:
        reply = "error " + " ".join(f"{failure!r} {failure}".split())
    os.write(1, f"{contender} {reply[:500]}\n".encode())


logging.disable(logging.CRITICAL)
for line in sys.stdin:
    threading.Thread(target=answer, args=line.split(), daemon=True).start()
