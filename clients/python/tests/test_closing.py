"""What closing the client does to a hold from `acquire`, which has no block to end it."""

import re
import signal
import threading

import pytest

import lockstep

LEAVING = """
import sys, lockstep
with lockstep.connect(sys.argv[1], timeout=60, grace=0.2) as client:
    hold = client.lock(sys.argv[2], ttl=600).acquire()
hold.assert_held()
"""

LEAVING_ASYNCIO = """
import asyncio, sys, lockstep
async def main():
    async with lockstep.aio.connect(sys.argv[1], timeout=60, grace=0.2) as client:
        hold = await client.lock(sys.argv[2], ttl=600).acquire()
    hold.assert_held()
asyncio.run(main())
"""


@pytest.mark.parametrize("program", [LEAVING, LEAVING_ASYNCIO], ids=["threads", "asyncio"])
def test_the_hold_is_released_when_the_grace_ends(program, run, name, is_free):
    assert re.search("LockLostError.*closed", run(program, name)[-1])
    assert is_free(name, wait=30)


def test_another_thread_gets_the_whole_grace(lockstep_server, name):
    seen = []

    def work():
        seen.extend([hold.stopping.wait(30), hold.signal.wait(0.2)])
        hold.release()

    with lockstep.connect(lockstep_server.etcd, timeout=60, grace=60) as client:
        hold = client.lock(name, ttl=600).acquire()
        threading.Thread(target=work).start()
    assert seen == [True, False]


OUTLASTING = """
import asyncio, contextvars, sys, threading, lockstep
async def work(hold):
    await hold.signal.wait()
    async with lockstep.aio.connect(sys.argv[1], timeout=60) as rival:
        try:
            async with rival.lock(sys.argv[2], wait=1):
                print("two holders")
        except lockstep.LockBusyError:
            print("kept")
    await hold.release()
async def main():
    async with lockstep.aio.connect(sys.argv[1], timeout=60, grace=0.2) as client:
        job = work(await client.lock(sys.argv[2], ttl=600).acquire())
        if sys.argv[3] == "task":
            task = asyncio.create_task(job, context=contextvars.Context())
        else:
            threading.Thread(target=asyncio.run, args=[job]).start()
asyncio.run(main())
"""


@pytest.mark.parametrize("worker", ["thread", "task"])
def test_work_that_outlasts_the_grace_keeps_the_lock(worker, run, name):
    assert run(OUTLASTING, name, worker) == ["kept"]


def test_close_ends_the_hold_but_frees_no_lock_under_running_work(lockstep_server, name, is_free):
    client = lockstep.connect(lockstep_server.etcd, timeout=60, grace=0.2)
    hold = client.lock(name, ttl=600).acquire()
    client.close()
    assert hold.signal.wait(30) and not is_free(name, wait=1)
    with pytest.raises(lockstep.LockLostError, match="closed"):
        hold.assert_held()
    hold.release()
    assert is_free(name, wait=30)


def test_work_finishes_after_a_signal_handler_has_closed_the_client(client, name, is_free):
    hold = (lock := client.lock(name)).acquire()
    previous = signal.signal(signal.SIGTERM, lambda *_: client.close())
    signal.raise_signal(signal.SIGTERM)
    signal.signal(signal.SIGTERM, previous)
    assert hold.stopping.wait(30) and not hold.signal.is_set() and not is_free(name)
    hold.commit({"finished": "1"})
    lock.release()


EXITING = """
import atexit, multiprocessing.util, signal, subprocess, sys, threading, time, lockstep
client = lockstep.connect(sys.argv[1], timeout=60, grace=600)
hold = client.lock(sys.argv[2], ttl=600).acquire()
work = dict(target=time.sleep, args=[600], daemon=True)
"""
ON_SIGTERM = "signal.signal(signal.SIGTERM, lambda *_: "
SIGTERM = "signal.raise_signal(signal.SIGTERM)"


@pytest.mark.parametrize(
    ("ending", "is_released"),
    [
        ("client.close()", True),
        ("atexit.register(client.close)", True),
        ("client.close(); sys.exit()", False),
        (f"{ON_SIGTERM}(client.close(), sys.exit())); {SIGTERM}", False),
        (f"atexit.register(client.close); {ON_SIGTERM}sys.exit()); {SIGTERM}", False),
        (f"{ON_SIGTERM}client.close()); {SIGTERM}", True),
        ("del hold\nwith client: sys.exit()", False),
        ("threading.Thread(**work, name='lockstep').start(); client.close()", False),
        ("threading.Thread(**work).start(); client.close()", False),
        ("multiprocessing.get_context('spawn').Process(**work).start(); client.close()", False),
        ("child = subprocess.Popen('cat', stdin=subprocess.PIPE); client.close()", False),
        ("subprocess.run('sleep 1 &', shell=True); client.close()", False),
        ("with client: subprocess.run('sleep 1 &', shell=True)", False),
    ],
)
def test_the_exit_releases_only_a_hold_that_is_finished_with(
    ending, is_released, run, name, is_free
):
    assert run(EXITING + ending, name) == []
    assert is_free(name) == is_released


def test_an_exit_handler_from_before_the_import_still_has_the_hold(run, name, is_free):
    handler = "import atexit; atexit.register(lambda: print(hold.commit({'saved': '1'}) > 0))"
    assert run(f"{handler}{EXITING}client.close()", name) == ["True"]
    assert is_free(name)
