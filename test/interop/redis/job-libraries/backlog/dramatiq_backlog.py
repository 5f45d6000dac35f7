import logging

import dramatiq
from dramatiq.brokers.redis import RedisBroker

from tally import CLIENTS, URL, attempt, report, send_all, wait_until_done

logging.getLogger("dramatiq.worker.WorkerThread").setLevel(logging.CRITICAL)
broker = RedisBroker(url=URL)
dramatiq.set_broker(broker)
job = dramatiq.actor(attempt, min_backoff=1000)

send_all(lambda number: job.send_with_options(args=(number,), delay=1))
worker = dramatiq.Worker(broker, worker_threads=CLIENTS)
worker.start()
wait_until_done()
worker.stop()

send_all(job.send)
queued = broker.do_qsize("default")
broker.flush_all()
report(queued, broker.do_qsize("default"))
