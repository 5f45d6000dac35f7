"""The keys under a prefix as one parsed value, which never shows half of a transaction."""

import asyncio
from collections.abc import Callable
from functools import partial
from inspect import iscoroutinefunction
from logging import WARNING
from operator import attrgetter
from typing import Any, NamedTuple

from ._arguments import text
from ._base import BaseClient
from ._channel import Failure
from ._connection import PAUSE, Answer, Connection
from ._errors import ClientError, RefusedError
from ._etcd import RANGE, Message, prefix_range
from ._log import log
from ._native import Latch, Outcome, in_background, on_this_loop
from ._session import SILENCE
from ._tenure import process

# With more changes than this waiting, a slow `parse` skips some.
BACKLOG_MAX = 100
RETRY_AFTER = 1
NO_INITIAL: Any = object()

Keys = dict[bytes, Any]


class Version[T](NamedTuple):
    value: T
    revision: int


class Follower:
    """The state of a configuration's watch in one process."""

    def __init__(self, connected: bool) -> None:
        self.connected = connected
        self.failure: Exception | None = None
        self.changed, self.closed = Latch(), Latch()
        self.tried = Latch()

    def notify(self) -> None:
        changed, self.changed = self.changed, Latch()
        changed.set()

    def close(self) -> None:
        self.closed.set()
        self.tried.set()
        self.notify()


class BaseConfig[T]:
    _version: Version[T]

    def __init__(
        self,
        client: BaseClient,
        prefix: str,
        parse: Callable[[dict[str, Any]], T],
        _keep: Callable[[Message], Any] = attrgetter("value"),
    ) -> None:
        if not callable(parse) or iscoroutinefunction(parse):
            raise TypeError("parse must be a plain function that takes a dict of keys")
        self._client, self._prefix, self._parse = client, text("prefix", prefix), parse
        self._range = prefix_range(prefix)
        self._followers: dict[object, Follower] = {}
        # What `parse` gets of each key.
        self._keep = _keep
        self._keys: Keys | None = None
        self._parse_error: BaseException | None = None
        self._is_closed = False

    @property
    def value(self) -> T:
        """The last value that parsed. It comes from memory, also during an outage."""
        self._follower()
        return self._version.value

    @property
    def revision(self) -> int:
        """The revision at which `value` was read, or 0 for the initial value."""
        self._follower()
        return self._version.revision

    @property
    def connected(self) -> bool:
        """False while changes cannot arrive, so that `value` may be outdated."""
        follower = self._follower()
        return follower.connected and not follower.closed.is_set

    @property
    def error(self) -> BaseException | None:
        """What `parse` raised for the newest keys, or why they cannot be read."""
        return self._follower().failure or self._parse_error

    def close(self) -> None:
        """Stops following the keys, and ends all loops over this configuration."""
        self._is_closed = True
        self._follower().close()

    def _read(self) -> Outcome[Answer]:
        return self._client._call(self._fetch)

    async def _fetch(self, connection: Connection) -> Answer:
        return await connection.call(RANGE, self._range)

    def _start(self, first: Answer) -> None:
        """Raises what `parse` raises: there is no good value to keep yet."""
        self._keys = self._keys_in(first)
        self._version = Version(self._parsed(self._keys), first.reply.header.revision)
        self._follower(first)

    def _start_from(self, initial: T) -> None:
        self._client._assert_open()
        self._version = Version(initial, 0)
        self._follower(patience=0)

    def _follower(self, first: Answer | None = None, patience: float = RETRY_AFTER) -> Follower:
        """A forked child starts its own watch, and briefly waits for the present keys."""
        if follower := self._followers.get(process()):
            return follower
        follower = self._followers.setdefault(process(), new := Follower(first is not None))
        if self._is_closed:
            follower.close()
        elif follower is new:
            self._client._call(partial(self._follow, follower, first)).listen(follower.close)
            if first is None and patience:
                follower.tried.wait(patience)
        return follower

    async def _follow(
        self, follower: Follower, answer: Answer | None, connection: Connection
    ) -> None:
        task = asyncio.current_task()
        assert task
        follower.closed.listen(on_this_loop(task.cancel))
        while True:
            try:
                while await self._watch(follower, answer or await self._fetch(connection)):
                    answer = None
            except ClientError as error:
                follower.failure = error
            follower.connected, answer = False, None
            await asyncio.sleep(RETRY_AFTER if follower.failure else PAUSE)

    async def _watch(self, follower: Follower, answer: Answer) -> bool:
        """Returns True if only the watch was silent, while the member still answers."""
        keys, revision = self._keys_in(answer), answer.reply.header.revision
        replies = asyncio.Queue[Message | Failure]()
        if keys != self._keys:
            await in_background(partial(self._publish, follower, keys, revision)).wait_async()
        with answer.session.watch(self._range, revision, replies.put_nowait):
            while not isinstance(reply := await replies.get(), Failure):
                follower.connected, follower.failure = True, None
                follower.tried.set()
                for event in reply.events:
                    revision = event.kv.mod_revision
                    if event.deleted:
                        keys.pop(event.kv.key, None)
                    else:
                        keys[event.kv.key] = self._keep(event.kv)
                if reply.events and replies.qsize() <= BACKLOG_MAX:
                    await in_background(
                        partial(self._publish, follower, keys, revision)
                    ).wait_async()
        if reply is not SILENCE and reply.why and not answer.session.failure:
            raise RefusedError(reply.why)
        return reply is SILENCE

    def _publish(self, follower: Follower, keys: Keys, revision: int) -> None:
        try:
            self._version, self._parse_error = Version(self._parsed(keys), revision), None
        except BaseException as error:  # `sys.exit` would end only this thread, in silence.
            self._parse_error = error
            message = "Keeping the last value of %r, because parse raised %s at revision %d"
            args = self._prefix, type(error).__name__, revision
            log(WARNING, "config", message, *args, name=self._prefix)
        self._keys = keys.copy()
        follower.notify()

    def _parsed(self, keys: Keys) -> T:
        start = len(self._range["key"])
        return self._parse({k[start:].decode(errors="replace"): keys[k] for k in sorted(keys)})

    def _after(self, seen: Version[T] | None) -> Version[T] | Latch | None:
        """A newer version, or what to wait for, or None after the end."""
        follower = self._follower()
        changed = follower.changed
        if follower.closed.is_set:
            return None
        return changed if self._version is seen else self._version

    def _keys_in(self, answer: Answer) -> Keys:
        return {kv.key: self._keep(kv) for kv in answer.reply.kvs}
