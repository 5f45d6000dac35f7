"""The interface for asyncio. A hold's signal also cancels its block.

If a cancelled block has left a step running in `asyncio.to_thread` or `run_in_executor`, the
release waits for that step. The lock is renewed for at most `grace` meanwhile.
"""

import asyncio
import inspect
from collections.abc import (
    AsyncGenerator,
    AsyncIterator,
    Awaitable,
    Callable,
    Coroutine,
    Iterable,
    Mapping,
)
from functools import partial, wraps
from typing import Any, Self, cast
from zoneinfo import ZoneInfo

from ._arguments import Claim, bytes_of, names_of, permits_of, text
from ._base import BaseClient, BaseHold, BaseSignal, ends_lead
from ._blocks import BaseLock, guarded
from ._callers import Caller, this_task
from ._config import NO_INITIAL, BaseConfig
from ._connection import Connection
from ._errors import ClientClosedError, LockBusyError, UnreachableError
from ._etcd import prefix_range
from ._keys import Entries, Entry, Write, read_entries, read_entry
from ._native import Latch, on_this_loop
from ._reads import Leader, candidate_in, oldest, read_leader
from ._steps import interrupted_steps, track_steps
from ._tenure import State, Tenure, enclosing
from ._work.group import Group
from ._work.instances import Instances, instances_in, read_instances
from ._work.job import Missed, Run, job_offer, schedule
from ._work.recipe import Recipe, Steps, ends_program

__all__ = ["Client", "Config", "Hold", "Lock", "Signal", "connect"]


class Signal(BaseSignal):
    """Like an `asyncio.Event` that only the client sets."""

    async def wait(self, timeout: float | None = None) -> bool:
        """Waits until it fires, for at most `timeout` seconds. Returns whether it has fired."""
        if not self.is_set():
            await self._latch.wait_async(timeout)
        return self.is_set()


class Hold(BaseHold):
    """A lock or a term as leader. The client renews it until it ends."""

    stopping: Signal
    """Asks the work to finish soon: after a close or a step-down request, and with `signal`."""
    signal: Signal
    """Tells the work to stop now. It fires at the latest `margin` before the lease can expire."""

    def __init__(self, client: BaseClient, tenure: Tenure) -> None:
        super().__init__(client, tenure)
        self.stopping = Signal(tenure, State.FINISHING)
        self.signal = Signal(tenure, State.SIGNALLED)

    async def commit(
        self, put: Mapping[str, str | bytes] | None = None, *, delete: Iterable[str] = ()
    ) -> int:
        """Writes and deletes keys atomically, if the cluster still has this hold.

        A commit that is cancelled may still be applied until the release.

        Returns:
            The revision of the change.

        Raises:
            LockLostError: The hold has ended, and nothing was written.
            UnknownOutcomeError: The request was sent and not answered. It is not repeated.
        """
        return await self._commit(put, delete).result_async()

    async def release(self) -> None:
        """Ends the hold, from any task. It may be repeated, and does not raise after a loss."""
        await _end(self._tenure)


