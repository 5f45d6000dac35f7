"""`dramatiq dramatiq_jobs` runs the jobs, and `dramatiq_jobs.py KIND` sends one."""
import os
import sys

import dramatiq
from dramatiq.brokers.redis import RedisBroker

from attempts import attempt

broker = RedisBroker(url=os.environ["REDIS_URL"])
dramatiq.set_broker(broker)
job = dramatiq.actor(attempt)

if __name__ == "__main__":
    kind = sys.argv[1]
    if kind == "traffic":
        # One command in a thousand also looks for dead workers.
        for _ in range(1000):
            broker.do_qsize("default")
    else:
        delay = int(os.environ["DELAY_MS"]) if kind == "scheduled" else None
        job.send_with_options(args=(kind,), delay=delay)
