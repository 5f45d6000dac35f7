"""What a caller asks for, checked before any request is sent."""

import os
import re
import socket
from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from ipaddress import IPv6Address
from math import inf
from ssl import SSLContext

from ._etcd import Fields

ENDPOINT = re.compile(r"(?:(https?)://)?((?:[\w-]{1,63}\b\.?)++|\[[\da-f:.]+\])(?::(\d{1,5}))?/?")
SURROGATE = re.compile("[\ud800-\udfff]")
SECONDS_MAX = 2_147_483
# Each name takes three of the 128 operations that a transaction may have by default.
NAMES_MAX = 40
READER = "lockstep/shared "
SEMAPHORE = re.compile(r"semaphore/([0-9]{1,20}) ")


def seconds(what: str, value: float, least: float, most: float = SECONDS_MAX) -> float:
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise TypeError(f"{what} must be a number of seconds, not {value!r}")
    if not least <= value <= most:
        raise ValueError(f"{what} must be from {least} to {most} seconds, not {value!r}")
    return value


def text(what: str, value: str) -> str:
    if not isinstance(value, str):
        raise TypeError(f"{what} must be a string, not {type(value).__name__}")
    if not value or SURROGATE.search(value):
        raise ValueError(f"{what} must be non-empty, well-formed text")
    return value


def bytes_of(key: str, value: str | bytes) -> bytes:
    if not isinstance(value, str | bytes):
        raise TypeError(f"The value of {key!r} must be str or bytes")
    return value.encode() if isinstance(value, str) else value


def names_of(given: Iterable[str]) -> tuple[str, ...]:
    if isinstance(given, str | bytes) or not isinstance(given, Iterable):
        raise TypeError("names must be a list of strings")
    if not 0 < len(names := tuple(dict.fromkeys(given))) <= NAMES_MAX:
        raise ValueError(f"Give 1 to {NAMES_MAX} names, not {len(names)}")
    return names


def permits_of(permits: int) -> int:
    if isinstance(permits, bool) or not isinstance(permits, int):
        raise TypeError(f"permits must be an integer, not {permits!r}")
    if not 0 < permits <= 10**9:
        raise ValueError(f"permits must be from 1 to 10^9, not {permits}")
    return permits


def url_of(endpoint: str, has_tls: bool) -> str:
    if "@" in endpoint:  # The message below would print the secret.
        raise ValueError("Give the secret as an argument, not in an endpoint")
    match = ENDPOINT.fullmatch(endpoint.lower())
    if not match or not 0 < int(port := match[3] or 2379) < 65536:
        raise ValueError(f"Endpoint {endpoint!r} must be host:port or https://host:port")
    if match[2].startswith("["):
        try:
            IPv6Address(match[2][1:-1])
        except ValueError as error:
            raise ValueError(f"Endpoint {endpoint!r} has no valid IPv6 address") from error
    if has_tls and match[1] == "http":
        raise ValueError(f"Endpoint {endpoint!r} contradicts the argument tls")
    return f"{'https' if has_tls else match[1] or 'http'}://{match[2]}:{port}"


class Settings:
    def __init__(
        self,
        endpoints: str | Sequence[str],
        tls: SSLContext | None,
        secret: str | None,
        timeout: float,
        grace: float,
    ) -> None:
        if not isinstance(tls, SSLContext | None):
            raise TypeError("tls must be an SSLContext, as from ssl.create_default_context()")
        given = endpoints if isinstance(endpoints, Sequence) else text("endpoints", endpoints)
        joined = given if isinstance(given, str) else ",".join(given)
        self.urls = [url_of(each, tls is not None) for each in re.findall(r"[^,\s]+", joined)]
        if not self.urls:
            raise ValueError("endpoints is empty; give at least one host:port")
        self.tls = tls
        self.secret = None if secret is None else text("secret", secret).strip()
        if self.secret is not None and not re.fullmatch("lst_[0-9a-f]{40}", self.secret):
            raise ValueError("secret must be as `lockstep tenant add` prints it")
        self.timeout = seconds("timeout", timeout, 0.1)
        self.grace = seconds("grace", grace, 0)


@cache
def owner_of(pid: int) -> str:
    """`gethostname` gives the GIL away, which is slow among many threads."""
    return f"{socket.gethostname()}:{pid}"


class Claim:
    # An offer stays out of the status and the traces.
    is_offer = False
    # It is for a run of the job with this name.
    is_run = False

    def __init__(
        self,
        names: Sequence[str],
        value: str | None,
        ttl: float,
        margin: float | None,
        wait: float | None,
        is_term: bool = False,
        permits: int = 0,
    ) -> None:
        self.is_term, self.permits = is_term, permits
        self.kind = "election" if is_term else "semaphore" if permits else "lock"
        self.names = tuple([text("name", name) for name in names])
        # For messages.
        self.name = ",".join(names)
        self.value = owner_of(os.getpid()) if value is None else value
        if text("An owner or value", self.value).startswith(READER):
            raise ValueError(f"An owner or value must not begin with {READER!r}, a reader's mark")
        if SEMAPHORE.match(self.value):  # A semaphore would hold beside this lock.
            raise ValueError("An owner or value must not begin with 'semaphore/NUMBER '")
        if permits:
            self.value = f"semaphore/{permits} {self.value}"
        self.ttl = seconds("ttl", ttl, 1)
        self.margin = None if margin is None else seconds("margin", margin, 0.001, ttl - 0.5)
        self.wait = inf if wait is None else seconds("wait", wait, 0, inf)

    def limit_wait(self, blocking: bool, timeout: float | None) -> None:
        if blocking not in (True, False):
            raise TypeError("blocking must be True or False; give seconds as timeout")
        if not blocking:
            if timeout is not None:
                raise ValueError("timeout contradicts blocking=False")
            self.wait = 0
        elif timeout is not None:
            self.wait = seconds("timeout", timeout, 0, inf)


def writes_of(
    locks: Sequence[str], put: Mapping[str, str | bytes] | None, delete: Iterable[str]
) -> list[Fields]:
    def key_of(name: str) -> bytes:
        for lock in locks:
            if text("A key", name).startswith(f"{lock}/"):
                raise ValueError(
                    f"Cannot write {name!r}: every key under {lock + '/'!r} is a contender for "
                    "the lock. Keep data under another prefix."
                )
        return name.encode()

    if not isinstance(put, Mapping | None):
        raise TypeError("put must be a dict of keys and their values")
    if isinstance(delete, str | bytes) or not isinstance(delete, Iterable):
        raise TypeError("delete must be a list of keys")
    writes: list[Fields] = [{"delete": {"key": key_of(name)}} for name in delete]
    for name, value in (put or {}).items():
        writes.append({"put": {"key": key_of(name), "value": bytes_of(name, value)}})
    return writes
