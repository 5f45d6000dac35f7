import logging
import multiprocessing
from datetime import datetime, timezone

from redis import Redis
from rq import Queue, Retry, SimpleWorker
from rq.scheduler import RQScheduler

from tally import CLIENTS, JOBS, URL, attempt, report

logging.disable(logging.ERROR)
redis = Redis.from_url(URL)
queue = Queue(connection=redis)

now = datetime.now(timezone.utc)
with redis.pipeline() as batch:
    for number in range(JOBS):
        queue.enqueue_at(now, attempt, number, ttl=86400, retry=Retry(max=1), pipeline=batch)
        # RQ has no call that schedules many jobs, so this size is not one of its own.
        if number % 1000 == 999:
            batch.execute()
    batch.execute()
scheduler = RQScheduler([queue], connection=redis)
scheduler.acquire_locks()
while queue.count < JOBS:
    scheduler.enqueue_scheduled_jobs()


def work():
    # The default worker differs only in that it forks for each job.
    SimpleWorker([queue], connection=redis).work(burst=True)


workers = [multiprocessing.get_context("fork").Process(target=work) for _ in range(CLIENTS)]
for worker in workers:
    worker.start()
for worker in workers:
    worker.join()

queue.enqueue_many([Queue.prepare_data(attempt, (number,)) for number in range(JOBS)])
queued = queue.count
queue.empty()
report(queued, queue.count)
