"""The log records and OpenTelemetry spans of one wait and its hold.

They have no secret, no value and no text of the program's exceptions.
"""

import sys
from logging import DEBUG, INFO, WARNING
from typing import Any

from ._arguments import Claim
from ._clock import monotonic
from ._errors import LOSSES, ClientClosedError, LockBusyError, Reason
from ._log import is_wanted, log

# A longer wait is logged at INFO.
SLOW_WAIT = 1
CONTEXT_KEY = "lockstep.hold"


class Report:
    def __init__(self, claim: Claim) -> None:
        self._claim, self._since = claim, monotonic()
        self._facts: dict[str, object] = {"name": claim.name, "kind": claim.kind}
        # A program that uses OpenTelemetry has imported these. Others do not pay for them.
        self._trace: Any = None if claim.is_offer else sys.modules.get("opentelemetry.trace")
        self._context: Any = sys.modules.get("opentelemetry.context")
        self._tracer: Any = None
        self._parent: Any = None
        self._parent_span: Any = None
        self._span: Any = None
        self._has_left = False
        # The first thread that takes an entry reports it.
        self._due: dict[str, bool] = {}

    def waiting(self) -> None:
        self._due["wait"] = True
        if hasattr(self._trace, "__all__"):  # Not while another thread is still importing it.
            self._tracer = self._trace.get_tracer("lockstep")
            self._restore_context()
            self._parent = self._context.get_current()
            self._parent_span = self._trace.get_current_span(self._parent)
            self._start("lockstep.wait")
        self._log(DEBUG, "wait", "Waiting for %r")

    def gave_up(self, error: BaseException) -> None:
        if isinstance(error, LockBusyError):
            outcome = "timeout" if self._claim.wait else "busy"
        elif isinstance(error, ClientClosedError) or not isinstance(error, Exception):
            outcome = "cancelled"
        else:
            outcome = "failed"
        self._end_wait("wait", outcome, "Stopped waiting for %r after %.3f s: %s", outcome)

    def granted(self, token: int, is_block: bool) -> None:
        self._facts["token"] = token
        self._end_wait("grant", "granted", "Got %r after %.3f s, with token %d", token)
        self._since, self._due = monotonic(), {"loss": True, "end": True}
        if self._tracer:
            self._start("lockstep.hold")
        # A term or a hold from `acquire` can last for weeks. As the root of a trace, it would
        # collect every request and job of that time.
        if self._span and (is_block or self._parent_span.get_span_context().is_valid):
            inside = self._trace.set_span_in_context(self._span)
            self._context.attach(self._context.set_value(CONTEXT_KEY, self, inside))

    def lost(self, reason: Reason) -> None:
        if self._due.pop("loss", False):
            args = self._facts["token"], monotonic() - self._since, LOSSES[reason]
            self._log(WARNING, "loss", "Lost %r (token %d) after %.3f s: %s", *args, reason=reason)

    def work_ended(self) -> None:
        self._has_left = True
        if self._span:
            self._restore_context()

    def ended(self, loss: Reason | None, is_released: bool) -> None:
        if not self._due.pop("end", False):
            return
        self._has_left = True
        if loss:
            self.lost(loss)
            return self._end(outcome="lost", reason=loss)
        level, outcome, message = DEBUG, "released", "Released %r (token %d) after %.3f s"
        if not is_released:
            level, outcome = WARNING, "release-failed"
            message = "Could not release %r (token %d) after %.3f s. Trying until its lease ends."
        args = self._facts["token"], monotonic() - self._since
        self._log(level, "release", message, *args, outcome=outcome)
        self._end(outcome=outcome)

    def _end_wait(self, event: str, outcome: str, message: str, detail: object) -> None:
        if self._due.pop("wait", False):
            waited = monotonic() - self._since
            level = INFO if waited >= SLOW_WAIT and not self._claim.is_offer else DEBUG
            self._log(level, event, message, waited, detail, outcome=outcome)
            self._end(outcome=outcome)

    def _log(self, level: int, event: str, message: str, *args: object, **facts: object) -> None:
        if is_wanted(level):
            log(level, event, message, self._claim.name, *args, **self._facts, **facts)

    def _start(self, name: str) -> None:
        span = self._tracer.start_span(name, self._parent, attributes=attributes(self._facts))
        # Without an SDK, the API hands back the parent, which there is no need to activate or end.
        self._span = None if span is self._parent_span else span

    def _end(self, **facts: object) -> None:
        if self._span and self._span.is_recording():
            self._span.set_attributes(attributes(self._facts | facts))
            if facts["outcome"] in ("lost", "failed", "release-failed"):
                self._span.set_status(self._trace.Status(self._trace.StatusCode.ERROR))
            self._span.end()

    def _restore_context(self) -> None:
        """`detach` would require holds to end in reverse order, and where they began."""
        while (report := self._context.get_value(CONTEXT_KEY)) and report._has_left:
            if self._trace.get_current_span() is not report._span:
                return
            self._context.attach(report._parent)


def attributes(facts: dict[str, object]) -> dict[str, str]:
    return {f"lockstep.{name}": str(value) for name, value in facts.items()}
