"""What closing the client does to a hold from `acquire`, which has no block to end it."""

import asyncio
import signal

import pytest

import lockstep


def close(address, name):
    client = lockstep.connect(address, timeout=60, grace=0.2)
    hold = client.lock(name, ttl=600).acquire()
    client.close()
    return hold


def leave(address, name):
    with lockstep.connect(address, timeout=60, grace=0.2) as client:
        return client.lock(name, ttl=600).acquire()


def leave_asyncio(address, name):
    async def main():
        async with lockstep.aio.connect(address, timeout=60, grace=0.2) as client:
            return await client.lock(name, ttl=600).acquire()

    return asyncio.run(main())


@pytest.mark.parametrize("program", [close, leave, leave_asyncio])
def test_the_hold_is_released_when_the_grace_ends(program, lockstep_server, name, is_free):
    hold = program(lockstep_server.etcd, name)
    assert is_free(name, wait=30)
    with pytest.raises(lockstep.LockLostError, match="closed"):
        hold.assert_held()


def test_the_signal_fires_a_margin_before_that_release(client, name, is_free):
    hold = client.lock(name, ttl=600, margin=59.8).acquire()
    client.close()
    assert hold.signal.wait(30) and not is_free(name) and hold.expires_in < 60
    hold.release()


def test_work_finishes_after_a_signal_handler_has_closed_the_client(client, name, is_free):
    hold = (lock := client.lock(name)).acquire()
    previous = signal.signal(signal.SIGTERM, lambda *_: client.close())
    signal.raise_signal(signal.SIGTERM)
    signal.signal(signal.SIGTERM, previous)
    assert hold.stopping.wait(30) and not hold.signal.is_set() and not is_free(name)
    hold.commit({"finished": "1"})
    lock.release()


EXITING = """
import atexit, sys, threading, time, lockstep
client = lockstep.connect(sys.argv[1], timeout=60, grace=600)
hold = client.lock(sys.argv[2], ttl=600).acquire()
def finish():
    threading.main_thread().join()
    time.sleep(0.2)
    hold.commit()
    print("finished")
    hold.release()
"""


@pytest.mark.parametrize(
    ("ending", "output"),
    [
        ("client.close()", []),
        ("atexit.register(client.close)", []),
        ("threading.Thread(target=finish, daemon=True).start(); client.close()", ["finished"]),
    ],
    ids=["close", "exit handler", "daemon thread"],
)
def test_the_hold_is_released_before_the_process_exits(ending, output, run, name, is_free):
    assert run(EXITING + ending, name) == output
    assert is_free(name)
