"""`celery -A celery_results worker` runs the tasks. As a program, this awaits their results."""
import os
import time

from celery import Celery, chain, chord, group

ROUNDS = 3
TIMEOUT_S = 20

app = Celery(broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])


@app.task(name="add")
def add(x, y):
    return x + y


@app.task(name="total")
def total(numbers):
    return sum(numbers)


def doubles(count):
    return group(add.s(n, n) for n in range(count))


def counter(steps):
    return chain(add.s(0, 1), *(add.s(1) for _ in range(steps - 1)))


def after_batch():
    """Dropping these results ends all their subscriptions at once, just before the next begins."""
    batch = [add.delay(n, n) for n in range(150)]
    while not batch[-1].ready():
        time.sleep(0.2)
    return counter(2)


WORKFLOWS = {
    "after a batch": (after_batch, 2),
    "task": (lambda: add.s(1, 2), 3),
    "chain": (lambda: counter(5), 5),
    "group": (lambda: doubles(20), list(range(0, 40, 2))),
    "chord": (lambda: chord(doubles(10), total.s()), 90),
    "group of chains": (lambda: group(counter(n) for n in range(2, 8)), list(range(2, 8))),
    "nested groups": (
        lambda: group(add.s(1, 1), group(add.s(2, 2), group(add.s(3, 3), doubles(3)))),
        [2, 4, 6, 0, 2, 4],
    ),
}

if __name__ == "__main__":
    for name, (workflow, expected) in WORKFLOWS.items():
        for _ in range(ROUNDS):
            result = workflow().delay().get(timeout=TIMEOUT_S)
            assert result == expected, f"{name}: {result}"
        print(name, flush=True)
