"""What closing the client does to a hold from `acquire`, which has no block to end it."""

import asyncio
import signal
import threading

import pytest

import lockstep


def leave(address, name):
    with lockstep.connect(address, timeout=60, grace=0.2) as client:
        return client.lock(name, ttl=600).acquire()


def leave_asyncio(address, name):
    async def main():
        async with lockstep.aio.connect(address, timeout=60, grace=0.2) as client:
            return await client.lock(name, ttl=600).acquire()

    return asyncio.run(main())


@pytest.mark.parametrize("program", [leave, leave_asyncio])
def test_the_hold_is_released_when_the_grace_ends(program, lockstep_server, name, is_free):
    hold = program(lockstep_server.etcd, name)
    assert is_free(name, wait=30)
    with pytest.raises(lockstep.LockLostError, match="closed"):
        hold.assert_held()


def test_the_signal_fires_a_margin_before_that_release(lockstep_server, name, is_free):
    seen = []

    def work():
        seen.extend([hold.signal.wait(30), is_free(name), hold.expires_in < 60])
        hold.release()

    with lockstep.connect(lockstep_server.etcd, timeout=60, grace=60) as client:
        hold = client.lock(name, ttl=600, margin=59.8).acquire()
        threading.Thread(target=work).start()
    assert seen == [True, False, True]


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
import atexit, multiprocessing.util, sys, threading, time, lockstep
client = lockstep.connect(sys.argv[1], timeout=60, grace=600)
hold = client.lock(sys.argv[2], ttl=600).acquire()
work = dict(target=time.sleep, args=[600], daemon=True)
"""


@pytest.mark.parametrize(
    ("ending", "is_released"),
    [
        ("client.close()", True),
        ("atexit.register(client.close)", True),
        ("threading.Thread(**work).start(); client.close()", False),
        ("multiprocessing.get_context('spawn').Process(**work).start(); client.close()", False),
    ],
    ids=["close", "exit handler", "daemon thread", "child process"],
)
def test_the_exit_releases_the_hold_unless_work_goes_on(ending, is_released, run, name, is_free):
    assert run(EXITING + ending, name) == []
    assert is_free(name) == is_released
