"""The Python programs of the ordinary day."""

import contextlib
import os
import subprocess
import sys
import threading
import time
import uuid
from collections.abc import Callable
from dataclasses import dataclass
from types import SimpleNamespace

from driver import say

Step = Callable[[], object]
SENTINEL = {"master_name": "mymaster"}


def work() -> None:
    time.sleep(0.05)


@dataclass
class Program:
    id: str
    recipe: str
    address: str
    name: str
    copy: str

    def report(self, kind: str, text: object) -> None:
        say(self.id, "saw", kind, text)


def locking(program: Program, make_lock: Callable) -> Step:
    def step() -> None:
        with make_lock():
            program.report("holds", "exclusive")
            work()
            program.report("releases", "exclusive")

    return step


def kazoo(program: Program) -> Step:
    from kazoo.client import KazooClient

    def changed(state: str) -> None:
        if state != "CONNECTED":
            program.report("disconnect" if state == "SUSPENDED" else "lost-hold", state)

    client = KazooClient(program.address)
    client.start()
    client.add_listener(changed)
    path = f"/{program.name}"
    client.ensure_path(path)
    if program.recipe == "setData":
        return lambda: client.set(path, program.id.encode())
    lock = client.Lock(path)
    # After a failed release, the lock is still held.
    return lambda: lock.release() if lock.is_acquired else locking(program, lambda: lock)()


def redis_py(program: Program) -> Step:
    from redis import Redis, Sentinel

    nodes = [("127.0.0.1", int(at.split(":")[1])) for at in program.address.split(",")]
    client = Sentinel(nodes).master_for("mymaster") if len(nodes) > 1 else Redis(*nodes[0])
    if program.recipe == "Lock":
        return locking(program, lambda: client.lock(program.name, timeout=30))
    return lambda: (client.lpush(program.name, program.id), client.rpop(program.name))


def celery(program: Program) -> Step:
    from celery import Celery

    scheme = "sentinel" if "," in program.address else "redis"
    broker = ";".join(f"{scheme}://{at}" for at in program.address.split(","))
    app = Celery(broker=broker, broker_transport_options=SENTINEL, set_as_current=False)

    def supervise() -> None:
        here = os.path.dirname(__file__)
        worker = os.path.join(here, "../../holders/day/drivers/celery_worker.py")
        env = {**os.environ, "PYTHONPATH": f"{here}:{os.environ['PYTHONPATH']}"}
        command = ["setpriv", "--pdeathsig", "KILL", sys.executable, worker, program.id, broker]
        while True:
            code = subprocess.call(command, stdin=subprocess.DEVNULL, env=env)
            program.report("error", f"the worker has exited with code {code}")
            time.sleep(1)

    def step() -> None:
        job = uuid.uuid4().hex
        app.send_task("job", task_id=job)
        program.report("added", job)

    threading.Thread(target=supervise, daemon=True).start()
    return step


def lockstep_python(program: Program) -> Step:
    import lockstep

    client = lockstep.connect(program.address)
    if program.recipe == "lock":
        return locking(program, lambda: client.lock(program.name))

    def term(hold: lockstep.Hold) -> None:
        hold.signal.wait()
        program.report("lost-hold", f"token {hold.token}")

    def campaign() -> None:
        try:
            client.lead(program.name, term)
        except Exception as error:
            program.report("error", error)

    def wait_for_a_leader() -> None:
        with contextlib.suppress(lockstep.LockBusyError):
            while True:
                locking(program, lambda: client.lock(program.name, wait=0))()
                time.sleep(0.5)

    threading.Thread(target=campaign, daemon=True).start()
    return wait_for_a_leader


def programs(library: Callable[[Program], Step]) -> Callable[..., object]:
    def open_copy(*args: str) -> object:
        step = library(Program(*args))
        return SimpleNamespace(step=step, resume=step)

    return open_copy


LIBRARIES = {"kazoo": kazoo, "redis-py": redis_py, "Celery": celery, "lockstep-python": lockstep_python}
RECIPES = {name: programs(library) for name, library in LIBRARIES.items()}
