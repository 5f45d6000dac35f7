"""What only Python's jobs and groups have. All clients' shared scenarios test the rest."""

import asyncio
import json
import time
from contextlib import suppress
from functools import partial

import h2.config
import h2.connection
import h2.events
import pytest

import lockstep
from lockstep import _connection, _session

DAY = 86_400


@pytest.fixture
def record(client, name):
    """Makes a daily job due, and returns what reads its record."""
    after = int(time.time() - 2 * DAY) * 1000
    key, fields = f"{name}.job/record", {"schedule": f"every {DAY}000 ms", "after": after}
    client.put(key, json.dumps(fields | {"next": after + 1}))
    return lambda: json.loads(client.get(key))


def in_asyncio(server, main):
    async def connected():
        async with asyncio.timeout(60), lockstep.aio.connect(server.etcd, timeout=60) as client:
            await main(client)

    asyncio.run(connected())


def test_work_of_the_wrong_kind_is_refused_at_the_call(client, lockstep_server, name):
    async def coroutine(hold, what): ...

    def generator(hold, what):
        yield

    for call in partial(client.schedule, every=1), partial(client.share, partitions=1):
        for work in coroutine, partial(coroutine), generator, None:
            with pytest.raises(TypeError, match="plain function"):
                call(name, work)

    async def main(client):
        for call in partial(client.schedule, every=1), partial(client.share, partitions=1):
            for work in print, generator, None:
                with pytest.raises(TypeError, match="async def"):
                    await call(name, work)

    in_asyncio(lockstep_server, main)
    assert client.list(name) == []


def test_a_returned_coroutine_is_a_failure(client, lockstep_server, name, record, logged):
    def work(hold, run):
        if run.attempt == 2:
            own.close()
            raise InterruptedError
        return asyncio.sleep(0)

    with lockstep.connect(lockstep_server.etcd, timeout=60) as own:
        own.schedule(name, work, every=DAY, backoff=0)
    assert (record()["run"]["failures"], record()["run"]["stops"]) == (1, 1)
    assert logged("job").exc_info[0] is TypeError


@pytest.mark.parametrize("how", ["schedule", "share"])
def test_a_cancellation_reaches_the_work_and_ends_the_call(lockstep_server, name, record, how):
    async def work(hold, what):
        began.set()
        with suppress(asyncio.CancelledError):
            await asyncio.Future()
        await asyncio.sleep(0.01)
        cleaned.set()

    async def main(client):
        options = {"every": DAY} if how == "schedule" else {"partitions": 1}
        call = asyncio.create_task(getattr(client, how)(name, work, **options))
        await began.wait()
        call.cancel()
        await asyncio.wait([call])
        assert call.cancelled() and cleaned.is_set()
        assert not await client.list(f"{name}/") + await client.list(f"{name}.partition/")
        assert not [entry for entry in await client.list(name) if "/instances/" in entry.key]

    began, cleaned = asyncio.Event(), asyncio.Event()
    in_asyncio(lockstep_server, main)
    assert "last" not in record()
    assert how == "share" or record()["run"]["stops"] == 1


def test_a_loss_cancels_a_run_and_an_inner_cancellation_fails_it(lockstep_server, name, record):
    async def main(client):
        async def work(hold, run):
            if run.attempt == 1:
                lockstep_server.expire(hold.name)
                await asyncio.Future()
            if run.attempt == 2:
                raise asyncio.CancelledError
            await client.close()

        await client.schedule(name, work, every=DAY, backoff=0)

    in_asyncio(lockstep_server, main)
    last = record()["last"]
    assert (last["attempt"], last["failures"], last["outcome"]) == (3, 1, "succeeded")


def test_work_that_releases_its_own_hold_has_succeeded(lockstep_server, name, record):
    def work(hold, run):
        hold.release()
        own.close()

    with lockstep.connect(lockstep_server.etcd, timeout=60) as own:
        own.schedule(name, work, every=DAY)
    while "last" not in record():
        assert record()["run"]["attempt"] == 1
    assert record()["last"]["outcome"] == "succeeded"


@pytest.mark.parametrize(("ending", "stops"), [(KeyboardInterrupt, 1), (SystemExit, 0)])
def test_the_end_of_the_program_ends_a_job(client, name, record, ending, stops):
    def work(hold, run):
        assert client.status().holding == [name]
        raise ending

    with pytest.raises(ending):
        client.schedule(name, work, every=DAY)
    assert record()["run"].items() >= {"attempt": 1, "failures": 0, "stops": stops}.items()


