"""Holds one lock from before a snapshot and one from after it. Reads a line before each step."""
import queue
import sys

from kazoo.client import KazooClient, KazooState


def connect():
    client = KazooClient(sys.argv[1], timeout=40, connection_retry={"max_tries": -1, "max_delay": 0.2})
    client.start(60)
    states = queue.Queue()
    client.add_listener(lambda state: states.put(state) if state != KazooState.SUSPENDED else None)
    return client, states


early, early_states = connect()
late, late_states = connect()
early.Lock("/early").acquire()
input("connected\n")
late.Lock("/late").acquire()
input("held\n")
other, _ = connect()
for path, states in (("/early", early_states), ("/late", late_states)):
    state = states.get(timeout=60)
    print(path, state, "free" if other.Lock(path).acquire(blocking=False) else "held")
