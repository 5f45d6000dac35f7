"""One connection to one member, with one stream for transactions and one for watches."""

import asyncio
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import count
from math import inf
from typing import Any

from ._channel import ONLY_HTTP1, UNIMPLEMENTED, Channel, Failure, Receiver
from ._clock import monotonic
from ._endpoint import Endpoint
from ._etcd import PIPELINE, TXN, WATCH, Fields, Message, Method
from ._gateway import Gateway

PIPELINED_BYTES_MAX = 16_000
SILENCE = Failure("no answer in time")


class Reply(asyncio.Future[Message | Failure]):
    def settle(self, outcome: Message | Failure = SILENCE) -> None:
        if not self.done():
            self.set_result(outcome)

    async def within(self, seconds: float) -> Message | Failure:
        """The loop reads before it runs timers, so a wait for the GIL is not taken for silence."""
        if seconds == inf:
            return await self
        loop: Any = self.get_loop()
        alarms = loop.alarms_near(due := monotonic() + seconds)
        alarms[self.settle] = due
        try:
            return await self
        finally:
            del alarms[self.settle]


class Session:
    """Each failover makes a new session, because a dead connection looks open for minutes."""

    def __init__(self, endpoint: Endpoint, on_failure: Callable[[Session, str], None]) -> None:
        self.endpoint, self._on_failure = endpoint, on_failure
        self.failure: Failure | None = None
        self.is_open = False
        # 0 if contenders must not share a lease.
        self.keys_per_lease = 0
        self.watches: dict[int, Receiver] = {}
        # The newest revisions in an answer, on the watch stream, and at the last check of that.
        self.revision = self._watched = self._checked = 0
        self._channel: Channel | Gateway | None = None
        self._pipeline = self._watch_stream = 0
        self._ids = count(1)
        self._waiting: list[Reply] = []
        self._calls: set[Reply] = set()
        self._pipelined: dict[int, Reply] = {}
        # In the order of their requests, because a refusal does not name its watch.
        self._creating = deque[int]()

    async def connect(self, secret: str | None) -> None:
        self._headers = headers = {
            ":method": "POST",
            ":scheme": self.endpoint.scheme,
            ":authority": self.endpoint.authority,
            "content-type": "application/grpc",
            "te": "trailers",
            "user-agent": "lockstep-client-python",
            # A member without a leader then refuses requests, instead of stalling them.
            "hasleader": "true",
        }
        if secret:
            headers["authorization"] = secret
        try:
            channel = await self.endpoint.connect(lambda: Channel(headers, self._on_end))
        except (OSError, ValueError) as error:
            return self.fail(Failure(str(error) or "the connection was closed"))
        if channel is None or channel.failure is ONLY_HTTP1:
            return self._use_gateway()
        self._channel = channel
        if channel.failure:
            return self._on_end(channel.failure)
        self._pipeline = self._channel.open(PIPELINE, self._on_pipeline)
        self._wake_waiting()

    async def opened(self, patience: float) -> bool:
        """Waits for the member's greeting. Time that connecting took does not count against it."""
        while not (self.is_open or self.failure):
            self._waiting.append(reply := Reply())
            if await reply.within(patience) is SILENCE:
                self.fail(SILENCE)
        return self.failure is None

    async def call(
        self, method: Method, request: bytes, patience: float, is_repeatable: bool
    ) -> Message | Failure:
        assert self._channel
        reply, is_small = Reply(), len(request) <= PIPELINED_BYTES_MAX
        if method is TXN and self._pipeline and is_repeatable and is_small:
            number = next(self._ids) % 2**31 + 1
            self._pipelined[number] = reply
            self._channel.write(self._pipeline, PIPELINE.encode({"id": number, "txn": request}))
            return await reply.within(patience)
        stream = self._channel.open(method, reply.settle)
        self._channel.write(stream, request, is_last=True)
        self._calls.add(reply)
        outcome = SILENCE
        try:
            return (outcome := await reply.within(patience))
        finally:
            self._calls.discard(reply)
            if outcome is SILENCE:
                self._channel.cancel(stream)

    @contextmanager
    def watch(self, keys: Fields, after: int, receive: Receiver) -> Iterator[None]:
        """`receive` gets each reply, and a Failure if the watch ends."""
        assert self._channel
        number = next(self._ids)
        if self.failure:
            receive(self.failure)
        else:
            self._watch_stream = self._watch_stream or self._channel.open(WATCH, self._on_watch)
            self.watches[number] = receive
            self._creating.append(number)
            create = {**keys, "start_revision": after + 1, "watch_id": number}
            self._channel.write(self._watch_stream, WATCH.encode({"create": create}))
        try:
            yield
        finally:
            if self.watches.pop(number, None):
                cancel = {"cancel": {"watch_id": number}}
                self._channel.write(self._watch_stream, WATCH.encode(cancel))

    def check_watches(self) -> None:
        """Ends them with `SILENCE` if their stream has not caught up since the last check."""
        if not (self._channel and self.watches):
            self._checked = 0
        elif self._watched < self._checked:
            self._checked = 0
            self._end_watches(SILENCE)
        elif self._watched < self.revision:
            self._checked = self.revision
            self._channel.write(self._watch_stream, WATCH.encode({"progress": {}}))

    def fail(self, failure: Failure) -> None:
        """Ends both streams. Other calls may still be answered until `close`."""
        if self.failure:
            return
        # Whatever has ended the pipeline, its transactions may have been proposed.
        self.failure = Failure(failure.why, is_unsent=False)
        if self._channel:
            self._channel.cancel(self._pipeline)
        for reply in (*self._waiting, *self._pipelined.values()):
            reply.settle(self.failure)
        self._end_watches(self.failure)
        self._on_failure(self, failure.why)

    async def close_when_idle(self) -> None:
        """A member that was only slow may still answer a commit or a renewal."""
        try:
            await asyncio.sleep(0)  # Sends the cancellations.
            if self._calls:
                await asyncio.wait(self._calls)
        finally:
            self.close()

    def close(self) -> None:
        if self._channel:
            self._channel.close("the client left this member")

    def _end_watches(self, failure: Failure) -> None:
        if self._channel:
            self._channel.cancel(self._watch_stream)
        self._watch_stream = 0
        self._creating.clear()
        while self.watches:
            self.watches.popitem()[1](failure)

    def _use_gateway(self) -> None:
        """Only for this session: a balancer without members may also answer in HTTP/1.1."""
        self._channel = Gateway(self.endpoint.http1_connector(), self._headers)
        self._pipeline, self.is_open = 0, True
        self._wake_waiting()

    def _on_end(self, failure: Failure) -> None:
        if failure is ONLY_HTTP1 and not self.is_open:
            return
        if self.endpoint.scheme == "https" and not self.is_open:
            failure = Failure(f"{failure.why}; the member may require a valid client certificate")
        if self._channel:
            self.fail(failure)

    def _on_pipeline(self, message: Message | Failure) -> None:
        if not isinstance(message, Failure):
            self.keys_per_lease = message.keys_per_lease
            if reply := self._pipelined.pop(message.id, None):
                has_reply = message.HasField("txn")
                reply.settle(message.txn if has_reply else Failure(message.details, message.code))
        elif message is ONLY_HTTP1 and not self.is_open:
            return self._use_gateway()
        elif self.is_open or (message.is_transient and message.code != UNIMPLEMENTED):
            return self.fail(message)
        else:  # etcd has no pipeline.
            self._pipeline = 0
        self.is_open = True
        self._wake_waiting()

    def _wake_waiting(self) -> None:
        while self._waiting:
            self._waiting.pop().settle(None)

    def _on_watch(self, message: Message | Failure) -> None:
        if isinstance(message, Failure):
            return self.fail(message)
        self._watched = max(self._watched, message.header.revision)
        number = self._creating.popleft() if message.created else message.watch_id
        if message.canceled:
            if receive := self.watches.pop(number, None):
                receive(Failure(message.cancel_reason))
        elif receive := self.watches.get(number):
            receive(message)
