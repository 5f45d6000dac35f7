"""A producer with default settings. ../../redis-producers.test.ts describes the calls."""

import redis


class RedisPy:
    def __init__(self, port: str) -> None:
        self.client = redis.Redis("127.0.0.1", int(port))
        self.client.ping()

    def produce(self, queue: str, jobs: str, size: str) -> bool:
        pipeline = self.client.pipeline(transaction=False)
        for n in range(int(jobs)):
            pipeline.set(f"{queue}:{n}", "x" * int(size)).rpush(queue, n)
        try:
            return all(pipeline.execute())
        except redis.RedisError:
            return False


RECIPES = {"redis-py": RedisPy}
