"""Real Celery, gunicorn and uvicorn. The prefork servers replace each worker after two jobs."""

import asyncio
import json
import os
import re
import signal
import socket
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from http.client import HTTPConnection
from pathlib import Path
from subprocess import Popen

import pytest

# In prefork_app, they together take longer than the master's TTL.
JOBS = 20
GUNICORN = "gunicorn --no-control-socket -b fd://{fd}"


@pytest.fixture
def serve(lockstep_server, name):
    """Starts a server, and checks that its jobs ran one by one, in the order of their tokens."""

    def get(path):
        with closing(HTTPConnection(*listener.getsockname(), timeout=90)) as connection:
            connection.request("GET", path)
            return json.load(connection.getresponse())

    def run_tasks():
        with pytest.importorskip("celery").Celery(broker=broker, backend=broker) as app:
            return [job.get(timeout=90) for job in [app.send_task("work") for _ in range(JOBS)]]

    def serve(command, paths=("/",)):
        words = command.format(fd=listener.fileno()).split()
        pytest.importorskip(words[0])
        env = dict(os.environ, ENDPOINTS=lockstep_server.etcd, BROKER=broker, MASTER_LOCK=name)
        options = {"cwd": Path(__file__).parent, "pass_fds": [listener.fileno()]}
        master = Popen([sys.executable, "-m", *words], env=env, process_group=0, **options)
        stack.enter_context(master)
        stack.callback(os.killpg, master.pid, signal.SIGKILL)
        with ThreadPoolExecutor(6) as pool:
            jobs = sorted(run_tasks() if words[0] == "celery" else pool.map(get, paths * JOBS))
        times = [time for _, start, end, *_ in jobs for time in (start, end)]
        assert times == sorted(times) and len({token for token, *_ in jobs}) == len(jobs)
        return master, jobs

    broker = f"redis://{lockstep_server.addresses['redis']}"
    with socket.create_server(("127.0.0.1", 0)) as listener, ExitStack() as stack:
        yield serve


@pytest.mark.parametrize(
    "command",
    [
        "celery -A prefork_app:celery worker -P prefork -c 3 --max-tasks-per-child 2",
        f"{GUNICORN} --preload -w 3 --max-requests 2 prefork_app:wsgi",
    ],
    ids=["celery", "gunicorn"],
)
def test_prefork(serve, command, name, is_free):
    master, jobs = serve(command)
    assert len({pid for *_, pid, _ in jobs}) >= JOBS / 2
    assert all(is_signalled for *_, is_signalled in jobs)
    assert not is_free(name)
    # The workers run on, and none renews the master's lock.
    master.send_signal(signal.SIGSTOP)
    assert is_free(name, wait=60)


@pytest.mark.parametrize(
    "command",
    [
        "celery -A django_app:celery worker -P gevent -c 6",
        f"{GUNICORN} -k gevent -w 2 django_app:wsgi",
        f"{GUNICORN} -k gevent -w 2 --preload prefork_app:wsgi",
    ],
    ids=["celery", "gunicorn", "gunicorn that patches after the import"],
)
def test_gevent(serve, command):
    serve(command)


@pytest.mark.parametrize("loop", ["asyncio", "uvloop"])
def test_fastapi(serve, loop):
    paths = "/dependency", "/block", "/decorated/work"
    serve(f"uvicorn --loop {loop} --fd {{fd}} fastapi_app:app", paths)


@pytest.mark.parametrize("path", ["/sell", "/sell-blocking"])
def test_the_fastapi_guide_serves_more_requests_than_it_has_threads(
    path, lockstep_server, monkeypatch
):
    async def post():
        request = {"type": "http", "method": "POST", "path": path, "query_string": b""}
        replies = asyncio.Queue()
        await program["app"]({**request, "headers": []}, asyncio.Queue().get, replies.put)
        return replies.get_nowait()["status"]

    async def burst():
        return await asyncio.gather(*(post() for _ in range(60)))

    pytest.importorskip("fastapi")
    monkeypatch.setenv("ENDPOINTS", lockstep_server.etcd)
    guide, program = (Path(__file__).parents[3] / "docs/guides/fastapi.md").read_text(), {}
    exec("".join(re.findall(r"```python\n(.*?)```", guide, re.DOTALL)), program)
    assert asyncio.run(burst()) == [200] * 60
