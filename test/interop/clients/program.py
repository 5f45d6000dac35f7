"""Runs the commands of programs.ts, with the interface that its argument names."""

import asyncio
import io
import json
import logging
import signal
import ssl
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

import lockstep

IS_ASYNC = sys.argv[1] == "asyncio"
clients, calls, configs, followers = {}, {}, {}, {}
recipes, groups = {}, {}
logging.getLogger("lockstep").addHandler(logging.StreamHandler(logs := io.StringIO()))


def in_seconds(options):
    durations = {"ttl", "margin", "wait", "timeout", "grace", "every", "backoff", "time_limit"}
    return {name: value / 1000 if name in durations else value for name, value in options.items()}


async def result_of(call):
    try:
        return await call
    except asyncio.CancelledError:
        return "cancelled"
    except (TypeError, ValueError):
        return "invalid"
    except Exception as error:
        return f"{type(error).__name__} {getattr(error, 'reason', '')}".strip()


async def outcome_of(call):
    return result if isinstance(result := await result_of(call), str) else "ok"


def lock_of(client, how, name, times):
    kinds = {"locks": client.locks, "semaphore": client.semaphore}
    return kinds.get(how, client.lock)(name, **times)


async def run(method, *args, **options):
    if IS_ASYNC:
        return await method(*args, **options)
    return await asyncio.to_thread(method, *args, **options)


class Call:
    def __init__(self, client, how, name, times):
        self.holds, self.endings, self.loop = [], asyncio.Queue(), asyncio.get_running_loop()
        self.inner, self.jobs, self.ended = times.pop("jobs", None), 0, 0
        if how == "lead":
            times["value"] = times.pop("owner", None)
        args = client, how, name, in_seconds(times)
        running = self.in_task(*args) if IS_ASYNC else asyncio.to_thread(self.in_thread, *args)
        self.task = asyncio.create_task(outcome_of(running))

    async def work(self, hold):
        self.holds.append(hold)
        ending = None
        while not ending:
            with suppress(asyncio.CancelledError):  # The scenario decides when the work stops.
                ending = await self.endings.get()
        if ending == "throw":
            raise SyntaxError

    async def jobs_in_task(self, lock, outer):
        self.holds.append(outer)
        try:
            while self.endings.empty():
                with suppress(lockstep.LockLostError):
                    async with lock:
                        self.jobs += 1
                        with suppress(asyncio.CancelledError):  # A job that cleans up and returns.
                            self.endings.put_nowait(await self.endings.get())
        finally:
            self.ended += 1

    def jobs_in_thread(self, lock, outer):
        self.holds.append(outer)
        while self.endings.empty() and not outer.signal:
            with suppress(lockstep.LockLostError), lock as hold:
                self.jobs += 1
                while self.endings.empty() and not (outer.signal or hold.signal.wait(0.01)):
                    pass
        self.ended += 1

    async def in_task(self, client, how, name, times):
        async def work(hold):
            if self.inner:
                return await self.jobs_in_task(client.lock(self.inner, ttl=times["ttl"]), hold)
            await self.work(hold)

        if how == "lead":
            return await client.lead(name, work, **times)
        if how == "try":
            if not (hold := await (lock := client.lock(name, **times)).acquire(blocking=False)):
                raise lockstep.LockBusyError
            await self.work(hold)
            return await lock.release()
        async with lock_of(client, how, name, times) as hold:
            await work(hold)

    def in_thread(self, client, how, name, times):
        def work(hold):
            if self.inner:
                return self.jobs_in_thread(client.lock(self.inner, ttl=times["ttl"]), hold)
            asyncio.run_coroutine_threadsafe(self.work(hold), self.loop).result()

        if how == "lead":
            return client.lead(name, work, **times)
        if how == "try":
            if not (hold := (lock := client.lock(name, **times)).acquire(blocking=False)):
                raise lockstep.LockBusyError
            work(hold)
            return lock.release()
        with lock_of(client, how, name, times) as hold:
            work(hold)


class Turn:
    def __init__(self, hold, what):
        self.hold, self.ending, self.has_ended = hold, None, False
        self.facts = {"subject": what, "token": hold.token}
        if isinstance(what, lockstep.Run):
            self.facts |= {"subject": round(what.due.timestamp() * 1000), "attempt": what.attempt}


class Recipe:
    def __init__(self, client, how, name, endings=(), onStop=None, log=None, **options):
        self.client, self.turns, self.takes = client, [], options.pop("takes", None)
        self.endings, self.stays, self.log = iter(endings), onStop == "stay", log
        spelling = {"timeZone": "timezone", "timeLimit": "time_limit"}
        options = {spelling.get(name, name): value for name, value in options.items()}
        work = self.in_task if IS_ASYNC else self.in_thread
        call = run(getattr(client, how), name, work, **in_seconds(options))
        self.task = asyncio.create_task(outcome_of(call))

    def note(self, what, turn):
        if self.log:
            with open(self.log, "a") as file:
                file.write(json.dumps([what, turn.facts["subject"], turn.hold.token]) + "\n")

    @contextmanager
    def turn(self, hold, what):
        turn = Turn(hold, what)
        turn.ending = next(self.endings, None)
        self.turns.append(turn)
        self.note("begin", turn)
        yield lambda: turn.ending or (hold.stopping and not self.stays)
        self.note("end", turn)
        turn.has_ended = True
        if turn.ending == "throw":
            raise SyntaxError("the work has failed")
        if turn.ending == "fatal":
            raise BaseException("the work has failed")

    async def in_task(self, hold, what):
        if self.takes:
            async with self.client.lock(self.takes):
                pass
        with self.turn(hold, what) as is_over:
            while not is_over():
                with suppress(asyncio.CancelledError):  # The scenario decides when the work stops.
                    await (asyncio.sleep if hold.stopping else hold.stopping.wait)(0.05)

    def in_thread(self, hold, what):
        if self.takes:
            with self.client.lock(self.takes):
                pass
        with self.turn(hold, what) as is_over:
            while not is_over():
                (time.sleep if hold.stopping else hold.stopping.wait)(0.05)


