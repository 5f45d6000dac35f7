"""Each error can be rebuilt from its `args`, as Celery and multiprocessing require."""

from typing import Literal

Reason = Literal["unconfirmed", "removed", "step-down", "released", "closed", "forked"]

LOSSES: dict[Reason, str] = {
    "unconfirmed": "the cluster confirmed no renewal in time",
    "removed": "its key was deleted, or its lease expired or was revoked",
    "step-down": "its holder was asked to step down",
    "released": "it was released",
    "closed": "the client was closed",
    "forked": "it belongs to the parent process",
}


class ClientError(Exception):
    """Any error of this package, except that invalid arguments raise TypeError or ValueError."""


class LockBusyError(ClientError):
    """The cluster answered, and the lock was still taken when `wait` ran out."""


class LockLostError(ClientError):
    """The hold has ended."""

    lock: str
    """The name of the lock or election. Those of `locks` are joined with commas."""
    token: int
    """The hold's fencing token."""
    reason: Reason
    """`unconfirmed`, `removed`, `step-down`, `released`, `closed` or `forked`."""

    def __init__(self, lock: str, token: int, reason: Reason) -> None:
        super().__init__(lock, token, reason)
        self.lock, self.token, self.reason = lock, token, reason

    def __str__(self) -> str:
        return f"{self.lock!r} (token {self.token}) is no longer held: {LOSSES[self.reason]}"


class UnreachableError(ClientError):
    """No member with a quorum answered in time."""


class UnknownOutcomeError(ClientError):
    """A `commit`, `put` or `delete` was sent and not answered. It may still take effect."""

    def __str__(self) -> str:
        return (
            f"The outcome of the write is unknown ({super().__str__()}). "
            "Repeat a put or a delete with if_revision. "
            "To learn a commit's outcome, read the keys after the hold has ended."
        )


class RefusedError(ClientError):
    """The cluster refused the request: a wrong secret, no permission, no space."""


def is_no_space(error: Exception) -> bool:
    return isinstance(error, RefusedError) and "database space exceeded" in str(error)


class ConflictError(ClientError):
    """The key did not have the revision that a write expected. Nothing was written."""


class ClientClosedError(ClientError):
    """The client was closed."""

    def __str__(self) -> str:
        return "The client is closed"
