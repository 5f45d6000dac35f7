"""The rule that grants a claim, given the older contenders in one queue."""

import re

from ._arguments import SEMAPHORE, Claim
from ._errors import RefusedError
from ._etcd import Message

LEASE_IN_KEY = re.compile(rb"/([\da-f]{1,16})(?:-\d{1,9})?\Z")
# A read's limit grows by this factor when the keys of nested locks have filled it.
WIDER = 32


def is_nested(name: str, kv: Message) -> bool:
    """The key of a nested lock is further down, and named after its lease. All others contend."""
    match = LEASE_IN_KEY.search(kv.key, len(name.encode()) + 1)
    return match is not None and int(match[1], 16) == kv.lease != 0


def blockers_of(claim: Claim, ahead: list[Message]) -> list[bytes]:
    """The keys of which one must go before the claim can hold; none if it holds.

    `ahead` has the nearest older contenders. A semaphore waits for any that is not a semaphore's.
    """
    if claim.permits:
        matches = [SEMAPHORE.match(kv.value.decode("latin-1")) for kv in ahead]
        for other in {int(match[1]) for match in matches if match} - {claim.permits}:
            raise RefusedError(
                f"Semaphore {claim.name!r} is in use with {other} permits, not {claim.permits}. "
                "Use the same number, or another name."
            )
        if len(ahead) < claim.permits and all(matches):
            return []
    return [kv.key for kv in ahead]
