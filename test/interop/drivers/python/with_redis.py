"""redis-py. ../libraries.ts describes the calls."""

import os
import time
import uuid

from driver import LIMIT, Client
from redis import Redis, RedisCluster, Sentinel
from redis.cluster import ClusterNode
from redis.exceptions import LockNotOwnedError


def connect(addresses: str) -> Redis | RedisCluster:
    mode, _, words = addresses.rpartition("/")
    nodes = [(host, int(port)) for host, port in (word.split(":") for word in words.split(","))]
    options = {"socket_timeout": LIMIT} if LIMIT or "NO_READ_TIMEOUT" in os.environ else {}
    if not mode:
        return Redis(*nodes[0], **options)
    if mode == "cluster":
        return RedisCluster(startup_nodes=[ClusterNode(*node) for node in nodes])
    sentinel = Sentinel(nodes, **options)
    return sentinel.slave_for("mymaster") if mode == "replica" else sentinel.master_for("mymaster")


class RedisPy(Client):
    def __init__(self, addresses: str, name: str = "") -> None:
        super().__init__()
        self.client, self.name, self.owner = connect(addresses), name, uuid.uuid4().hex

    def acquire(self, key: str, ms: str, *_: str) -> bool:
        return self.client.lock(key, timeout=int(ms) / 1000).acquire(blocking=False, token=self.owner)

    def extend(self, key: str, ms: str) -> bool:
        lock = self.client.lock(key, timeout=int(ms) / 1000)
        lock.local.token = self.owner
        return if_owned(lock.reacquire)

    def release(self, key: str) -> bool:
        # release() forgets the owner before it sends, so it cannot be repeated.
        return if_owned(lambda: self.client.lock(key).do_release(self.owner))

    def token(self, key: str) -> None:
        if (token := self.client.execute_command("FENCE", key, self.owner)) is not None:
            self.report("token", token)

    def step(self) -> None:
        self.client.lpush(self.name, self.id)
        self.client.rpop(self.name)

    def produce(self, queue: str, jobs: str, size: str) -> bool:
        pipeline = self.client.pipeline(transaction=False)
        for n in range(int(jobs)):
            pipeline.set(f"{queue}:{n}", "x" * int(size)).rpush(queue, n)
        return all(pipeline.execute())

    def read(self, key: str) -> None:
        self.client.get(key)

    def close(self) -> None:
        self.client.close()


def if_owned(call) -> bool:
    try:
        call()
        return True
    except LockNotOwnedError:
        return False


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


RECIPES = {"Lock": RedisPy, "LPUSH": RedisPy, "pipeline": Pipeline}
