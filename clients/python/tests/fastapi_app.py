"""One lock, taken in each way that FastAPI invites."""

import asyncio
import os
import time
from typing import Annotated

from fastapi import Depends, FastAPI

import lockstep

app = FastAPI()
blocking = lockstep.connect(os.environ["ENDPOINTS"], timeout=60)
client = lockstep.aio.connect(os.environ["ENDPOINTS"], timeout=60)


def work(token):
    start = time.monotonic()
    time.sleep(0.05)
    return [token, start, time.monotonic()]


def locked():
    """FastAPI may enter and leave this block on different threads."""
    with blocking.lock("work") as hold:
        yield hold


@app.get("/dependency")
def dependency(hold: Annotated[lockstep.Hold, Depends(locked)]):
    return work(hold.token)


@app.get("/block")
async def block():
    async with client.lock("work") as hold:
        return await asyncio.to_thread(work, hold.token)


@app.get("/decorated/{name}")
@blocking.lock("work")
async def decorated(name: str):
    return await asyncio.to_thread(work, (await client.leader(name)).token)
