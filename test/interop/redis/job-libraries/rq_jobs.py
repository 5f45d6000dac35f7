"""`rq worker` runs the jobs, and `rq_jobs.py KIND` sends one."""
import os
import sys
from datetime import timedelta

from redis import Redis
from rq import Queue, Retry

from attempts import attempt

queue = Queue(connection=Redis.from_url(os.environ["REDIS_URL"]))
kind = sys.argv[1]
if kind == "scheduled":
    queue.enqueue_in(timedelta(milliseconds=int(os.environ["DELAY_MS"])), attempt, kind)
else:
    queue.enqueue(attempt, kind, retry=Retry(max=1))
