"""Our own Python client. ../libraries.ts describes the calls."""

import contextlib
import threading
import time

import lockstep
from driver import LEASE, LIMIT, Client


class Lock(Client):
    def __init__(self, addresses: str, _: str) -> None:
        super().__init__()
        # The client gives the first member a third of its timeout.
        self.client = lockstep.connect(addresses, **({"timeout": 3 * LIMIT} if LIMIT else {}))
        self.block = contextlib.ExitStack()

    def acquire(self, key: str, *_: str) -> None:
        self.block.enter_context(self.client.lock(key, **({"ttl": LEASE, "wait": LIMIT} if LIMIT else {})))

    def release(self, _: str) -> None:
        self.block.close()


class Lead(Lock):
    def __init__(self, addresses: str, name: str) -> None:
        super().__init__(addresses, name)
        self.name = name
        threading.Thread(target=self.campaign, daemon=True).start()

    def campaign(self) -> None:
        def term(hold: lockstep.Hold) -> None:
            hold.signal.wait()
            self.report("lost-hold", f"token {hold.token}")

        try:
            self.client.lead(self.name, term)
        except Exception as error:
            self.report("error", error)

    def step(self) -> None:
        """Waits until the election has a leader."""
        with contextlib.suppress(lockstep.LockBusyError):
            while True:
                with self.client.lock(self.name, wait=0):
                    pass
                time.sleep(0.5)


RECIPES = {"lock": Lock, "lead": Lead}
