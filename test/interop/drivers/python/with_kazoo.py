"""kazoo. ../libraries.ts describes the calls."""

from driver import LEASE, LIMIT, Client
from kazoo.client import KazooClient


class Kazoo(Client):
    def __init__(self, addresses: str, name: str) -> None:
        super().__init__()
        self.client = KazooClient(addresses, **({"timeout": LEASE} if LEASE else {}))
        self.client.start()
        self.client.add_listener(self.changed)
        self.path = f"/{name}"
        self.locks = {}

    def changed(self, state: str) -> None:
        if state != "CONNECTED":
            self.report("disconnect" if state == "SUSPENDED" else "lost-hold", state)

    def acquire(self, key: str, *_: str) -> bool:
        lock = self.locks.setdefault(key, self.client.Lock(f"/{key}"))
        # After a failed release, the lock is still held.
        if lock.is_acquired:
            lock.release()
        return bool(lock.acquire(timeout=LIMIT))

    def token(self, key: str) -> None:
        self.report("token", self.client.get(f"/{key}/{self.locks[key].node}")[1].czxid)

    def release(self, key: str) -> None:
        self.locks[key].release()


class SetData(Kazoo):
    def __init__(self, addresses: str, name: str) -> None:
        super().__init__(addresses, name)
        self.client.ensure_path(self.path)

    def step(self) -> None:
        self.client.set(self.path, self.id.encode())


RECIPES = {"Lock": Kazoo, "setData": SetData}
