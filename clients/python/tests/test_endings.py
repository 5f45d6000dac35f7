"""Holds that end in other ways than at the end of a plain `with` statement."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

import lockstep

HALF_READ = """
import faulthandler, gc, sys, threading, lockstep
faulthandler.dump_traceback_later(20, exit=True)
client = lockstep.connect(sys.argv[1])
@client.lock(sys.argv[2])
def rows():
    try:
        yield
    finally:
        try:
            client.get("key")
        except RuntimeError as error:
            print("finalizer" in str(error))
next(reader := rows())
"""

COLLECT_ON_EACH_NEW_THREAD = """
import gc, threading
gc.disable()
due = []
threading.setprofile(lambda *_: due and gc.collect(due.pop()))
"""

DROP_IN_A_CYCLE = """
cycle = [reader]; cycle.append(cycle)
del cycle, reader
due.append(2)
with client.lock(sys.argv[2]):
    print("free")
"""


def test_a_generator_is_collected_on_the_thread_of_the_client(run, name):
    assert run(COLLECT_ON_EACH_NEW_THREAD + HALF_READ + DROP_IN_A_CYCLE, name) == ["True", "free"]


def test_a_half_read_generator_lets_the_process_exit(run, name):
    assert run(HALF_READ, name) == ["True"]


def enter_and_push(stack, lock):
    lock.__enter__()
    stack.push(lock)


@pytest.mark.parametrize("enter", [ExitStack.enter_context, enter_and_push])
def test_a_lost_stack_does_not_release_its_successor(client, name, is_free, lockstep_server, enter):
    lock, first = client.lock(name), ExitStack()
    enter(first, lock)
    lockstep_server.expire(name)
    with ExitStack() as second:
        enter(second, lock)
        with pytest.raises(lockstep.LockLostError):
            first.close()
        assert not is_free(name)
    assert is_free(name)


def test_nested_stacks_each_end_their_own_hold(client, name, is_free, lockstep_server):
    lock, first = client.lock(name), ExitStack()
    first.enter_context(lock)
    lockstep_server.expire(name)
    with ExitStack() as second:
        second.enter_context(lock)
    assert is_free(name)
    with pytest.raises(lockstep.LockLostError):
        first.close()


def test_a_saved_exit_is_like_any_other(client, name, is_free):
    lock = client.lock(name)
    saved = lock.__exit__
    for leave in lambda *args: lock.__exit__(*args), saved, saved:
        lock.__enter__()
        leave(None, None, None)
        assert is_free(name)


def in_new_thread(work):
    with ThreadPoolExecutor() as pool:
        return pool.submit(work).result()


def test_a_bare_enter_ends_when_nothing_can_use_it(lockstep_server, is_free):
    async def task():
        await lockstep.aio.connect(lockstep_server.etcd).lock("bare task").__aenter__()

    client = lockstep.connect(lockstep_server.etcd)
    hold, lock = in_new_thread(client.lock("kept hold").__enter__), client.lock("kept lock")
    in_new_thread(lock.__enter__)
    in_new_thread(client.lock("bare thread").__enter__)
    asyncio.run(task())
    assert is_free("bare thread", wait=10) and is_free("bare task", wait=10)
    assert not is_free("kept hold") and not is_free("kept lock")
    hold.release()
    lock.__exit__(None, None, None)


def test_leaving_the_client_releases_what_the_caller_has_acquired(lockstep_server, name, is_free):
    async def main():
        async with lockstep.aio.connect(lockstep_server.etcd, grace=600) as client:
            await client.lock(name).acquire()

    with lockstep.connect(lockstep_server.etcd, grace=600) as client:
        client.lock(name).acquire()
    assert is_free(name)
    asyncio.run(main())
    assert is_free(name)


def test_leaving_the_client_waits_for_a_hold_that_was_passed_on(client, name, is_free):
    def work(hold):
        seen.extend([hold.stopping.wait(20), is_free(name, wait=0.1)])
        hold.release()

    seen = []
    with client:
        threading.Thread(target=work, args=[client.lock(name).acquire()]).start()
    assert [*seen, is_free(name)] == [True, False, True]


def test_a_thread_with_a_reused_id_cannot_release(client, name, is_free):
    hold = in_new_thread((lock := client.lock(name)).acquire)
    for _ in range(5):
        assert not is_free(name)
        with pytest.raises(RuntimeError, match="has not acquired"):
            in_new_thread(lock.release)
    hold.release()


def test_the_lock_is_released_after_its_hold(client, name, is_free):
    (lock := client.lock(name)).acquire().release()
    with ExitStack() as stack:
        stack.callback(in_new_thread(lock.acquire).release)
        lock.release()
        assert not is_free(name)


def test_a_release_waits_for_a_step_if_another_task_ran_acquire(lockstep_server, name, is_free):
    async def main():
        lock, meet = lockstep.aio.connect(lockstep_server.etcd).lock(name), threading.Barrier(2)
        await asyncio.shield(lock.acquire())
        loop = asyncio.get_running_loop()
        step = loop.run_in_executor(None, lambda: (meet.wait(20), meet.wait(20)))
        meet.wait(20)
        step.cancel()
        await lock.release()
        was_free = is_free(name)
        meet.wait(20)
        return was_free, is_free(name, wait=20)

    assert asyncio.run(main()) == (False, True)
