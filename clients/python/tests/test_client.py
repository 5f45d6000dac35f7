"""What only Python has. test/interop/clients has the scenarios that all clients share."""

import asyncio
import gc
import pickle
import signal
import socket
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import lockstep


def test_a_loss_can_be_sent_to_another_process(client, lockstep_server):
    with pytest.raises(lockstep.LockLostError) as caught, client.lock("a b&c") as hold:
        assert not hold.signal.wait(0) and 0 < hold.expires_in <= 15
        lockstep_server.expire("a b&c")
        assert hold.signal.wait(60)
    copy = pickle.loads(pickle.dumps(caught.value))
    assert (copy.lock, copy.token, copy.reason) == ("a b&c", hold.token, "removed")


def test_an_outage_names_the_member(lockstep_server):
    lockstep_server.disconnect()
    unreachable = pytest.raises(lockstep.UnreachableError, match=lockstep_server.etcd)
    with unreachable, lockstep.connect(lockstep_server.etcd, timeout=0.5):
        pass


def test_threads_share_a_client(client):
    seen = []

    def work(_):
        with client.lock("shared") as hold:
            seen.append(hold.token)
            hold.signal.wait(0.002)
            seen.append(hold.token)

    with ThreadPoolExecutor(20) as pool:
        list(pool.map(work, range(40)))
    assert seen == sorted(seen) and len(set(seen)) == 40


def test_an_interrupted_waiter_leaves_the_queue(client):
    signal.signal(signal.SIGALRM, signal.default_int_handler)
    with client.lock("interrupted"), pytest.raises(KeyboardInterrupt):
        signal.setitimer(signal.ITIMER_REAL, 0.3)
        with client.lock("interrupted", ttl=600):
            pass
    with client.lock("interrupted", wait=60):
        pass


def test_a_signal_handler_ends_lead(client):
    def work(hold):
        signal.raise_signal(signal.SIGALRM)
        seen.append((hold.signal.wait(60), hold.expires_in > 0))

    seen = []
    signal.signal(signal.SIGALRM, lambda *_: client.close())
    client.lead("handler", work)
    assert seen == [(True, True)]


def test_a_forgotten_client_ends_its_thread(lockstep_server):
    before = set(threading.enumerate())
    with lockstep.connect(lockstep_server.etcd).lock("forgotten"):
        (thread,) = set(threading.enumerate()) - before
    gc.collect()
    thread.join(60)
    assert not thread.is_alive()


def test_a_loss_cancels_only_its_async_block(lockstep_server):
    async def main():
        async with lockstep.aio.connect(lockstep_server.etcd) as client, client.lock("outer"):
            with pytest.raises(lockstep.LockLostError, match="inner"):
                async with client.lock("inner"):
                    lockstep_server.expire("inner")
                    await asyncio.sleep(60)
                    pytest.fail("not cancelled")
            assert asyncio.current_task().cancelling() == 0

    asyncio.run(main())


def test_cancelled_tasks_free_the_lock(lockstep_server):
    async def main():
        async with lockstep.aio.connect(lockstep_server.etcd) as client:
            for ms in range(0, 40, 2):
                leading = client.lead("cancelled", lambda hold: hold.signal.wait(), ttl=600)
                with pytest.raises(TimeoutError):
                    await asyncio.wait_for(leading, ms / 1000)
            async with client.lock("cancelled", wait=60):
                pass

    asyncio.run(main())


@pytest.mark.parametrize(
    "argument",
    [
        *({"endpoints": each} for each in ("", None, "a:0", "a:65536", "a..b", "redis://a", "u@a")),
        {"endpoints": "[1]:2379"},
        {"secret": "password"},
        {"tls": "ca.pem"},
        {"timeout": float("nan")},
    ],
)
def test_connect_names_a_bad_argument(argument):
    with pytest.raises((TypeError, ValueError), match="(?i)" + next(iter(argument)).rstrip("s")):
        lockstep.connect(**argument)


@pytest.mark.parametrize(
    "argument",
    [{"name": ""}, {"ttl": 0}, {"margin": 15}, {"wait": True}, {"owner": "lockstep/shared me"}],
)
def test_lock_names_a_bad_argument(client, argument):
    refused = pytest.raises((TypeError, ValueError), match=next(iter(argument)))
    with refused, client.lock(**{"name": "job", **argument}):
        pass


def test_a_dns_outage_costs_no_hold(lockstep_server, monkeypatch):
    def fail(*_, **__):
        raise socket.gaierror("no DNS")

    endpoint = lockstep_server.etcd.replace("127.0.0.1", "localhost")
    with lockstep.connect(endpoint, timeout=60) as client:
        lockstep_server.disconnect()
        lockstep_server.reconnect()
        with monkeypatch.context() as patch:
            patch.setattr(socket, "getaddrinfo", fail)
            with client.lock("named") as hold:
                assert hold.token > 0


WORKER = """
import sys, threading, lockstep
def work():
    threading.main_thread().join()
    with lockstep.connect(sys.argv[1], timeout=60) as client, client.lock("worker"):
        print("held")
threading.Thread(target=work).start()
"""


def test_a_worker_outlives_the_main_thread(lockstep_server):
    endpoint = lockstep_server.etcd.replace("127.0.0.1", "localhost")
    assert subprocess.check_output([sys.executable, "-c", WORKER, endpoint]) == b"held\n"
