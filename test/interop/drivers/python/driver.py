"""The Python driver. ../driver.ts describes the protocol. Each file beside it has `RECIPES`."""

import importlib
import logging
import os
import signal
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

LIMIT, LEASE = (int(os.environ.get(name, 0)) / 1000 or None for name in ("LIMIT_MS", "LEASE_MS"))

contenders: dict[str, object] = {}


def say(*words: object) -> None:
    line = " ".join(" ".join(map(str, words)).split())
    os.write(1, f"{line[:500]}\n".encode())


class Client:
    """A library's client under faults. Its thread is named by its ID."""

    def __init__(self) -> None:
        self.id = threading.current_thread().name.split("_")[0]

    def report(self, kind: str, text: object) -> None:
        say(self.id, "saw", kind, text)

    def resume(self) -> None:
        self.step()


def answer(id: str, call: str, *args: str) -> None:
    try:
        if call == "open":
            contenders[id] = importlib.import_module(args[0]).RECIPES[args[1]](*args[2:])
            say(id, "ok")
        else:
            say(id, "no" if getattr(contenders[id], call)(*args) is False else "ok")
    except Exception as failure:
        say(id, "error", type(failure).__name__, failure)


if __name__ == "__main__":
    logging.disable(logging.CRITICAL)
    # portalocker 2 interrupts the main thread when a subscription fails, and then tries until its timeout.
    signal.signal(signal.SIGINT, lambda *_: None)
    # Some locks belong to a thread, so each contender has its own.
    threads: dict[str, ThreadPoolExecutor] = {}
    for line in sys.stdin:
        words = line.split()
        threads.setdefault(words[0], ThreadPoolExecutor(1, words[0])).submit(answer, *words)
    os._exit(0)
