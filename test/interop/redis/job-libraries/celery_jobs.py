"""`celery -A celery_jobs worker` runs the jobs, and `celery_jobs.py KIND` sends one."""
import os
import sys

from celery import Celery

from attempts import attempt

app = Celery(broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])
# By default, a dead worker's job returns after an hour.
app.conf.broker_transport_options = {"visibility_timeout": 30}


# Without acks_late, Celery drops the job that a dead worker was running.
@app.task(name="job", acks_late=True, autoretry_for=[RuntimeError], retry_backoff=True)
def job(kind):
    attempt(kind)


if __name__ == "__main__":
    kind = sys.argv[1]
    delay = int(os.environ["DELAY_MS"]) / 1000 if kind == "scheduled" else None
    job.apply_async([kind], countdown=delay)
