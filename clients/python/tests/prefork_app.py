"""An application for Celery and gunicorn, whose master holds a lock while it forks."""

import json
import os
import time

from celery import Celery

import lockstep

client = lockstep.connect(os.environ["ENDPOINTS"])
block = client.lock(os.environ["MASTER_LOCK"], ttl=6)
master = block.__enter__()
celery = Celery(broker=os.environ["BROKER"], backend=os.environ["BROKER"])


@celery.task(name="work")
def work():
    with client.lock("work", wait=60) as hold:
        start = time.monotonic()
        time.sleep(0.4)
        return [hold.token, start, time.monotonic(), os.getpid(), master.signal.is_set()]


def wsgi(_, respond):
    respond("200 OK", [])
    return [json.dumps(work.run()).encode()]
