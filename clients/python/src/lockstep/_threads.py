"""The blocking interface, for threads and greenlets."""

import inspect
import threading
from collections.abc import AsyncGenerator, Callable, Generator, Iterable, Iterator, Mapping
from contextlib import AbstractAsyncContextManager, AbstractContextManager, suppress
from functools import partial, wraps
from typing import Any, Self, cast
from zoneinfo import ZoneInfo

from . import aio
from ._arguments import Claim, bytes_of, names_of, permits_of, text
from ._base import BaseClient, BaseHold, BaseSignal, ends_lead
from ._blocks import BaseLock, guarded
from ._callers import Caller, this_task, this_thread
from ._config import NO_INITIAL, BaseConfig
from ._connection import Connection
from ._errors import ClientClosedError, LockBusyError, UnreachableError
from ._etcd import prefix_range
from ._keys import Entries, Entry, Write, read_entries, read_entry
from ._native import Latch, can_block
from ._reads import Leader, candidate_in, oldest, read_leader
from ._tenure import RELEASE_MAX, State, Tenure
from ._work.group import Group
from ._work.instances import Instances, instances_in, read_instances
from ._work.job import Missed, Run, job_offer, schedule
from ._work.recipe import Recipe, Steps, ends_program

# After Ctrl-C the process may exit, so an interrupted waiter gets this long to leave the queue.
LEAVE_MAX = 1
LAZY = Generator, AsyncGenerator, AbstractContextManager, AbstractAsyncContextManager


class Signal(BaseSignal):
    """Like a `threading.Event` that only the client sets."""

    def wait(self, timeout: float | None = None) -> bool:
        """Waits until it fires, for at most `timeout` seconds. Returns whether it has fired."""
        if not self.is_set():
            self._latch.wait(timeout)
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

    def commit(
        self, put: Mapping[str, str | bytes] | None = None, *, delete: Iterable[str] = ()
    ) -> int:
        """Writes and deletes keys atomically, if the cluster still has this hold.

        Returns:
            The revision of the change.

        Raises:
            LockLostError: The hold has ended, and nothing was written.
            UnknownOutcomeError: The request was sent and not answered. It is not repeated.
        """
        return self._commit(put, delete).result()

    def release(self) -> None:
        """Ends the hold, from any thread. It may be repeated, and does not raise after a loss."""
        end(self._tenure)


class Lock(BaseLock):
    """A named lock: a context manager, a decorator, or an object with `acquire` and `release`.

    Threads can share one and use it many times. It is not re-entrant.
    """

    def acquire(self, blocking: bool = True, timeout: float | None = None) -> Hold | None:
        """Takes the lock, which is then renewed until it is released or the client closes.

        Args:
            blocking: If false, do not wait for another holder.
            timeout: Seconds to wait, in place of the lock's `wait`.

        Returns:
            The hold, or `None` if the lock was still taken.
        """
        try:
            return self._wait(self._for_acquire(this_thread(), blocking, timeout))
        except LockBusyError:
            return None

    def release(self) -> None:
        """Ends the hold that this thread has acquired.

        Raises:
            LockLostError: The hold had not lasted.
            RuntimeError: This thread has not acquired the lock.
        """
        end(tenure := self._for_release(this_thread()))
        tenure.assert_lasted()

    def __enter__(self) -> Hold:
        """Waits for the lock. Raises `LockBusyError` when `wait` runs out."""
        return self._wait(self._for_block(this_thread()))

    @guarded
    def __exit__(self, kind: object, *_: object, _tenure: Tenure | None = None) -> None:
        """Releases the lock. Raises `LockLostError` if the hold had not lasted."""
        end(tenure := self._for_exit(this_thread(), _tenure))
        if kind is None and not tenure.claim.is_term:
            tenure.assert_lasted()

    def __call__[F: Callable[..., Any]](self, function: F) -> F:
        """Holds the lock during each run of a function, an `async def` or a generator."""
        if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
            return cast(F, aio.Lock(self._client, self._claim)(cast(Any, function)))

        def generate(*args: Any, **options: Any) -> Any:
            with self:
                return (yield from function(*args, **options))

        def call(*args: Any, **options: Any) -> Any:
            with self:
                return finished(function, function(*args, **options))

        return cast(F, wraps(function)(generate if inspect.isgeneratorfunction(function) else call))

    def _wait(self, tenure: Tenure) -> Hold:
        try:
            self._client._begin(tenure).wait()
            tenure.start_work()
            self._remember(tenure)
            return Hold(self._client, tenure)
        except BaseException as error:
            tenure.release()
            tenure.report.gave_up(error)
            end(tenure)
            raise


def end(tenure: Tenure) -> None:
    try:
        tenure.release()
        if not tenure.is_inherited and can_block():
            tenure.left.wait(RELEASE_MAX if tenure.decided.is_set else LEAVE_MAX)
    finally:
        tenure.report_end()


