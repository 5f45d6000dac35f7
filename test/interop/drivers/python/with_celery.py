"""A Celery producer, which keeps a worker running. ../libraries.ts describes the calls."""

import os
import subprocess
import sys
import threading
import time
import uuid

from celery import Celery
from driver import Client

SENTINEL = {"master_name": "mymaster"}


class Jobs(Client):
    def __init__(self, addresses: str, _: str) -> None:
        super().__init__()
        mode, _, nodes = addresses.rpartition("/")
        self.broker = ";".join(f"{mode or 'redis'}://{at}" for at in nodes.split(","))
        self.app = Celery(broker=self.broker, broker_transport_options=SENTINEL, set_as_current=False)
        threading.Thread(target=self.supervise, daemon=True).start()

    def supervise(self) -> None:
        worker = os.path.join(os.path.dirname(__file__), "celery_worker.py")
        command = ["setpriv", "--pdeathsig", "KILL", sys.executable, worker, self.id, self.broker]
        while True:
            code = subprocess.call(command, stdin=subprocess.DEVNULL)
            self.report("error", f"the worker has exited with code {code}")
            time.sleep(1)

    def step(self) -> None:
        job = uuid.uuid4().hex
        self.app.send_task("job", task_id=job)
        self.report("added", job)


RECIPES = {"jobs": Jobs}
