"""Runs a Celery worker and RedBeat, and prints whose tasks and workers it saw."""
import os
import ssl
import threading

from celery import Celery
from celery.beat import Service
from celery.contrib.testing.worker import start_worker

# EXAMPLE
tenant, prefix = os.environ["TENANT"], os.environ["PREFIX"]
if prefix:
    app.conf.broker_transport_options = {"global_keyprefix": prefix}
    app.conf.result_backend_transport_options = {"global_keyprefix": prefix}
    app.conf.redbeat_key_prefix = prefix + "redbeat:"
    app.conf.redbeat_redis_options = {}
app.conf.beat_schedule = {"tick": {"task": "note", "schedule": 1, "args": [tenant]}}
seen = set()
ticked = threading.Event()


@app.task(name="note")
def note(sender):
    seen.add(sender)
    ticked.set()
    return tenant


def beat():
    Service(app, max_interval=1, scheduler_cls="redbeat.RedBeatScheduler").start()


with start_worker(app, perform_ping_check=False, hostname="worker@" + tenant):
    threading.Thread(target=beat, daemon=True).start()
    ticked.wait()
    os.write(1, b"holding\n")
    os.read(0, 1)
    seen.update([note.delay(tenant).get() for _ in range(5)])
    workers = [name for reply in app.control.ping(timeout=5) for name in reply]
    assert workers == ["worker@" + tenant], workers
    os.write(1, f"saw {' '.join(seen)}.\n".encode())
    os.read(0, 1)
