"""Holds share a lease, so a key that is left behind does not expire by itself."""

import json
from base64 import b64encode
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection

import lockstep


def test_a_join_that_arrives_after_its_release_is_deleted(client, relay, name):
    with lockstep.connect(relay.address, timeout=3) as slow, slow.lock("neighbour", ttl=600):
        relay.stall_at = name.encode()
        with slow.lock(name, ttl=600):
            pass
        queue = client.config(f"{name}/", len)
        before = queue.revision
        relay.deliver_late()
        next(length for length in queue if length == 0 and queue.revision > before)


def test_a_late_release_ends_no_later_hold(relay, name, is_free):
    with lockstep.connect(relay.address, timeout=3) as slow:
        with slow.lock(name):
            relay.stall_at = name.encode()
        with slow.lock(name):
            relay.deliver_late()
            assert not is_free(name, wait=0.2)


def test_a_failed_release_is_repeated(lockstep_server, name, is_free, logged):
    client = lockstep.connect(lockstep_server.etcd, timeout=2)
    with client, client.lock("neighbour", ttl=600):
        with client.lock(name, ttl=600):
            lockstep_server.disconnect()
        lockstep_server.reconnect()
        assert logged("release").lockstep_outcome == "release-failed"
        assert is_free(name, wait=30)


def test_a_release_gives_up_before_the_clients_timeout(
    client, lockstep_server, name, logged, monkeypatch
):
    monkeypatch.setattr("lockstep._contender.LEAVE_MAX", 0.2)
    try:
        with client.lock(name, ttl=600):
            lockstep_server.disconnect()
        assert logged("release").lockstep_outcome == "release-failed"
    finally:
        lockstep_server.reconnect()


def test_a_hold_starts_on_a_fresh_lease(client, name):
    with client.lock("neighbour") as first:
        first.signal.wait(0.6)
        aged = first.expires_in
        with client.lock(name) as second:
            assert second.expires_in > aged


def test_a_released_key_that_a_restore_brings_back_is_deleted(lockstep_server, name, is_free):
    client, terms = lockstep.connect(lockstep_server.etcd, timeout=60), {"ttl": 600, "margin": 596}
    with client, client.lock("neighbour", **terms):
        with client.lock(name, **terms):
            (suffix,) = client.config(f"{name}/", list).value
        key, lease = f"{name}/{suffix}".encode(), int(suffix.split("-")[0], 16)
        with closing(HTTPConnection(lockstep_server.etcd, timeout=60)) as gateway:
            put = {"key": b64encode(key).decode(), "lease": str(lease)}
            gateway.request("POST", "/v3/kv/put", json.dumps(put))
            assert gateway.getresponse().status == 200
        lockstep_server.disconnect()
        lockstep_server.reconnect()
        assert is_free(name, wait=10)


def test_a_waiter_starts_its_hold_on_a_fresh_lease(client, name):
    first = client.lock(name).acquire()
    with ThreadPoolExecutor() as pool:
        waiter = pool.submit(client.lock(name).acquire)
        first.signal.wait(0.7)
        aged = first.expires_in
        first.release()
    left = waiter.result().expires_in
    waiter.result().release()
    assert left > aged
