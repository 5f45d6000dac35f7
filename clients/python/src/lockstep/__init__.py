"""Fenced locks, leader election and configuration. `lockstep.aio` has the same for asyncio."""

from . import aio
from ._base import Status
from ._errors import (
    ClientClosedError,
    ClientError,
    ConflictError,
    LockBusyError,
    LockLostError,
    RefusedError,
    UnknownOutcomeError,
    UnreachableError,
)
from ._keys import Entry
from ._reads import Leader
from ._threads import Client, Config, Hold, Lock, Signal, connect
from ._work.instances import Instance
from ._work.job import Run

__all__ = [
    "Client",
    "ClientClosedError",
    "ClientError",
    "Config",
    "ConflictError",
    "Entry",
    "Hold",
    "Instance",
    "Leader",
    "Lock",
    "LockBusyError",
    "LockLostError",
    "RefusedError",
    "Run",
    "Signal",
    "Status",
    "UnknownOutcomeError",
    "UnreachableError",
    "aio",
    "connect",
]
