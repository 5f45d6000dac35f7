from multiprocessing import get_context

from celery import Celery, group
from redis import Redis

from tally import JOBS, URL, attempt, report, send_all, wait_until_done

WORKERS = 8

app = Celery(broker=URL, backend=URL)
app.conf.worker_redirect_stdouts = False


@app.task(name="job", autoretry_for=[RuntimeError], retry_backoff=True)
def job(number):
    attempt(number)


def work(number):
    app.Worker(pool="solo", hostname=f"worker-{number}", quiet=True).start()


group(job.s(number) for number in range(JOBS)).apply_async(countdown=1)
workers = [get_context("fork").Process(target=work, args=[number]) for number in range(WORKERS)]
for worker in workers:
    worker.start()
wait_until_done()
for worker in workers:
    worker.terminate()
for worker in workers:
    worker.join()

send_all(lambda number: job.apply_async([number], ignore_result=True))
report(app.control.purge(), Redis.from_url(URL).llen("celery"))
