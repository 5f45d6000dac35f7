"""Fenced locks and leader election. `lockstep.aio` has the same for asyncio."""

from . import aio
from ._errors import (
    ClientClosedError,
    ClientError,
    LockBusyError,
    LockLostError,
    RefusedError,
    UnreachableError,
)
from ._threads import Client, Hold, Signal, connect

__all__ = [
    "Client",
    "ClientClosedError",
    "ClientError",
    "Hold",
    "LockBusyError",
    "LockLostError",
    "RefusedError",
    "Signal",
    "UnreachableError",
    "aio",
    "connect",
]
