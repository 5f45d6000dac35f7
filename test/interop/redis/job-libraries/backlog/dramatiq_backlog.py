import logging

import dramatiq
from dramatiq.brokers.redis import RedisBroker

from tally import JOBS, URL, attempt, report, wait_until_done

logging.getLogger("dramatiq.worker.WorkerThread").setLevel(logging.CRITICAL)
broker = RedisBroker(url=URL)
dramatiq.set_broker(broker)
job = dramatiq.actor(attempt, min_backoff=1000)

for number in range(JOBS):
    job.send_with_options(args=(number,), delay=1)
worker = dramatiq.Worker(broker)
worker.start()
wait_until_done()
worker.stop()

for number in range(JOBS):
    job.send(number)
queued = broker.do_qsize("default")
broker.flush_all()
report(queued, broker.do_qsize("default"))
