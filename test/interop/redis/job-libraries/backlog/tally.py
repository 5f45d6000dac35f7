"""The job of each Python library. backlog.test.ts describes the steps."""
import json
import os
import time

JOBS = int(os.environ["JOBS"])
URL = os.environ["REDIS_URL"]
failed, done = set(), []


def attempt(number):
    if number % 10 == 0 and number not in failed:
        failed.add(number)
        raise RuntimeError("the first attempt fails")
    done.append(number)


def wait_until_done():
    while len(done) < JOBS:
        time.sleep(0.2)


def report(queued, left):
    counts = {"done": len(done), "distinct": len(set(done)), "retried": len(failed)}
    print(json.dumps({**counts, "queued": queued, "left": left}))
