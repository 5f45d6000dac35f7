"""The rule that grants a claim, given the older contenders in one queue."""

import re

from ._arguments import SEMAPHORE, Claim
from ._errors import RefusedError
from ._etcd import Message

LEASE_IN_KEY = re.compile(rb"/([\da-f]{1,16})(?:-\d{1,9})?\Z")
MIRROR = re.compile(rb"/bridge-\d+\Z")
# A read's limit grows by this factor when data or nested locks have filled it.
WIDER = 32


def is_data(kv: Message) -> bool:
    """A key without a lease never leaves, unless it stands for another protocol's holder."""
    return kv.lease == 0 and not MIRROR.search(kv.key)


def contends(name: str, kv: Message) -> bool:
    """False for data, and for a nested lock's key: further down, a mirror or named by its lease."""
    below = kv.key[len(name.encode()) + 1 :]
    if kv.lease == 0:
        return not is_data(kv) and b"/" not in below
    match = LEASE_IN_KEY.search(below)
    return match is None or int(match[1], 16) != kv.lease


def blocked_by_data(name: str, kv: Message) -> RefusedError:
    """Other etcd clients wait for such a key, and it may be a holder's that has lost its lease."""
    return RefusedError(
        f"The lock {name!r} would wait for ever for the key {kv.key.decode(errors='replace')!r}, "
        "which has no lease. Move that key, or use another name."
    )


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