async def connect(id, options):
    if files := options.get("tls"):
        options["tls"] = ssl.create_default_context(cafile=files["ca"])
        options["tls"].load_cert_chain(files["cert"], files["key"])

    async def enter(is_lazy):
        clients[id] = one = (lockstep.aio if IS_ASYNC else lockstep).connect(**in_seconds(options))
        if not is_lazy:
            await run(one.__aenter__ if IS_ASYNC else one.__enter__)

    return await outcome_of(enter(options.pop("lazy", False)))


async def close(id):
    if id in clients:
        await run(clients[id].close)


async def begin(id, client, *args):
    calls[id] = Call(clients[client], *args)


def flags_of(hold):
    flags = [name for name in ("stopping", "signal") if getattr(hold, name).is_set()]
    with suppress(lockstep.LockLostError):
        hold.assert_held()
        flags.append("valid")
    return " ".join(flags)


async def seen(id):
    call = calls[id]
    return {
        "tokens": [hold.token for hold in call.holds],
        "flags": "".join(map(flags_of, call.holds[-1:])),
        "outcome": call.task.result() if call.task.done() else "pending",
        "jobs": call.jobs,
        "ended": call.ended,
    }


async def finish(id, how):
    calls[id].endings.put_nowait(how)


async def cancel(id):
    calls[id].task.cancel()


async def commit(id, key, value, remove):
    return await outcome_of(run(calls[id].holds[-1].commit, {key: value}, delete=[remove]))


async def recipe(id, client, how, name, options):
    recipes[id] = Recipe(clients[client], how, name, **options)


async def turns(id):
    call = recipes[id]
    outcome = call.task.result() if call.task.done() else "pending"
    return {
        "turns": [
            turn.facts | {"flags": "ended" if turn.has_ended else flags_of(turn.hold)}
            for turn in call.turns
        ],
        "outcome": "ok" if outcome == "cancelled" else outcome,
    }


async def end(id, ending, subject):
    for turn in recipes[id].turns:
        if subject in (None, turn.facts["subject"]):
            turn.ending = turn.ending or ending


async def cancelRecipe(id):
    if IS_ASYNC:
        recipes[id].task.cancel()
    else:  # Only the main thread can be interrupted. The client's own tests do that.
        recipes[id].closing = asyncio.create_task(run(recipes[id].client.close))


async def instances(client, name):
    return [each._asdict() for each in await run(clients[client].instances, name)]


async def watchedInstances(client, name):
    if client not in groups:
        groups[client] = await run(clients[client].watch_instances, name)
    return [each._asdict() for each in groups[client].value]


async def get(client, key):
    value = await run(clients[client].get, key)
    return value and value.decode()


async def put(client, key, value, revision):
    return await result_of(run(clients[client].put, key, value, if_revision=revision))


async def delete(client, key, revision):
    return await result_of(run(clients[client].delete, key, if_revision=revision))


def fields_of(entry):
    return entry and entry._asdict() | {"value": entry.value.decode()}


async def entry(client, key):
    return fields_of(await run(clients[client].entry, key))


async def list(client, prefix):
    return [fields_of(each) for each in await run(clients[client].list, prefix)]


async def status(client):
    return clients[client].status()._asdict()


async def telemetry():
    return {"logs": logs.getvalue()}


async def follow(id, client, name):
    async def collect(leaders):
        if not IS_ASYNC:
            return await asyncio.to_thread(found.extend, leaders)
        async for leader in leaders:
            found.append(leader)

    found = []
    followers[id] = found, asyncio.create_task(collect(clients[client].leaders(name)))


async def followed(id):
    return [leader and leader._asdict() for leader in followers[id][0]]


async def leader(client, name):
    found = await run(clients[client].leader, name)
    return found and {"value": found.value, "token": found.token}


def parse(keys):
    if b"bad" in keys.values():
        raise SyntaxError
    if b"fatal" in keys.values():
        sys.exit(1)
    return ",".join(f"{key}={value.decode()}" for key, value in keys.items())


async def watch(id, client, prefix, initial):
    async def start():
        options = {} if initial is None else {"initial": initial}
        configs[id] = await run(clients[client].config, prefix, parse, **options)

    return await outcome_of(start())


async def watched(id):
    config = configs[id]
    return {"value": config.value, "connected": config.connected, "failed": bool(config.error)}


def job(endpoints, name, script):
    client = lockstep.connect(endpoints, timeout=120)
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
