"""acquire and release, commit, get, leader and config."""

import asyncio
import queue
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import lockstep


def test_acquire_and_release(client, name, is_free, lockstep_server):
    lock = client.lock(name)
    first = lock.acquire()
    assert lock.acquire(blocking=False) is None and lock.acquire(timeout=0.05) is None
    lock.release()
    assert is_free(name) and first.signal.is_set()
    with pytest.raises(RuntimeError, match="has not acquired"):
        lock.release()
    assert lock.acquire().token > first.token
    lockstep_server.expire(name)
    with pytest.raises(lockstep.LockLostError):
        lock.release()


def test_the_fixture_makes_a_job_due(client, name, lockstep_server):
    runs = queue.SimpleQueue()
    with ThreadPoolExecutor() as pool:
        pool.submit(client.schedule, name, lambda _, run: runs.put(run), every=86_400 * 365)
        try:
            lockstep_server.make_due(name)
            assert runs.get(timeout=60).due.timestamp() % (86_400 * 365) == 0
        finally:
            client.close()


def test_another_thread_releases_only_through_the_hold(client, name, is_free):
    hold = (lock := client.lock(name)).acquire()
    with ThreadPoolExecutor() as pool:
        assert isinstance(pool.submit(lock.release).exception(), RuntimeError)
        assert not is_free(name)
        pool.submit(hold.release).result()
    hold.release()
    assert is_free(name)


def test_a_lost_block_does_not_release_its_successor(client, name, is_free, lockstep_server):
    def block():
        with lock:
            yield

    lock, first, second = client.lock(name), block(), block()
    next(first)
    lockstep_server.expire(name)
    next(second)
    with pytest.raises(lockstep.LockLostError):
        next(first)
    assert [is_free(name), *second, is_free(name)] == [False, True]


def test_commit_writes_only_under_the_hold(client, name):
    large = bytes(range(256)) * 4096
    with client.lock(name) as hold:
        assert hold.commit({"é": "ü", "empty": b"", "large": large, "old": "1"}) > hold.token
        hold.commit(delete=["old"])
    assert [*map(client.get, ["é", "empty", "large", "old"])] == ["ü".encode(), b"", large, None]
    with pytest.raises(lockstep.LockLostError, match="released"):
        hold.commit({"old": "2"})


def test_an_unanswered_commit_is_not_repeated_and_is_fenced(client, name, relay):
    with lockstep.connect(relay.address, timeout=2) as slow, slow.lock(name) as hold:
        relay.stall_at = b"unanswered-key"
        with pytest.raises(lockstep.UnknownOutcomeError):
            hold.commit({"unanswered-key": "1"})
    relay.deliver_late()
    with client.lock(name):
        assert client.get("unanswered-key") is None


def test_a_holder_commits_and_reads_while_the_client_closes(client, name):
    with client.lock(name) as hold:
        client.close()
        assert hold.stopping.wait(60)
        hold.commit({"last": "words"})
        assert client.get("last") == b"words"
    client.close()
    with pytest.raises(lockstep.ClientClosedError):
        client.get("last")


@pytest.mark.parametrize(
    ("writes", "message"),
    [
        ({"put": {"checked/data": "1"}}, "another prefix"),
        ({"put": {"key": None}}, "str or bytes"),
        ({"put": [("key", "1")]}, "dict"),
        ({"delete": "key"}, "list of keys"),
        ({"delete": [""]}, "non-empty"),
    ],
)
def test_commit_names_a_bad_write(client, writes, message):
    with client.lock("checked") as hold, pytest.raises((TypeError, ValueError), match=message):
        hold.commit(**writes)


def test_leader_skips_nested_names(client, name):
    seen = []
    with client.lock(f"{name}/nested"):
        assert client.leader(name) is None
        client.lead(name, lambda hold: seen.extend([client.leader(name), hold.token]), value="me")
    assert seen[0] == lockstep.Leader("me", seen[1])


def numbers(keys):
    return {key: int(value) for key, value in keys.items()}


def test_config_shows_whole_changes_and_keeps_the_last_good_value(client, name, logged):
    with client.lock(name) as hold, client.config("shop/", numbers) as config:
        values = iter(config)
        assert (next(values), config.connected) == ({}, True)
        revision = hold.commit({"shop/b": "2", "shop/a": "1", "shop0": "outside"})
        assert list(next(values).items()) == [("a", 1), ("b", 2)]
        hold.commit({"shop/a": "private"})
        assert "private" not in logged("config").getMessage()
        assert (config.value, config.revision) == ({"a": 1, "b": 2}, revision)
        assert isinstance(config.error, ValueError)
        with pytest.raises(ValueError):
            client.config("shop/", numbers)
        hold.commit(delete=["shop/a"])
        assert (next(values), config.error) == ({"b": 2}, None)
    assert (list(values), config.connected) == ([], False)


def test_config_catches_up_after_its_member_falls_silent(client, name, relay):
    with lockstep.connect(relay.address, timeout=3) as reader, client.lock(name) as hold:
        values = iter(reader.config("silent/", numbers))
        assert next(values) == {}
        relay.links[-1].is_stalled = True
        hold.commit({"silent/a": "1"})
        assert next(values) == {"a": 1}
    assert list(values) == []


def test_a_blocked_parse_does_not_block_the_client(client, name):
    def parse(keys):
        if keys:
            seen.put(client.get("blocked/a"))
            seen.put(go_on.wait(20))

    seen, go_on = queue.SimpleQueue(), threading.Event()
    with client.config("blocked/", parse), client.lock(name) as hold:
        hold.commit({"blocked/a": "1"})
        assert seen.get(timeout=20) == b"1"
    go_on.set()
    assert seen.get(timeout=20)


FORKED_CONFIG = """
import os, sys, lockstep
client = lockstep.connect(sys.argv[1], timeout=60)
config = client.config("forked/", dict)
if os.fork():
    os.wait()
else:
    with client.lock("writer") as hold:
        hold.commit({"forked/a": "1"})
print(next(filter(None, config)))
"""


def test_config_stays_current_in_a_forked_child(run):
    assert run(FORKED_CONFIG) == ["{'a': b'1'}"] * 2


def test_asyncio_has_the_same_calls(lockstep_server, name, is_free):
    async def main():
        async with lockstep.aio.connect(lockstep_server.etcd) as client:
            lock = client.lock(name, owner="me")
            hold = await asyncio.wait_for(lock.acquire(), 60)
            assert await lock.acquire(blocking=False) is None
            assert await client.leader(name) == ("me", hold.token)
            values = aiter(await client.config("aio/", numbers))
            assert await anext(values) == {}
            await hold.commit({"aio/a": "1"})
            assert (await anext(values), await client.get("aio/a")) == ({"a": 1}, b"1")
            await lock.release()
            async with lock as hold:
                await hold.release()
                assert await asyncio.to_thread(is_free, name)
        assert [value async for value in values] == []

    asyncio.run(main())
