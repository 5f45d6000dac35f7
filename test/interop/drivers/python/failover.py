"""Sentinel and Cluster clients with default settings. ../../failover/libraries.ts has the calls."""

from redis.cluster import ClusterNode, RedisCluster
from redis.sentinel import Sentinel


class RedisPy:
    def __init__(self, way: str, addresses: str) -> None:
        pairs = (address.split(":") for address in addresses.split(","))
        nodes = [(host, int(port)) for host, port in pairs]
        if way == "cluster":
            self.client = RedisCluster(startup_nodes=[ClusterNode(*node) for node in nodes])
        elif way == "replica":
            self.client = Sentinel(nodes).slave_for("mymaster")
        else:
            self.client = Sentinel(nodes).master_for("mymaster")

    def lock(self, key: str) -> None:
        self.client.set(key, "owner", nx=True, px=60_000)

    def read(self, key: str) -> None:
        self.client.get(key)

    def close(self) -> None:
        self.client.close()


RECIPES = {"redis-py": RedisPy}
