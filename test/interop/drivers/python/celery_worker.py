"""A Celery worker. It reports on the standard output of the Python driver, which starts it."""

import logging
import sys
import time
import traceback

from celery import Celery, Task, signals
from driver import say
from with_celery import SENTINEL

ID, BROKER = sys.argv[1:]
app = Celery(broker=BROKER, broker_transport_options=SENTINEL)


@app.task(name="job", bind=True)
def job(task: Task) -> None:
    say(ID, "saw started", task.request.id)
    time.sleep(0.05)


@signals.task_postrun.connect
def ended(task_id: str, state: str, **_: object) -> None:
    say(ID, "saw", "finished" if state == "SUCCESS" else "failed", task_id)


class Reporter(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        text = record.getMessage()
        if "Connection to broker lost" in text:
            say(ID, "saw disconnect", repr(sys.exc_info()[1]))
            # Kombu pops a job, and then records it as unacknowledged with `QoS.append`.
            for frame, _ in traceback.walk_tb(sys.exc_info()[2]):
                if frame.f_code.co_name == "append" and "delivery_tag" in frame.f_locals:
                    say(ID, "saw dropped", frame.f_locals["message"].headers["id"])
                    say(ID, "saw error", "the worker could not record a job that it had popped")
                    break
        elif record.levelno >= logging.ERROR:
            say(ID, "saw error", text)


@signals.setup_logging.connect
def report_logs(**_: object) -> None:
    logging.getLogger().addHandler(Reporter())


app.worker_main(["--quiet", "worker", "--concurrency=1", f"--hostname=worker@{ID}"])
