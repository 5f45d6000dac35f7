"""Three kazoo clients count under one lock: MEMBERS ROUNDS.

Says `held …` of each turn, `half` when half of them are done, and `ok` when nothing was lost.
"""
import os
import sys
import threading
import time

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException
from kazoo.retry import KazooRetry

MEMBERS, ROUNDS = sys.argv[1], int(sys.argv[2])
ROOT = "/kazoo-%d" % time.time_ns()


def say(*words):
    """In one piece, whatever other threads say."""
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


def client():
    retry = KazooRetry(max_tries=-1, max_delay=0.2)
    one = KazooClient(MEMBERS, timeout=8, connection_retry=retry, command_retry=retry)
    one.start()
    return one


def take_turn(one, lock):
    """Whether the number was certainly written."""
    try:
        asked = time.monotonic_ns()
        with lock:
            got = time.monotonic_ns()
            one.sync(ROOT)
            number = int(one.get(ROOT)[0])
            one.set(ROOT, str(number + 1).encode())
            stat = one.exists(lock.path + "/" + lock.node)
            if stat is not None:
                say("held", lock.node, stat.czxid, asked, got, time.monotonic_ns())
            return True
    except KazooException:
        return False


def main():
    clients = [client() for _ in range(3)]
    first = clients[0]
    first.create(ROOT, b"0")
    first.create(ROOT + "/mine", ephemeral=True)
    seen = []
    first.DataWatch(ROOT, lambda data, stat: seen.append(int(data)))
    begun, certain, mutex = [0], [0], threading.Lock()

    def work(one):
        lock = one.Lock(ROOT + "/lock")
        for _ in range(ROUNDS):
            with mutex:
                begun[0] += 1
                if begun[0] == ROUNDS * 3 // 2:
                    say("half")
            if take_turn(one, lock):
                with mutex:
                    certain[0] += 1

    threads = [threading.Thread(target=work, args=(one,)) for one in clients]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    first.sync(ROOT)
    counted = int(first.get(ROOT)[0])
    assert counted >= certain[0], (counted, certain)
    assert first.exists(ROOT + "/mine").owner_session_id == first.client_id[0]
    assert seen == sorted(seen), seen
    for one in clients:
        one.stop()
    print("ok")


main()
