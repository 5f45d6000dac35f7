"""Notes what an asyncio block runs in executors, because cancelling it does not stop a thread.

asyncio has no hook for that, so the loop's `run_in_executor` is wrapped. `to_thread` calls it.
"""

import asyncio
from collections.abc import Callable
from concurrent.futures import Executor, Future
from contextlib import suppress
from typing import Any

from ._tenure import Tenure, enclosing


class StepTracker:
    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop, self._run = loop, loop.run_in_executor

    def __call__(self, executor: Executor | None, func: Callable[..., Any], *args: Any) -> Any:
        if not (tenures := enclosing()):
            return self._run(executor, func, *args)
        if executor is None:  # The loop does not reveal its default executor's future.
            step = Future[Any]()
            awaited = self._run(None, run_step, step, func, args)
            awaited.add_done_callback(lambda _: step.cancel())
        else:
            step = executor.submit(func, *args)
            awaited = asyncio.wrap_future(step, loop=self._loop)
        for tenure in tenures:
            tenure.steps[step] = awaited
            step.add_done_callback(tenure.steps.pop)
        return awaited


def run_step(step: Future[Any], func: Callable[..., Any], args: tuple[Any, ...]) -> Any:
    if step.set_running_or_notify_cancel():
        try:
            return func(*args)
        finally:
            step.set_result(None)


def track_steps() -> None:
    loop: Any = asyncio.get_running_loop()
    if not isinstance(loop.run_in_executor, StepTracker):
        with suppress(AttributeError):  # A loop that is written in C may have no attributes.
            loop.run_in_executor = StepTracker(loop)


def interrupted_steps(tenure: Tenure) -> list[Future[Any]]:
    """Work that ends by itself may leave a job running on purpose. That one does not count."""
    steps = tenure.steps.copy().items()
    return [step for step, awaited in steps if awaited.cancelled() or tenure.alarm]
