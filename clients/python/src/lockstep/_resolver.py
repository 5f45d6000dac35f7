"""Looks names up so that neither a DNS outage nor the main thread's end costs a hold."""

import asyncio
import socket
from concurrent.futures import Future
from contextlib import suppress
from threading import Thread

from aiohttp.abc import AbstractResolver, ResolveResult

# After this, the last addresses are used.
LOOKUP_MAX = 0.25
NUMERIC = socket.AI_NUMERICHOST | socket.AI_NUMERICSERV


class Name:
    """asyncio's own look-up needs an executor, which stops when the main thread returns."""

    def __init__(self) -> None:
        self.addresses: list[tuple[str, int]] = []
        self.failure = "the interpreter is shutting down"
        self._running: asyncio.Future[None] | None = None

    async def refresh(self, host: str) -> None:
        if self._running is None or self._running.done():
            done = Future[None]()
            Thread(target=self._look_up, args=(host, done), daemon=True).start()
            self._running = asyncio.wrap_future(done)
        await asyncio.wait([self._running], timeout=LOOKUP_MAX if self.addresses else None)

    def _look_up(self, host: str, done: Future[None]) -> None:
        try:
            found = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
            self.addresses = sorted({(str(address[0]), family) for family, *_, address in found})
        except (OSError, UnicodeError) as error:
            self.failure = str(error)
        finally:
            done.set_result(None)


class Resolver(AbstractResolver):
    """Starts with another address of a name in each round, because a frozen member accepts."""

    def __init__(self, name: Name, turn: int) -> None:
        self._name, self._turn = name, turn

    async def resolve(self, host: str, port: int = 0, family: int = 0) -> list[ResolveResult]:
        with suppress(RuntimeError):  # From Python 3.12, no thread starts during the exit.
            await self._name.refresh(host)
        if not (found := self._name.addresses):
            raise OSError(None, self._name.failure)
        first = self._turn % len(found)
        return [
            ResolveResult(hostname=host, host=ip, port=port, family=kind, proto=0, flags=NUMERIC)
            for ip, kind in found[first:] + found[:first]
        ]

    async def close(self) -> None:
        pass
