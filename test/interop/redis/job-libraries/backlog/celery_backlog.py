import os
import signal
import threading

from celery import Celery, group
from redis import Redis

from tally import JOBS, URL, attempt, report, send_all, wait_until_done

app = Celery(broker=URL, backend=URL)
app.conf.worker_redirect_stdouts = False


@app.task(name="job", autoretry_for=[RuntimeError], retry_backoff=True)
def job(number):
    attempt(number)


def stop_when_done():
    wait_until_done()
    os.kill(os.getpid(), signal.SIGTERM)


group(job.s(number) for number in range(JOBS)).apply_async(countdown=1)
threading.Thread(target=stop_when_done, daemon=True).start()
app.Worker(pool="solo", quiet=True).start()

send_all(lambda number: job.apply_async([number], ignore_result=True))
report(app.control.purge(), Redis.from_url(URL).llen("celery"))
