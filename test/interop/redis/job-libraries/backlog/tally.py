"""The job of each Python library. backlog.test.ts describes the steps."""
import json
import os
import time
from concurrent.futures import ThreadPoolExecutor
from multiprocessing import RawArray

JOBS = int(os.environ["JOBS"])
URL = os.environ["REDIS_URL"]
# Each job takes up to ten commits. Clients that work side by side share them.
CLIENTS = 24
# How often each job has failed and succeeded, also in forked workers.
failed, done = RawArray("B", JOBS), RawArray("B", JOBS)


def attempt(number):
    if number % 10 == 0 and not failed[number]:
        failed[number] = 1
        raise RuntimeError("the first attempt fails")
    done[number] += 1


def send_all(send):
    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(send, range(JOBS)))


def wait_until_done():
    while 0 in bytes(done):
        time.sleep(0.2)


def report(queued, left):
    counts = {"done": sum(done), "distinct": sum(map(bool, done)), "retried": sum(failed)}
    print(json.dumps({**counts, "queued": queued, "left": left}))
