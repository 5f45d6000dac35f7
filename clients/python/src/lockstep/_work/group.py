"""Shared work. Each instance holds a lock of its own, follows the group's plan, and replaces a plan
that does not name exactly the live instances. The plan only says which partitions to ask for:
their locks exclude.
"""

import asyncio
import os
from contextlib import closing, suppress
from functools import partial

from .._arguments import text
from .._clock import monotonic
from .._config import BaseConfig, Version
from .._errors import ConflictError, RefusedError
from .._etcd import prefix_range
from .._keys import Write, read_entries
from .._native import Latch
from .._tenure import Tenure
from .host import PAUSE, Host, Stopped, first_of, is_whole, to_json
from .plan import INSTANCES, PLAN, View, prefix_of, read_view

# A plan for this many has under 400 KB.
PARTITIONS_MAX = 65_536
# Each instance leaves a new plan to those before it for this long, so mostly one writes it.
TURN = 0.2
PAUSE_MAX = 30

Keys = dict[str, bytes]


class Group:
    def __init__(self, host: Host, count: int, value: str) -> None:
        if not is_whole(count, 1, PARTITIONS_MAX):
            limits = f"from 1 to {PARTITIONS_MAX}"
            raise ValueError(f"partitions must be an integer {limits}, not {count!r}")
        value = value if value == "" else text("value", value)
        self._member = to_json({"partitions": count, "owner": host.owner, "value": value})
        self._host, self._count, self._prefix = host, count, prefix_of(host.name)
        self._partitions = Partitions(host)

    async def run(self) -> None:
        """Ends only after all work has."""
        try:
            await self._host.repeat(self._term)
        except asyncio.CancelledError:
            self._host.cancel_spawned()
            raise
        finally:
            await self._partitions.ended()

    async def _term(self) -> None:
        """Each term has a new id, so a plan from before a loss gives it nothing."""
        host, id = self._host, os.urandom(8).hex()
        async with host.hold(self._prefix + INSTANCES + id, host.stop, self._member) as hold:
            membership = hold._tenure
            keys = BaseConfig[Keys](host.client, self._prefix, dict)
            keys._start(await host.read(keys._fetch, membership.stopping))
            try:
                with closing(keys), membership.stopping.calling(keys.close):
                    await self._follow(keys, id, membership)
            finally:
                self._partitions.keep([], membership)

    async def _follow(self, keys: BaseConfig[Keys], id: str, membership: Tenure) -> None:
        host, stop = self._host, membership.stopping
        seen: Version[Keys] | None = None
        # How long to wait for another instance's plan. None while the plan is current.
        turn: float | None = None
        while found := keys._after(seen):
            if isinstance(found, Latch):
                await host.wait(found, turn)
                if not found.is_set:
                    await host.persist(partial(self._replan, stop), stop)
                    turn = PAUSE
                continue
            view = View(host.name, (seen := found).value)
            if (count := view.count() or self._count) != self._count:
                raise RefusedError(
                    f"Group {host.name!r} has live instances with {count} partitions, not "
                    f"{self._count}. Use the same number. To change it, first stop all of them."
                )
            self._partitions.keep(view.plan.shares.get(id, []), membership)
            ids = view.ids_with(count)
            turn = None if view.plan.is_for(count, ids) else TURN * sum(one < id for one in ids)

    async def _replan(self, stop: Latch) -> None:
        host, count = self._host, self._count
        view, revision = await host.send(partial(read_view, host.name), stop)
        plan, ids = view.plan, view.ids_with(count)
        if view.count() != count or plan.is_for(count, ids):
            return
        # Partition 6 of 64 has the data of 70 of 128, so all work on the old ones must have ended.
        if plan.partitions not in (0, count):
            old = await host.send(
                partial(read_entries, prefix_range(self._partitions.prefix)), stop
            )
            if old:
                return
        value = to_json(plan.balanced(count, ids)._asdict()).encode()
        with suppress(ConflictError):
            await host.send(partial(Write(self._prefix + PLAN, revision).put, value), stop)


class Partitions:
    """One thread or task for each partition of an instance."""

    def __init__(self, host: Host) -> None:
        self._host, self.prefix = host, f"{host.name}.partition/"
        self._stops: dict[int, Latch] = {}
        # Also of partitions that are no longer wanted, whose work may still run.
        self._ends: dict[int, list[Latch]] = {}

    def keep(self, share: list[int], membership: Tenure) -> None:
        """Starts and stops only what differs. No work begins once `membership` is stopping."""
        for partition in self._stops.keys() - set(share):
            self._stops.pop(partition).set()
        for partition in set(share) - self._stops.keys():
            self._stops[partition] = stop = Latch()
            earlier = [end for end in self._ends.get(partition, []) if not end.is_set]
            end = self._host.spawn(partial(self._serve, partition, membership, stop, earlier))
            self._ends[partition] = [*earlier, end]

    async def ended(self) -> None:
        for ends in self._ends.values():
            for end in ends:
                await self._host.wait(end)

    async def _serve(
        self, partition: int, membership: Tenure, stop: Latch, earlier: list[Latch]
    ) -> None:
        host, pause = self._host, PAUSE
        try:
            for end in earlier:
                await host.wait(end)
            with first_of(stop, host.stop) as stop:
                while not stop.is_set:
                    has_failed_soon = False
                    with suppress(Stopped):
                        has_failed_soon = await self._attempt(partition, membership, stop)
                    await host.wait(stop, pause := pause if has_failed_soon else PAUSE)
                    pause = min(2 * pause, PAUSE_MAX)
        except BaseException as error:  # `sys.exit` would end only this thread, in silence.
            host.fail(error)

    async def _attempt(self, partition: int, membership: Tenure, stop: Latch) -> bool:
        """Returns whether the work failed soon after its start."""
        async with self._host.hold(f"{self.prefix}{partition}", stop) as hold:
            since = monotonic()
            try:
                if not (membership.is_stopping() or hold._tenure.is_stopping()):
                    await self._host.work(hold, partition)
            except Exception as error:
                if not hold._tenure.is_stopping():
                    self._host.warn(f"failed in partition {partition}, and will try again", error)
                    return monotonic() - since <= PAUSE_MAX
        return False