class Lock(BaseLock):
    """A named lock: for `async with`, as a decorator, or with `acquire` and `release`.

    Tasks can share one and use it many times. It is not re-entrant.
    """

    # These methods note their caller at once: `wait_for` and `shield` await in another task.

    def acquire(
        self, blocking: bool = True, timeout: float | None = None
    ) -> Coroutine[Any, Any, Hold | None]:
        """Takes the lock, which is then renewed until it is released or the client closes.

        There is no block to cancel, so the work must check `hold.signal` itself.

        Args:
            blocking: If false, do not wait for another holder.
            timeout: Seconds to wait, in place of the lock's `wait`.

        Returns:
            The hold, or `None` if the lock was still taken.
        """

        async def acquire(tenure: Tenure) -> Hold | None:
            try:
                return await self._wait(tenure)
            except LockBusyError:
                return None

        return acquire(self._for_acquire(this_task(), blocking, timeout))

    def release(self) -> Coroutine[Any, Any, None]:
        """Ends the hold that this task has acquired.

        Raises:
            LockLostError: The hold had not lasted.
            RuntimeError: This task has not acquired the lock.
        """
        return self._leave(self._for_release(this_task()), None, None, None)

    def __aenter__(self) -> Coroutine[Any, Any, Hold]:
        """Waits for the lock. Raises `LockBusyError` when `wait` runs out."""
        return self._enter(self._for_block(this_task()))

    @guarded
    def __aexit__(
        self, kind: Any, error: Any, traceback: Any, _tenure: Tenure | None = None
    ) -> Coroutine[Any, Any, None]:
        """Releases the lock. Raises `LockLostError` if the hold had not lasted."""
        return self._leave(self._for_exit(this_task(), _tenure), kind, error, traceback)

    def _leave(
        self, tenure: Tenure, kind: Any, error: Any, traceback: Any
    ) -> Coroutine[Any, Any, None]:
        tenure.release(interrupted_steps(tenure))

        async def leave() -> None:
            try:
                if tenure.scope:
                    await tenure.scope.__aexit__(kind, error, traceback)
            except TimeoutError:
                raise tenure.error(tenure.alarm or "closed") from error
            finally:
                await _end(tenure)
            if isinstance(error, Exception | None) and _has_absorbed_cancellation(tenure):
                raise asyncio.CancelledError from error
            if kind is None and not tenure.claim.is_term:
                tenure.assert_lasted()

        return leave()

    def __call__[F: Callable[..., Awaitable[Any]]](self, function: F) -> F:
        """Holds the lock during each run of an `async def`."""
        if inspect.isasyncgenfunction(function) or inspect.isgeneratorfunction(function):
            raise TypeError("A lock cannot decorate this generator. Take the lock inside it.")

        @wraps(function)
        async def call(*args: Any, **options: Any) -> Any:
            async with self:
                return await function(*args, **options)

        return cast(F, call)

    async def _enter(self, tenure: Tenure) -> Hold:
        hold = await self._wait(tenure)
        # A timeout can tell its own cancellation from the program's.
        tenure.scope = scope = await asyncio.timeout(None).__aenter__()
        task = asyncio.current_task()
        assert task
        before = task.cancelling()
        tenure.was_cancelled = lambda: task.cancelling() > before
        tenure.signal.listen(on_this_loop(lambda: scope.reschedule(0) if tenure.is_open else None))
        return hold

    async def _wait(self, tenure: Tenure) -> Hold:
        track_steps()
        try:
            await self._client._begin(tenure).wait_async()
            tenure.start_work()
            self._remember(tenure)
            return Hold(self._client, tenure)
        except BaseException as error:
            tenure.release()
            tenure.report.gave_up(error)
            if not isinstance(error, GeneratorExit):
                await _end(tenure)
            raise


def _has_absorbed_cancellation(tenure: Tenure) -> bool:
    """Whether the block has caught a cancellation that was meant for the code around it.

    For example, a leader runs a job under a lock, and loses both holds. The job gets one
    `CancelledError` for the two, cleans up and returns. The leader's work must still end.
    """
    return tenure.was_cancelled() and any(
        each.scope and each.scope.expired() for each in [tenure, *enclosing()]
    )


async def _end(tenure: Tenure) -> None:
    """A cancelled waiter leaves in the background. So does a lock whose step still runs."""
    try:
        tenure.release(interrupted_steps(tenure))
        must_wait = tenure.why(State.RELEASED) or tenure.claim.is_term
        if must_wait and tenure.decided.is_set and not tenure.is_inherited:
            await tenure.left.wait_async()
    finally:
        tenure.report_end()