def finished[T](function: Callable[..., T], result: T) -> T:
    """Refuses a result whose code would run after the release, as from a wrapped `async def`."""
    if inspect.iscoroutine(result):
        result.close()
    elif not isinstance(result, LAZY) or not yields(inspect.unwrap(function)):
        return result
    raise TypeError(
        f"The function returned a {type(result).__name__}, which would run without the lock. "
        "Take the lock inside it."
    )


def yields(function: object) -> bool:
    return inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function)


class Threads(Recipe):
    def _check(self, work: object) -> None:
        if not callable(work) or inspect.iscoroutinefunction(work) or yields(work):
            raise TypeError("work must be a plain function; lockstep.aio takes an async one")

    async def wait(self, latch: Latch, timeout: float | None = None) -> None:
        latch.wait(timeout)

    async def work(self, hold: Hold, subject: object) -> BaseException | None:
        try:
            finished(self._work, self._work(hold, subject))
        except BaseException as error:
            if ends_program(error):
                raise
            return error
        return None

    def spawn(self, steps: Callable[[], Steps]) -> Latch:
        def run() -> None:
            try:
                run_blocking(steps())
            finally:
                ended.set()

        ended = Latch()
        threading.Thread(target=self._context.copy().run, args=[run], daemon=True).start()
        return ended

    def cancel_spawned(self) -> None:
        """A thread cannot be cancelled."""

    def _caller(self) -> Caller:
        return this_thread()

    async def _take(self, tenure: Tenure) -> Hold:
        return Lock(self.client, lambda: tenure.claim)._wait(tenure)

    async def _end(self, tenure: Tenure) -> None:
        end(tenure)


def run_blocking(steps: Steps) -> None:
    with suppress(StopIteration):
        steps.send(None)


