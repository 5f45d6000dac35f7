"""Runs the commands of programs.ts, with the interface that its argument names."""

import asyncio
import json
import ssl
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import lockstep

IS_ASYNC = sys.argv[1] == "asyncio"
clients, calls = {}, {}


def in_seconds(options):
    return {name: ms / 1000 if isinstance(ms, int) else ms for name, ms in options.items()}


async def outcome_of(call):
    try:
        await call
    except Exception as error:
        return f"{type(error).__name__} {getattr(error, 'reason', '')}".strip()
    return "ok"


class Call:
    def __init__(self, client, how, name, times):
        self.holds, self.endings, self.loop = [], asyncio.Queue(), asyncio.get_running_loop()
        args = client, how, name, in_seconds(times)
        running = self.in_task(*args) if IS_ASYNC else asyncio.to_thread(self.in_thread, *args)
        self.task = asyncio.create_task(outcome_of(running))

    async def work(self, hold):
        self.holds.append(hold)
        try:
            ending = await self.endings.get()
        except asyncio.CancelledError:  # The scenario decides when the work stops.
            ending = await self.endings.get()
        if ending == "throw":
            raise SyntaxError

    async def in_task(self, client, how, name, times):
        if how == "lead":
            return await client.lead(name, self.work, **times)
        async with client.lock(name, **times) as hold:
            await self.work(hold)

    def in_thread(self, client, how, name, times):
        def work(hold):
            asyncio.run_coroutine_threadsafe(self.work(hold), self.loop).result()

        if how == "lead":
            return client.lead(name, work, **times)
        with client.lock(name, **times) as hold:
            work(hold)


async def connect(id, options):
    if files := options.get("tls"):
        options["tls"] = ssl.create_default_context(cafile=files["ca"])
        options["tls"].load_cert_chain(files["cert"], files["key"])
    clients[id] = one = (lockstep.aio if IS_ASYNC else lockstep).connect(**in_seconds(options))
    return await outcome_of(one.__aenter__() if IS_ASYNC else asyncio.to_thread(one.__enter__))


async def close(id):
    await (clients[id].close() if IS_ASYNC else asyncio.to_thread(clients[id].close))


async def begin(id, client, *args):
    calls[id] = Call(clients[client], *args)


async def seen(id):
    call, flags = calls[id], []
    for hold in call.holds[-1:]:
        flags = [name for name in ("stopping", "signal") if getattr(hold, name).is_set()]
        with suppress(lockstep.LockLostError):
            hold.assert_held()
            flags.append("valid")
    return {
        "tokens": [hold.token for hold in call.holds],
        "flags": " ".join(flags),
        "outcome": call.task.result() if call.task.done() else "pending",
    }


async def finish(id, how):
    calls[id].endings.put_nowait(how)


async def answer(number, command, *args):
    print(json.dumps([number, await globals()[command](*args)]), flush=True)


async def main():
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(64))
    async with asyncio.TaskGroup() as group:
        while line := await asyncio.to_thread(sys.stdin.readline):
            group.create_task(answer(*json.loads(line)))


asyncio.run(main())
