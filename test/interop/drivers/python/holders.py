"""The Python contenders of the holders check."""

import contextlib
import os
import time
import uuid

LIMIT = int(os.environ["LIMIT_MS"]) / 1000
LEASE = int(os.environ["LEASE_MS"]) / 1000


class Kazoo:
    def __init__(self, addresses: str) -> None:
        from kazoo.client import KazooClient

        self.client = KazooClient(addresses, timeout=LEASE)
        self.client.start()
        self.locks = {}

    def acquire(self, name: str) -> bool:
        return bool(self.locks.setdefault(name, self.client.Lock(f"/{name}")).acquire(timeout=LIMIT))

    def release(self, name: str) -> None:
        self.locks[name].release()


class RedisPy:
    def __init__(self, addresses: str) -> None:
        from redis import Redis, Sentinel

        nodes = [("127.0.0.1", int(address.split(":")[1])) for address in addresses.split(",")]
        limit = int(os.environ["CLOSING_LIMIT_MS"]) / 1000
        if len(nodes) > 1:
            self.client = Sentinel(nodes, socket_timeout=limit).master_for("mymaster")
        else:
            self.client = Redis(*nodes[0], socket_timeout=limit)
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


class Pipeline(RedisPy):
    """Replaces a list and releases in one pipeline, which is safe to run twice."""

    RELEASE = "if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('del', KEYS[1]) end"
    SLOW = "for i = 1, 40000 do end return redis.call('incr', KEYS[1])"

    def commands(self, name: str) -> list[tuple]:
        return [
            ("DEL", f"{name}:list"),
            ("RPUSH", f"{name}:list", "a", "b", "c"),
            ("EVAL", self.RELEASE, 1, name, self.owner),
        ]

    def release(self, name: str) -> None:
        pipeline = self.client.pipeline(transaction=False)
        for command in self.commands(name):
            pipeline.execute_command(*command)
        pipeline.execute()

    def abandon(self, name: str) -> None:
        # socket_timeout applies to each reply, so it would never end a pipeline that advances.
        commands = [("EVAL", self.SLOW, 1, f"{name}:count")] * 300 + self.commands(name)
        connection = self.client.connection_pool.get_connection()
        try:
            connection.send_packed_command(connection.pack_commands(commands))
            time.sleep(LIMIT)
        finally:
            connection.disconnect()
            self.client.connection_pool.release(connection)

    def settle(self, name: str) -> None:
        count = object()
        while count != (count := self.client.get(f"{name}:count")):
            time.sleep(0.5)
        # A pipeline may end after its DEL, but no RPUSH may come without one.
        values = self.client.lrange(f"{name}:list", 0, -1)
        if values not in ([], [b"a", b"b", b"c"]):
            raise ValueError(f"hole: the list is {b' '.join(values).decode()}")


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


RECIPES = {"kazoo": Kazoo, "redis-py": RedisPy, "redis-py-pipeline": Pipeline, "lockstep-python": Lockstep}