def test_a_long_error_is_cut(lockstep_server, name, record):
    def work(hold, run):
        if run.attempt == 1:
            raise GeneratorExit("\ud800" + "é" * 2_000_000)
        own.close()

    with lockstep.connect(lockstep_server.etcd, timeout=60) as own:
        own.schedule(name, work, every=DAY, backoff=0)
    assert record()["last"]["failures"] == 1


SHARER = """
import sys
if sys.argv[3] == "gevent":
    import gevent.monkey
    gevent.monkey.patch_all()
import os, signal, threading, time, lockstep

def interrupt():
    if sys.argv[3] == "gevent":  # The signal would interrupt the greenlet that sends it.
        return gevent.kill(gevent.get_hub().parent, KeyboardInterrupt)
    os.kill(os.getpid(), signal.SIGINT)

def work(hold, partition):
    if both.wait() == 0:
        time.sleep(0.2)  # Python can miss a signal that comes just before a wait.
        eval(sys.argv[4])
    hold.stopping.wait()
    hold.assert_held()
    finished.append(partition)

both, finished = threading.Barrier(2), []
client = lockstep.connect(sys.argv[1], timeout=60, grace=60)
signal.signal(signal.SIGINT, signal.default_int_handler)
signal.signal(signal.SIGTERM, lambda *_: client.close())
try:
    print(client.share(sys.argv[2], work, partitions=2))
except BaseException as error:
    print(type(error).__name__)
print(len(finished))
"""


@pytest.mark.parametrize("style", ["threads", "gevent"])
@pytest.mark.parametrize(
    ("event", "output"),
    [
        ("interrupt()", ["KeyboardInterrupt", "2"]),
        ("os.kill(os.getpid(), signal.SIGTERM)", ["None", "2"]),
        ("sys.exit()", ["SystemExit", "1"]),
    ],
    ids=["interrupt", "close", "exit"],
)
def test_a_group_ends_after_its_work(run, client, name, style, event, output):
    assert run(SHARER, name, style, event)[-2:] == output
    assert client.list(f"{name}.partition/") == client.instances(name) == []


def requests_in(sent):
    """The method of each message that a client has sent."""
    server = h2.connection.H2Connection(h2.config.H2Configuration(client_side=False))
    paths, requests = {}, []
    for event in server.receive_data(sent):
        if isinstance(event, h2.events.RequestReceived):
            paths[event.stream_id] = dict(event.headers)[b":path"].decode().split("/")[-1]
        elif isinstance(event, h2.events.DataReceived):
            requests.append(paths[event.stream_id])
    return requests


def test_an_idle_holder_sends_only_renewals(relay, name, monkeypatch):
    def requests_until(count, method):
        before = len(requests_in(relay.links[0].sent))
        while (new := requests_in(relay.links[0].sent)[before:]).count(method) < count:
            assert not hold.signal.wait(0.02) and hold.expires_in > 570
        return set(new)

    monkeypatch.setattr(_connection, "PROBE_AFTER", 0.05)
    monkeypatch.setattr(_connection, "CHECK_WATCHES_EVERY", 0.05)
    with lockstep.connect(relay.address) as idle, idle.lock(name, ttl=600) as hold:
        deadline = time.monotonic() + 30
        # Other tests' leases may still run out, which changes the cluster.
        while requests_until(5, "LeaseKeepAlive") != {"LeaseKeepAlive"}:
            assert time.monotonic() < deadline


def test_a_silent_watch_is_noticed(client, lockstep_server, name, monkeypatch):
    monkeypatch.setattr(_connection, "PROBE_AFTER", 0.05)
    monkeypatch.setattr(_connection, "CHECK_WATCHES_EVERY", 0.05)
    monkeypatch.setattr(_session.Session, "_on_watch", lambda *_: None)
    with lockstep.connect(lockstep_server.etcd) as deaf:
        hold = deaf.lock(name, ttl=600).acquire()
        values = iter(deaf.config(f"{name}.config/", len))
        assert next(values) == 0
        client.put(f"{name}.config/a", "")
        assert next(values) == 1
        client.delete(client.list(f"{name}/")[0].key)
        assert hold.signal.wait(20)
        hold.release()
