"""A holder that cannot go on, because waiters have taken its thread."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from contextvars import Context

import pytest

import lockstep


@pytest.fixture(autouse=True)
def report_at_once(monkeypatch):
    monkeypatch.setattr("lockstep._stalls.REPORT_AFTER", 0)


def test_a_pool_full_of_waiters_is_an_error(client, name, logged):
    with ThreadPoolExecutor(1) as pool, ExitStack() as dependency:
        # As in FastAPI, each job has a context of its own.
        hold = pool.submit(Context().run, dependency.enter_context, client.lock(name)).result()
        waiter = pool.submit(Context().run, client.lock(name)(lambda: "served"))
        record = logged("deadlock")
    assert (record.levelname, record.lockstep_token) == ("ERROR", hold.token)
    assert name in record.getMessage() and waiter.result() == "served"


@pytest.mark.parametrize("interface", [lockstep, lockstep.aio])
def test_a_blocked_event_loop_is_an_error(interface, lockstep_server, client, name, logged):
    async def hold():
        found = interface.connect(lockstep_server.etcd, timeout=60).lock(name).acquire()
        return await found if interface is lockstep.aio else found

    async def main():
        held = await asyncio.create_task(hold())
        with pytest.raises(lockstep.ClientClosedError):
            client.lock(name).acquire()
        if releasing := held.release():
            await releasing

    with ThreadPoolExecutor() as pool, client:
        served = pool.submit(asyncio.run, main())
        message = logged("deadlock").getMessage()
    served.result()
    assert name in message and "Use lockstep.aio" in message


def test_a_slow_holder_is_one_warning(client, name, logged, caplog):
    with ThreadPoolExecutor() as pool, client.lock(name) as hold:
        pool.submit(Context().run, client.lock(name)(lambda: None))
        assert logged("stall").lockstep_name == name
        assert not hold.signal.wait(1.1)
    reports = [each for each in caplog.records if f"has held {name!r}" in each.getMessage()]
    assert [each.levelname for each in reports] == ["WARNING"]