class _Tasks(Recipe):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self._spawned: set[asyncio.Task[None]] = set()

    def _check(self, work: Any) -> None:
        """A plain function would be found out only at its first due time, and block the loop."""
        forms = (work, inspect.unwrap(work), type(work).__call__) if callable(work) else ()
        if not any(map(inspect.iscoroutinefunction, forms)):
            raise TypeError("work must be an async def, or a functools.partial of one")

    async def wait(self, latch: Latch, timeout: float | None = None) -> None:
        await latch.wait_async(timeout)

    async def work(self, hold: Hold, subject: object) -> BaseException | None:
        """The work has a task of its own, so that no cancellation within it can end the call."""

        async def run() -> None:
            async with asyncio.timeout(None) as scope:
                tenure.caller, tenure.scope = this_task(), scope
                tenure.signal.listen(
                    on_this_loop(lambda: None if task.done() else scope.reschedule(0))
                )
                await self._work(hold, subject)

        tenure, task, cancellation = hold._tenure, asyncio.create_task(run()), None
        while not task.done():
            try:
                await asyncio.wait([task])
            except asyncio.CancelledError as error:
                cancellation = error
                self.stop.set()
                task.cancel()
        try:
            task.result()
        except BaseException as error:
            if ends_program(error):
                raise
            return error
        finally:
            if cancellation:  # Also if the work has caught it.
                raise cancellation
        return None

    def spawn(self, steps: Callable[[], Steps]) -> Latch:
        ended, task = Latch(), asyncio.create_task(steps(), context=self._context.copy())
        self._spawned.add(task)
        task.add_done_callback(self._spawned.discard)
        task.add_done_callback(lambda _: ended.set())
        return ended

    def cancel_spawned(self) -> None:
        for task in self._spawned:
            task.cancel()

    def _caller(self) -> Caller:
        return this_task()

    async def _take(self, tenure: Tenure) -> Hold:
        return await Lock(self.client, lambda: tenure.claim)._wait(tenure)

    async def _end(self, tenure: Tenure) -> None:
        await _end(tenure)


class Config[T](BaseConfig[T]):
    """The keys under a prefix as one value that stays current. Leaving `async with` closes it."""

    async def __aiter__(self) -> AsyncIterator[T]:
        """Yields the current value and then each new one. A slow loop skips to the newest."""
        seen = None
        while found := self._after(seen):
            if isinstance(found, Latch):
                await found.wait_async()
            else:
                yield (seen := found).value

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()


