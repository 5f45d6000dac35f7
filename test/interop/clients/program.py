"""Runs the commands of programs.ts, with the interface that its argument names."""

import asyncio
import json
import signal
import ssl
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import lockstep

IS_ASYNC = sys.argv[1] == "asyncio"
clients, calls, configs = {}, {}, {}


def in_seconds(options):
    return {name: ms / 1000 if isinstance(ms, int) else ms for name, ms in options.items()}


async def outcome_of(call):
    try:
        await call
    except (TypeError, ValueError):
        return "invalid"
    except Exception as error:
        return f"{type(error).__name__} {getattr(error, 'reason', '')}".strip()
    return "ok"


async def run(method, *args, **options):
    if IS_ASYNC:
        return await method(*args, **options)
    return await asyncio.to_thread(method, *args, **options)


class Call:
    def __init__(self, client, how, name, times):
        self.holds, self.endings, self.loop = [], asyncio.Queue(), asyncio.get_running_loop()
        if how == "lead":
            times["value"] = times.pop("owner", None)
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
        if how == "try":
            if not (hold := await (lock := client.lock(name, **times)).acquire(blocking=False)):
                raise lockstep.LockBusyError
            await self.work(hold)
            return await lock.release()
        async with client.lock(name, **times) as hold:
            await self.work(hold)

    def in_thread(self, client, how, name, times):
        def work(hold):
            asyncio.run_coroutine_threadsafe(self.work(hold), self.loop).result()

        if how == "lead":
            return client.lead(name, work, **times)
        if how == "try":
            if not (hold := (lock := client.lock(name, **times)).acquire(blocking=False)):
                raise lockstep.LockBusyError
            work(hold)
            return lock.release()
        with client.lock(name, **times) as hold:
            work(hold)


async def connect(id, options):
    if files := options.get("tls"):
        options["tls"] = ssl.create_default_context(cafile=files["ca"])
        options["tls"].load_cert_chain(files["cert"], files["key"])

    async def enter():
        clients[id] = one = (lockstep.aio if IS_ASYNC else lockstep).connect(**in_seconds(options))
        await run(one.__aenter__ if IS_ASYNC else one.__enter__)

    return await outcome_of(enter())


async def close(id):
    if id in clients:
        await run(clients[id].close)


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


async def commit(id, key, value, remove):
    return await outcome_of(run(calls[id].holds[-1].commit, {key: value}, delete=[remove]))


async def get(client, key):
    value = await run(clients[client].get, key)
    return value and value.decode()


async def leader(client, name):
    found = await run(clients[client].leader, name)
    return found and {"value": found.value, "token": found.token}


def parse(keys):
    if b"bad" in keys.values():
        raise SyntaxError
    return ",".join(f"{key}={value.decode()}" for key, value in keys.items())


async def watch(id, client, prefix):
    async def start():
        configs[id] = await run(clients[client].config, prefix, parse)

    return await outcome_of(start())


async def watched(id):
    config = configs[id]
    return {"value": config.value, "connected": config.connected, "failed": bool(config.error)}


def job(endpoints, name, script):
    client = lockstep.connect(endpoints)
    signal.signal(signal.SIGTERM, lambda *_: (client.close(), sys.exit(1)))
    hold = client.lock(name, ttl=120).acquire()
    subprocess.run(script, shell=True)
    hold.release()


async def answer(number, command, *args):
    print(json.dumps([number, await globals()[command](*args)]), flush=True)


async def main():
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(64))
    async with asyncio.TaskGroup() as group:
        while line := await asyncio.to_thread(sys.stdin.readline):
            group.create_task(answer(*json.loads(line)))


if sys.argv[2:]:
    job(*sys.argv[3:])
asyncio.run(main())
