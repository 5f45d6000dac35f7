"""Real Celery and gunicorn, which replace each worker after two jobs."""

import json
import os
import signal
import socket
import sys
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection
from pathlib import Path
from subprocess import Popen

import pytest

import lockstep

# Together they take longer than the master's TTL.
JOBS = 20


@pytest.fixture
def check(client, lockstep_server, request):
    def check(command, run_jobs, **options):
        name, broker = request.node.name, f"redis://{lockstep_server.addresses['redis']}"
        env = dict(os.environ, ENDPOINTS=lockstep_server.etcd, BROKER=broker, MASTER_LOCK=name)
        words = [sys.executable, "-m", *command.split()]
        with Popen(words, env=env, cwd=Path(__file__).parent, process_group=0, **options) as master:
            try:
                jobs = sorted(run_jobs(broker))
                times = [time for _, start, end, _, _ in jobs for time in (start, end)]
                assert times == sorted(times)
                assert len({pid for *_, pid, _ in jobs}) >= JOBS / 2
                assert all(is_signalled for *_, is_signalled in jobs)
                with pytest.raises(lockstep.LockBusyError), client.lock(name, wait=0):
                    pass
                # The workers run on, and none renews the master's lock.
                master.send_signal(signal.SIGSTOP)
                with client.lock(name, wait=60):
                    pass
            finally:
                os.killpg(master.pid, signal.SIGKILL)

    return check


def test_celery(check):
    celery = pytest.importorskip("celery")

    def run_jobs(broker):
        with celery.Celery(broker=broker, backend=broker) as app:
            return [job.get(timeout=90) for job in [app.send_task("work") for _ in range(JOBS)]]

    check("celery -A prefork_app:celery worker -P prefork -c 3 --max-tasks-per-child 2", run_jobs)


def test_gunicorn(check):
    pytest.importorskip("gunicorn")

    def get(_):
        connection = HTTPConnection(*listener.getsockname(), timeout=90)
        connection.request("GET", "/")
        return json.load(connection.getresponse())

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor(3) as pool:
        fd = listener.fileno()
        flags = f"--preload -w 3 --max-requests 2 --no-control-socket -b fd://{fd}"
        command = f"gunicorn {flags} prefork_app:wsgi"
        check(command, lambda _: pool.map(get, range(JOBS)), pass_fds=[fd])