class Client(BaseClient):
    """It connects in `async with`, or on first use. It is not tied to one event loop."""

    def lock(
        self,
        name: str,
        *,
        wait: float | None = None,
        ttl: float = 15,
        margin: float | None = None,
        owner: str | None = None,
    ) -> Lock:
        """Returns the lock, without taking it. The arguments are those of `lockstep.Client.lock`.

        A loss cancels the `async with` block, which then raises `LockLostError`.
        """
        return Lock(self, partial(Claim, [name], owner, ttl, margin, wait))

    def locks(
        self,
        names: Iterable[str],
        *,
        wait: float | None = None,
        ttl: float = 15,
        margin: float | None = None,
        owner: str | None = None,
    ) -> Lock:
        """Like `lock`, for up to 40 names: all or none, under one token, in any order."""
        return Lock(self, partial(Claim, names_of(names), owner, ttl, margin, wait))

    def semaphore(
        self,
        name: str,
        permits: int,
        *,
        wait: float | None = None,
        ttl: float = 15,
        margin: float | None = None,
        owner: str | None = None,
    ) -> Lock:
        """Like `lock`, for one of `permits` permits. All contenders must pass the same number."""
        claim = partial(Claim, [name], owner, ttl, margin, wait, permits=permits_of(permits))
        return Lock(self, claim)

    async def lead(
        self,
        name: str,
        work: Callable[[Hold], Awaitable[object]],
        *,
        value: str | None = None,
        ttl: float = 15,
        margin: float | None = None,
    ) -> None:
        """Runs `work` in each term as leader, until it ends by itself or the client closes.

        A loss, a close or a step-down request cancels `work` at once, so clean up in `finally`.
        The arguments are those of `lockstep.Client.lead`.
        """
        claim = Claim([name], value, ttl, margin, None, is_term=True)
        if not callable(work):
            raise TypeError("work must be an async function that takes the hold")
        self._assert_open()
        while not self._engines.is_closed:
            term = Lock(self, lambda: claim)
            try:
                async with term as hold:
                    await work(hold)
                if hold._tenure.is_inherited or hold._tenure.alarm == "released":
                    return
            except Exception as error:
                if ends_lead(term._term, error):
                    raise

    async def leader(self, name: str) -> Leader | None:
        """Returns the current leader of an election, or `None`."""
        return await self._call(partial(read_leader, text("name", name))).result_async()

    async def leaders(self, name: str) -> AsyncGenerator[Leader | None]:
        """Yields the current leader or `None`, and then each change, until the client closes.

        A slow loop skips to the newest. While the cluster is unreachable, it keeps trying.
        """
        queue = Config(self, f"{text('name', name)}/", oldest, partial(candidate_in, name))
        while True:
            try:
                queue._start(await queue._read().result_async())
                break
            except UnreachableError:
                continue
            except ClientClosedError:
                return
        last: object = NO_INITIAL
        async with queue:
            async for leader in queue:
                if leader != last:
                    yield (last := leader)

    async def schedule(
        self,
        name: str,
        work: Callable[[Hold, Run], Awaitable[object]],
        *,
        every: float | None = None,
        cron: str | None = None,
        timezone: str | ZoneInfo | None = None,
        missed: Missed = "latest",
        attempts: int = 5,
        backoff: float = 5,
        time_limit: float | None = None,
        ttl: float = 15,
        margin: float | None = None,
        owner: str | None = None,
    ) -> None:
        """Runs `work` for each due time, on one of all instances, until the client closes.

        `hold.signal` cancels `work`. So does a cancellation of this call, and then another instance
        repeats the run. The arguments are those of `lockstep.Client.schedule`.
        """
        recipe = _Tasks(self, "job", Claim([name], owner, ttl, margin, None), work)
        fields = job_offer(every, cron, timezone, missed, attempts, backoff, time_limit)
        await schedule(recipe, fields)

    async def share(
        self,
        name: str,
        work: Callable[[Hold, int], Awaitable[object]],
        *,
        partitions: int,
        value: str = "",
        instance: str | None = None,
        ttl: float = 15,
        margin: float | None = None,
        owner: str | None = None,
    ) -> None:
        """Runs `work` for each partition of this instance's share, until the client closes.

        Each partition has a task. `hold.signal` cancels it, and so does a cancellation of this
        call. The arguments are those of `lockstep.Client.share`.
        """
        recipe = _Tasks(self, "group", Claim([name], owner, ttl, margin, None), work)
        await Group(recipe).run(partitions, value, instance)

    async def instances(self, name: str) -> Instances:
        """Returns the live instances of a group."""
        return await self._call(partial(read_instances, text("name", name))).result_async()

    async def watch_instances(self, name: str) -> Config[Instances]:
        """Like `instances`, as a value that stays current."""
        prefix = f"{text('name', name)}.group/"
        return await self.config(prefix, partial(instances_in, name))

    async def get(self, key: str) -> bytes | None:
        """Returns a key's value from a linearizable read, or `None` if it does not exist."""
        return entry.value if (entry := await self.entry(key)) else None

    async def entry(self, key: str) -> Entry | None:
        """Like `get`, with the key's revision."""
        return await self._call(partial(read_entry, text("key", key))).result_async()

    async def list(self, prefix: str) -> Entries:
        """Returns the keys that begin with `prefix`, in order, from one linearizable read."""
        keys = prefix_range(text("prefix", prefix))
        return await self._call(partial(read_entries, keys)).result_async()

    async def put(self, key: str, value: str | bytes, *, if_revision: int | None = None) -> int:
        """Returns the key's new revision. The arguments are those of `lockstep.Client.put`."""
        write = partial(Write(key, if_revision).put, bytes_of(key, value))
        return await self._call(write).result_async()

    async def delete(self, key: str, *, if_revision: int | None = None) -> bool:
        """Like `put`, for a deletion. Returns whether the key existed."""
        return await self._call(Write(key, if_revision).delete).result_async()

    async def config[T](
        self, prefix: str, parse: Callable[[dict[str, bytes]], T], *, initial: T = NO_INITIAL
    ) -> Config[T]:
        """Follows the keys under `prefix`. The arguments are those of `lockstep.Client.config`."""
        config = Config(self, prefix, parse)
        if initial is NO_INITIAL:
            config._start(await config._read().result_async())
        else:
            config._start_from(initial)
        return config

    async def close(self) -> None:
        """Cancels waits, asks the holders to finish, and waits unless the caller is one.

        A hold from `acquire` ends after `grace`. Its lock expires, or is released at the exit.
        """
        if ended := self._close(this_task()):
            await ended.wait_async()

    async def __aenter__(self) -> Self:
        """Connects. Raises `UnreachableError` or `RefusedError` if that fails."""
        try:
            self._assert_open()
            await self._call(Connection.probe).result_async()
        except BaseException:
            await self.close()
            raise
        return self

    async def __aexit__(self, kind: object, *_: object) -> None:
        for tenure in self._disown(this_task(), has_raised=kind is not None):
            await _end(tenure)
        await self.close()


connect = Client
