"""Fenced locks, leader election and configuration. `lockstep.aio` has the same for asyncio."""

from . import aio
from ._errors import (
    ClientClosedError,
    ClientError,
    LockBusyError,
    LockLostError,
    RefusedError,
    UnknownOutcomeError,
    UnreachableError,
)
from ._reads import Leader
from ._threads import Client, Config, Hold, Lock, Signal, connect

__all__ = [
    "Client",
    "ClientClosedError",
    "ClientError",
    "Config",
    "Hold",
    "Leader",
    "Lock",
    "LockBusyError",
    "LockLostError",
    "RefusedError",
    "Signal",
    "UnknownOutcomeError",
    "UnreachableError",
    "aio",
    "connect",
]