class Config[T](BaseConfig[T]):
    """The keys under a prefix as one value that stays current. Leaving `with` closes it."""

    def __iter__(self) -> Iterator[T]:
        """Yields the current value and then each new one. A slow loop skips to the newest."""
        seen = None
        while found := self._after(seen):
            if isinstance(found, Latch):
                found.wait()
            else:
                yield (seen := found).value

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Client(BaseClient):
    """Threads, greenlets and forked children can share one. It connects in `with`, or on use."""

    def lock(
        self,
        name: str,
        *,
        wait: float | None = None,
        ttl: float = 15,
        margin: float | None = None,
        owner: str | None = None,
    ) -> Lock:
        """Returns the lock, without taking it. Waiters are served in order of arrival.

        Args:
            name: The same name is the same lock in every client.
            wait: Seconds to wait in the queue. By default there is no limit.
            ttl: Seconds for which the lock outlives its last renewal, rounded up.
            margin: Seconds between the signal and a possible expiry. Default: a third of `ttl`.
            owner: Stored with the lock, for people who inspect it. Default: `hostname:pid`.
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

    def lead(
        self,
        name: str,
        work: Callable[[Hold], object],
        *,
        value: str | None = None,
        ttl: float = 15,
        margin: float | None = None,
    ) -> None:
        """Runs `work` in each term as leader, until it ends by itself or the client closes.

        While the cluster is unreachable or full, it logs errors and keeps trying.

        Args:
            name: The election.
            work: Gets the hold, and must return when `hold.signal` fires.
            value: What `leader` returns to observers. Default: `hostname:pid`.
            ttl: As in `lock`.
            margin: As in `lock`.
        """
        claim = Claim([name], value, ttl, margin, None, is_term=True)
        if not callable(work) or inspect.iscoroutinefunction(work):
            raise TypeError("work must be a plain function; lockstep.aio takes an async one")
        self._assert_open()
        while not self._engines.is_closed:
            term = Lock(self, lambda: claim)
            try:
                with term as hold:
                    finished(work, work(hold))
                if hold._tenure.is_inherited or hold._tenure.alarm == "released":
                    return
            except Exception as error:
                if ends_lead(term._term, error):
                    raise

    def leader(self, name: str) -> Leader | None:
        """Returns the current leader of an election, or `None`."""
        return self._call(partial(read_leader, text("name", name))).result()

    def leaders(self, name: str) -> Generator[Leader | None]:
        """Yields the current leader or `None`, and then each change, until the client closes.

        A slow loop skips to the newest. While the cluster is unreachable, it keeps trying.
        """
        queue = Config(self, f"{text('name', name)}/", oldest, partial(candidate_in, name))
        while True:
            try:
                queue._start(queue._read().result())
                break
            except UnreachableError:
                continue
            except ClientClosedError:
                return
        last: object = NO_INITIAL
        with queue:
            for leader in queue:
                if leader != last:
                    yield (last := leader)

    def schedule(
        self,
        name: str,
        work: Callable[[Hold, Run], object],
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

        While the cluster is unreachable or full, it logs errors and keeps trying.

        Args:
            name: The job, and the lock that each run holds.
            work: Gets the hold and the run. A return finishes the run. To leave the run to
                another instance when `hold.stopping` fires, raise an exception.
            every: The job is due at each multiple of these seconds since 1970.
            cron: In place of `every`: minute, hour, day, month and weekday, as in a crontab.
            timezone: That of `cron`, such as `Europe/Berlin` or `UTC`.
            missed: Which times run that an outage or a long run has missed.
            attempts: How often the work may fail for one due time.
            backoff: Seconds to pause after the first failure. They double, up to ten minutes.
            time_limit: Seconds after which an attempt has failed, and `hold.stopping` fires.
            ttl: As in `lock`.
            margin: As in `lock`.
            owner: As in `lock`.

        Raises:
            ValueError: The schedule is wrong. The cluster checks it, once it is reached.
            RefusedError: The cluster is too old for jobs, or is etcd.
        """
        recipe = Threads(self, "job", Claim([name], owner, ttl, margin, None), work)
        fields = job_offer(every, cron, timezone, missed, attempts, backoff, time_limit)
        run_blocking(schedule(recipe, fields))

    def share(
        self,
        name: str,
        work: Callable[[Hold, int], object],
        *,
        partitions: int,
        value: str = "",
        instance: str | None = None,
        ttl: float = 15,
        margin: float | None = None,
        owner: str | None = None,
    ) -> None:
        """Runs `work` for each partition of this instance's share, until the client closes.

        While the cluster is unreachable or full, it logs errors and keeps trying.

        Args:
            name: The group.
            work: Gets the hold and the partition, in a thread of its own. It must return when
                `hold.stopping` fires. If it ends sooner, it is started again after a pause.
            partitions: Their number, which all instances must agree on. The first is 0.
            value: What this instance publishes, such as its address.
            instance: A name by which this instance gets its partitions back after a restart.
            ttl: As in `lock`.
            margin: As in `lock`.
            owner: As in `lock`.

        Raises:
            RefusedError: Live instances have another number of partitions.
        """
        recipe = Threads(self, "group", Claim([name], owner, ttl, margin, None), work)
        run_blocking(Group(recipe).run(partitions, value, instance))

    def instances(self, name: str) -> Instances:
        """Returns the live instances of a group."""
        return self._call(partial(read_instances, text("name", name))).result()

    def watch_instances(self, name: str) -> Config[Instances]:
        """Like `instances`, as a value that stays current."""
        prefix = f"{text('name', name)}.group/"
        return self.config(prefix, partial(instances_in, name))

    def get(self, key: str) -> bytes | None:
        """Returns a key's value from a linearizable read, or `None` if it does not exist."""
        return entry.value if (entry := self.entry(key)) else None

    def entry(self, key: str) -> Entry | None:
        """Like `get`, with the key's revision."""
        return self._call(partial(read_entry, text("key", key))).result()

    def list(self, prefix: str) -> Entries:
        """Returns the keys that begin with `prefix`, in order, from one linearizable read."""
        keys = prefix_range(text("prefix", prefix))
        return self._call(partial(read_entries, keys)).result()

    def put(self, key: str, value: str | bytes, *, if_revision: int | None = None) -> int:
        """Writes a key, and returns its new revision.

        Args:
            key: Its name. Keep data out of `NAME/`, where a key would block the lock `NAME`.
            value: Its content.
            if_revision: Write only if the key's entry has this revision. 0: only if it is absent.

        Raises:
            ConflictError: `if_revision` did not match, and nothing was written.
            UnknownOutcomeError: The request was sent and not answered. It is not repeated.
        """
        write = partial(Write(key, if_revision).put, bytes_of(key, value))
        return self._call(write).result()

    def delete(self, key: str, *, if_revision: int | None = None) -> bool:
        """Like `put`, for a deletion. Returns whether the key existed."""
        return self._call(Write(key, if_revision).delete).result()

    def config[T](
        self, prefix: str, parse: Callable[[dict[str, bytes]], T], *, initial: T = NO_INITIAL
    ) -> Config[T]:
        """Follows the keys under `prefix`. It never shows half of a transaction.

        Args:
            prefix: The start of the keys' names, such as `config/shop/`.
            parse: Makes the value from the keys, whose names lack the prefix. If the first call
                raises, `config` does too. Later calls run in the background, and an error
                there keeps the last value.
            initial: The value until the keys have been read. With it, `config` does not wait.
        """
        config = Config(self, prefix, parse)
        if initial is NO_INITIAL:
            config._start(config._read().result())
        else:
            config._start_from(initial)
        return config

    def close(self) -> None:
        """Cancels waits, asks the holders to finish, and waits for them.

        It does not wait if the caller is a holder or waiter, so a signal handler can call it.
        A hold from `acquire` ends after `grace`. Its lock expires, unless the program has
        certainly finished with it at the exit.
        """
        if (ended := self._close(this_thread(), this_task())) and can_block():
            ended.wait()

    def __enter__(self) -> Self:
        """Connects. Raises `UnreachableError` or `RefusedError` if that fails."""
        try:
            self._assert_open()
            self._call(Connection.probe).result()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        for tenure in self._disown(this_thread(), has_raised=kind is not None):
            end(tenure)
        self.close()


connect = Client
