"""A waiter behind a contender of its own client learns of its turn without a watch."""

import asyncio

import pytest

import lockstep


@pytest.fixture
def queue(lockstep_server, name, monkeypatch):
    """Runs a test with a client, its hold, and two tasks that wait behind that."""

    async def main(test):
        async with (
            asyncio.timeout(60),
            lockstep.aio.connect(lockstep_server.etcd, timeout=60) as client,
        ):
            lock, waiters = client.lock(name, ttl=600), []
            hold = await lock.acquire()
            for length in 2, 3:
                waiters.append(asyncio.create_task(lock.acquire()))
                while len(await client.list(f"{name}/")) < length:
                    pass
            await test(client, hold, *waiters)

    monkeypatch.setattr("lockstep._contender.HAND_OVER_WITHIN", 600)
    return lambda test: asyncio.run(main(test))


def test_a_release_serves_only_the_next(queue, name):
    async def test(client, hold, second, third):
        for waiter in second, third:
            await client.list(name)
            assert not waiter.done()
            await hold.release()
            before, hold = hold.token, await waiter
            assert hold.token > before
        await hold.release()

    queue(test)


def test_a_waiter_that_leaves_hands_nothing_over(queue, name):
    async def test(client, hold, second, third):
        second.cancel()
        while len(await client.list(f"{name}/")) > 2:
            pass
        await client.list(name)
        assert not third.done()
        await hold.release()
        await (await third).release()

    queue(test)


def test_a_waiter_without_its_key_goes_to_the_end(queue, name):
    async def test(client, hold, second, third):
        await client.delete((await client.list(f"{name}/"))[1].key)
        await hold.release()
        first = await third
        assert not second.done()
        await first.release()
        last = await second
        assert last.token > first.token
        await last.release()

    queue(test)


def test_a_removed_holder_delays_nobody(queue, name, lockstep_server):
    async def test(client, hold, second, third):
        lockstep_server.expire(name)
        for waiter in second, third:
            await (await waiter).release()
        await hold.release()

    queue(test)
