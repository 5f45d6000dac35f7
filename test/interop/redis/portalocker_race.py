"""Two clients at different members ask for one RedisLock at the same moment.

Prints in how many rounds both held it at once, and in how many both got it in turn.
"""

import sys
import threading
import time

import portalocker
import redis

rounds, *ports = map(int, sys.argv[1:])
overlaps = completed = 0

for number in range(rounds):
    start = threading.Barrier(2)
    inside, seen = set(), []

    def contend(port):
        connection = redis.Redis("127.0.0.1", port, decode_responses=True)
        connection.ping()
        lock = portalocker.RedisLock(
            f"portalocker:{number}", connection, timeout=60, thread_sleep_time=0.02
        )
        start.wait()
        with lock:
            inside.add(port)
            time.sleep(0.05)
            seen.append(len(inside))
            inside.remove(port)

    pair = [ports[(number + i) % len(ports)] for i in range(2)]
    threads = [threading.Thread(target=contend, args=(port,)) for port in pair]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    overlaps += 2 in seen
    completed += len(seen) == 2

print(f"{overlaps} overlaps, {completed} completed")
