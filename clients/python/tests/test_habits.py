"""Common ways to write Python programs, each of which could break a lock."""

import asyncio
import contextlib
import functools
import gc
import itertools
import os
import queue
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from subprocess import PIPE, Popen

import pytest

import lockstep


def test_a_decorator_locks_each_call(client, name, is_free):
    check = client.lock(name)(is_free)
    assert [check(name), check(name), is_free(name)] == [False, False, True]


@pytest.mark.parametrize("interface", [lockstep, lockstep.aio])
def test_a_decorator_locks_an_async_def(interface, lockstep_server, name, is_free):
    @interface.connect(lockstep_server.etcd).lock(name)
    async def route():
        return is_free(name)

    assert [asyncio.run(route()), is_free(name)] == [False, True]


def test_a_decorator_locks_a_generator(client, name, is_free):
    @client.lock(name)
    def rows():
        yield is_free(name)
        yield is_free(name)

    assert [*rows(), is_free(name)] == [False, False, True]


def test_a_decorator_refuses_code_that_would_run_after_the_release(client, name):
    def rows():
        yield

    async def stream():
        yield

    wrapped = functools.wraps(rows)(lambda: rows())
    for function in stream, wrapped, contextlib.contextmanager(rows), lambda: asyncio.sleep(0):
        with pytest.raises(TypeError, match="Take the lock inside it"):
            client.lock(name)(function)()
    # A plain function has done its work, whatever it returns.
    assert list(client.lock(name)(lambda: (row for row in "ab"))()) == ["a", "b"]
    with pytest.raises(TypeError, match="without the lock"):
        client.lead(name, lambda _: asyncio.sleep(0))


def test_a_bare_enter_holds_the_lock(lockstep_server, name, is_free):
    lockstep.connect(lockstep_server.etcd).lock(name).__enter__()
    gc.collect()
    assert not is_free(name, wait=1.2)


STEPS = {
    "to_thread": asyncio.to_thread,
    "gather": lambda *step: asyncio.gather(asyncio.to_thread(*step)),
    "pool": lambda *step: asyncio.get_running_loop().run_in_executor(ThreadPoolExecutor(), *step),
}


@pytest.mark.parametrize(
    ("way", "stop"), [*((each, "close") for each in STEPS), ("to_thread", "cancel")]
)
def test_a_hand_over_waits_for_a_step_in_a_thread(lockstep_server, name, is_free, way, stop):
    started, seen = threading.Event(), []

    def step(hold):
        started.set()
        while not hold.signal.is_set():
            is_free(name)
        seen.append(is_free(name, wait=0.2))

    async def main():
        client = lockstep.aio.connect(lockstep_server.etcd, grace=600)
        leading = asyncio.create_task(client.lead(name, lambda hold: STEPS[way](step, hold)))
        await asyncio.to_thread(started.wait, 60)
        await client.close() if stop == "close" else leading.cancel()
        await asyncio.wait([leading])

    asyncio.run(main())
    assert [*seen, is_free(name)] == [False, True]


def test_a_step_that_outlasts_the_grace_is_not_renewed(lockstep_server, name, is_free):
    async def main():
        client = lockstep.aio.connect(lockstep_server.etcd, grace=0)
        async with client, client.lock("same lease", ttl=3):
            with pytest.raises(TimeoutError):
                async with client.lock(name, ttl=3), asyncio.timeout(0.3):
                    await asyncio.to_thread(end.wait, 60)
            seen = [is_free(name), is_free(name, wait=30)]
            end.set()
        return seen

    end = threading.Event()
    assert asyncio.run(main()) == [False, True]


GEVENT = """
import sys
if sys.argv[2] == "import first":
    import lockstep
from gevent import monkey; monkey.patch_all(ssl=False)
import asyncio, gevent, lockstep, os
client, seen = lockstep.connect(sys.argv[1].replace("127.0.0.1", "localhost"), timeout=60), []
def work():
    with client.lock("green") as hold:
        seen.append(hold.token); gevent.sleep(0.002); seen.append(hold.token)
gevent.joinall([gevent.spawn(work) for _ in range(10)], raise_error=True)
print(len(seen), seen == sorted(seen))
# Django refuses queries in a thread that has a running loop.
assert asyncio._get_running_loop() is None
for ms in range(20):
    with gevent.Timeout(ms / 1000, False), client.lock("green", ttl=600):
        gevent.sleep(60)
files = len(os.listdir("/dev/fd"))
for _ in range(10):
    with lockstep.connect(sys.argv[1]) as other, other.lock("green", wait=60):
        pass
print(len(os.listdir("/dev/fd")) - files < 10)
with client.lock("green", ttl=60, margin=57) as hold:
    # This greenlet does not yield until it has seen a renewal.
    before = hold.expires_in
    while before >= (before := hold.expires_in):
        hold.assert_held()
"""


@pytest.mark.parametrize("order", ["patch first", "import first"])
def test_gevent(run, order):
    assert run(GEVENT, order) == ["20 True", "True"]


