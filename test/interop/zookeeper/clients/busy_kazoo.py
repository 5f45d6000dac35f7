"""kazoo's lock, election and counter, in use without a pause by one client per member: MEMBER...

Says `half` when all are busy: then the first member is to be killed. Given a line, each does some
more rounds; `ok` when every recipe has kept its promise.
"""
import os
import sys
import threading
import time
import traceback

from kazoo.client import KazooClient, KazooState
from kazoo.retry import KazooRetry

MEMBERS = sys.argv[1:]
ROOT = "/busy-kazoo-%d" % time.time_ns()
ROUNDS, WAIT = 10, 180

losses, numbers = [], []
inside = {"lock": threading.Lock(), "election": threading.Lock()}
busy, finishing = threading.Semaphore(0), threading.Event()


def client(at):
    retry = KazooRetry(max_tries=-1, delay=0.01, max_delay=0.2)
    one = KazooClient(MEMBERS[at:] + MEMBERS[:at], randomize_hosts=False, timeout=30,
                      connection_retry=retry, command_retry=retry)
    one.add_listener(lambda state: losses.append(at) if state != KazooState.CONNECTED else None)
    one.start(WAIT)
    return one


def write_alone(one, recipe):
    assert inside[recipe].acquire(blocking=False), "two at once: " + recipe
    one.retry(one.set, ROOT, b"")
    inside[recipe].release()


def lock(one):
    with one.Lock(ROOT + "/lock"):
        write_alone(one, "lock")


def election(one):
    one.Election(ROOT + "/election").run(write_alone, one, "election")


def count(one):
    counter = one.Counter(ROOT + "/counter")
    counter += 1
    numbers.append(counter.post_value)
    # Without a break the quickest client could win every time.
    one.retry(one.set, ROOT, b"")


def repeat(recipe, one):
    try:
        for _ in range(ROUNDS):
            recipe(one)
        busy.release()
        while not finishing.is_set():
            recipe(one)
        for _ in range(ROUNDS):
            recipe(one)
    except Exception:
        traceback.print_exc()
        os._exit(1)


def main():
    clients = [client(at) for at in range(len(MEMBERS))]
    sessions = [one.client_id for one in clients]
    first = clients[0]
    first.create(ROOT + "/mine", ephemeral=True, makepath=True)
    threads = [threading.Thread(target=repeat, args=(recipe, one), daemon=True)
               for one in clients for recipe in (lock, election, count)]
    for thread in threads:
        thread.start()
    for _ in threads:
        assert busy.acquire(timeout=WAIT), "a recipe does not begin"
    print("half", flush=True)
    sys.stdin.readline()
    finishing.set()
    for thread in threads:
        thread.join(WAIT)
        assert not thread.is_alive(), "a recipe does not go on"
    assert 0 in losses, "the first client has not lost its member"
    assert [one.client_id for one in clients] == sessions
    first.sync(ROOT)
    for recipe in inside:
        assert first.get_children(ROOT + "/" + recipe) == [], "a contender is left: " + recipe
    assert len(set(numbers)) == len(numbers), "a number was given twice"
    # The recipe adds once more when the answer was lost with the connection.
    counted = first.Counter(ROOT + "/counter").value
    assert 0 <= counted - len(numbers) <= len(losses), (counted, len(numbers), losses)
    print("ok: counted to %d, connections lost: %d" % (counted, len(losses)))
    for one in clients:
        one.stop()


main()
