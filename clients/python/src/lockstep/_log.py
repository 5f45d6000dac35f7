"""The logger `lockstep`. Each record has `lockstep_event`, and its facts as `lockstep_FACT`."""

import atexit
import logging
import os
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from contextvars import ContextVar
from functools import partial
from typing import Any

from ._native import Latch, in_background

logger = logging.getLogger("lockstep")

# At DEBUG, h2's hpack logs each request's headers, which include a tenant's secret.
on_client_thread = ContextVar("lockstep.thread", default=False)
for noisy in "hpack.hpack", "hpack.table":
    logging.getLogger(noisy).addFilter(lambda _: not on_client_thread.get())

# Reports that wait for a blocked handler. Beyond this, the oldest are dropped.
backlog = deque[Callable[[], object]](maxlen=10_000)
writer: dict[str, object] = {}
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=backlog.clear)
    os.register_at_fork(after_in_child=writer.clear)


def is_wanted(level: int) -> bool:
    """A program that has not set logging up gets only errors, which Python prints on stderr."""
    return logger.isEnabledFor(level) and (level >= logging.ERROR or logger.hasHandlers())


def log(
    level: int, event: str, message: str, *args: object, error: Any = None, **facts: object
) -> None:
    if is_wanted(level):
        extra = {f"lockstep_{name}": value for name, value in {"event": event, **facts}.items()}
        logger.log(level, message, *args, exc_info=error, extra=extra, stacklevel=2)


def log_later(level: int, event: str, message: str, *args: object, **facts: object) -> None:
    if is_wanted(level):
        later(partial(log, level, event, message, *args, **facts))


def later(report: Callable[[], object]) -> None:
    """Runs reports in order in the background, so that a slow handler delays no renewal."""
    backlog.append(report)
    start_writer()


def start_writer() -> None:
    if backlog and writer.setdefault("turn", own := object()) is own:
        in_background(write)


def write() -> None:
    while backlog:
        with suppress(Exception):
            backlog.popleft()()
    writer.clear()
    start_writer()


@atexit.register
def flush() -> None:
    """The last records often say why the program ends."""
    if writer:
        later((written := Latch()).set)
        written.wait(1)


def cannot_campaign(write: Callable[..., None], name: str, error: Exception) -> None:
    message, facts = "Cannot campaign for %r, and will keep trying. %s", {"kind": "election"}
    write(logging.ERROR, "wait", message, name, str(error), name=name, outcome="failed", **facts)


def connected(url: str) -> None:
    log_later(logging.INFO, "connect", "Connected to %s", url, endpoint=url)


def failed_over(url: str, why: str) -> None:
    message = "Trying the next member, because %s failed: %s"
    log_later(logging.WARNING, "failover", message, url, why, endpoint=url, reason=why)