GEVENT_CALLBACKS = """
from gevent import monkey; monkey.patch_all()
import gevent, logging, queue, sys, lockstep
hubs, handler = queue.Queue(), logging.Handler()
handler.emit = note = lambda _: hubs.put(gevent.get_hub())
handler.addFilter(lambda record: record.lockstep_event == "connect")
logging.basicConfig(level="INFO", handlers=[handler])
with lockstep.connect(sys.argv[1]) as client, client.lock("callbacks") as hold:
    client.config("green-config/", note)
    hold.commit({"green-config/a": "1"})
    print([hubs.get(timeout=20) is gevent.get_hub() for _ in range(3)])
"""


def test_gevent_runs_handlers_and_parse_where_their_sockets_work(run):
    assert run(GEVENT_CALLBACKS) == ["[True, True, True]"]


BUSY_THREADS = """
import sys, threading, time, lockstep
from concurrent.futures import ThreadPoolExecutor
client, ends = lockstep.connect(sys.argv[1]), []
start = threading.Barrier(32, lambda: ends.append(time.monotonic() + 25))
def job(number):
    with client.lock(f"busy-{number}"):
        start.wait(60)
        while time.monotonic() < ends[0]:
            sum(x * x for x in range(20000))
print(len(list(ThreadPoolExecutor(32).map(job, range(32)))))
"""


def test_busy_threads_keep_their_locks(run):
    # Without a renewal, a hold ends after 10 s.
    assert run(BUSY_THREADS) == ["32"]


def test_a_waiter_leaves_a_silent_member_behind_a_balancer(client, relay, name):
    waiter = lockstep.connect(relay.address)
    with ThreadPoolExecutor() as pool, waiter:
        with client.lock(name) as hold:
            granted = pool.submit(waiter.lock(name)(lambda: True))
            assert not hold.signal.wait(1) and not granted.done()
            # Only the connection with the watch falls silent, whichever HTTP it speaks.
            for link in relay.links:
                link.is_stalled = b"create_request" in link.sent or link.sent.startswith(b"PRI")
        # The check of the watches would take longer.
        assert granted.result(20)


MANY_WAITERS = """
import asyncio, os, resource, sys, lockstep
resource.setrlimit(resource.RLIMIT_NOFILE, (256, 256))
client, files = lockstep.aio.connect(sys.argv[1], timeout=60), []
async def work():
    async with client.lock("crowd"):
        files.append(len(os.listdir("/dev/fd")))
async def main():
    await asyncio.gather(*(work() for _ in range(300)))
asyncio.run(main())
print(len(files), max(files) < 20)
"""


def test_waiters_share_a_connection(run):
    assert run(MANY_WAITERS) == ["300 True"]


@pytest.mark.parametrize(
    ("program", "message"),
    [
        ("with client.lock('x'), client.lock('x'): pass", "work under 'x' waits for 'x'"),
        ("lockstep.connect(sys.argv[2], timeout=0.3).lead('x', print)", "{wrong}"),
    ],
    ids=["nested lock", "lead with a wrong address"],
)
def test_a_hang_is_reported_without_any_logging_set_up(lockstep_server, program, message):
    wrong, lines = lockstep_server.addresses["control"], queue.SimpleQueue()
    prelude = "import sys, lockstep; client = lockstep.connect(sys.argv[1])\n"
    command = [sys.executable, "-c", prelude + program, lockstep_server.etcd, wrong]
    with Popen(command, stderr=PIPE, text=True) as process:
        threading.Thread(target=lambda: lines.put(process.stderr.readline())).start()
        try:
            assert message.format(wrong=wrong) in lines.get(timeout=20)
        finally:
            process.kill()


def test_locks_in_opposite_orders_are_reported(client, logged):
    def work(first, second):
        with client.lock(first):
            both_hold.wait(60)
            with client.lock(second):
                pass

    both_hold = threading.Barrier(2)
    with ThreadPoolExecutor() as pool, client:
        pool.map(work, "ab", "ba")
        message = logged("deadlock").getMessage()
    assert "under 'a' waits for 'b'" in message and "under 'b' waits for 'a'" in message


def test_an_interrupt_at_any_line_frees_the_lock(client, is_free):
    """The lock objects and tracebacks stay alive, as in a notebook or an error reporter."""
    package, kept = os.path.dirname(lockstep.__file__), {}

    def interrupt(at):
        def trace(frame, *_):
            if frame.f_code.co_filename.startswith(package):
                if next(steps) == at:
                    raise KeyboardInterrupt
                return trace

        steps, lock = itertools.count(), client.lock(f"line-{at}", ttl=600)
        try:
            sys.settrace(trace)
            with lock:
                pass
        except KeyboardInterrupt as error:
            kept[at] = lock, error
        sys.settrace(None)
        return next(steps)

    with ThreadPoolExecutor(64) as pool:
        list(pool.map(interrupt, range(interrupt(-1))))
        assert len(kept) > 100
        assert all(pool.map(lambda at: is_free(f"line-{at}", wait=20), kept))


def test_a_dropped_exit_stack_frees_the_lock(client, name, is_free):
    stack = contextlib.ExitStack()
    hold = stack.enter_context(client.lock(name, ttl=600))
    assert not is_free(name, wait=0.6)
    del stack
    assert hold.signal.wait(20) and is_free(name, wait=20)
