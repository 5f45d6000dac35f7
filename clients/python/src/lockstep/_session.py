"""HTTP connections to the JSON gateway on one member's etcd port."""

import json
import re
from collections.abc import Sequence
from typing import Any

import aiohttp

from ._arguments import Settings
from ._errors import RefusedError
from ._resolver import Name, Resolver

Json = dict[str, Any]

# gRPC's CANCELLED, DEADLINE_EXCEEDED, INTERNAL and UNAVAILABLE.
TRANSIENT_CODES = (1, 4, 13, 14)
TRANSIENT_TEXT = re.compile("(: too many requests|for learner|context deadline exceeded)$")
NOT_STARTED = (": no leader", "for learner")
NO_LOGIN = ("invalid auth token", "user name is empty")
# After these, another member or a later attempt may succeed.
FAILURES = (OSError, aiohttp.ClientError)


def reply_of(line: bytes, status: int) -> Json:
    try:
        body = json.loads(line)
    except ValueError:
        body = None
    match body:
        case {"result": dict() as reply} | ({"header": _} as reply):
            return dict(reply)
        case {"code": code, "message": str(why)} | {
            "error": {"code": code, "message": str(why)} | {"grpc_code": code, "message": str(why)}
        }:
            if code in TRANSIENT_CODES or TRANSIENT_TEXT.search(why):
                raise ConnectionError(why)
            hint = "; the tenant's secret is missing, wrong or revoked"
            raise RefusedError(why + hint if why.endswith(NO_LOGIN) else why)
    raise ConnectionError(f"not an etcd reply: HTTP {status} {line[:100]!r}")


def had_no_effect(error: Exception) -> bool:
    return isinstance(error, aiohttp.ClientConnectorError) or str(error).endswith(NOT_STARTED)


class Session:
    """Each failover makes a new session, because a dead connection looks open for minutes."""

    def __init__(self, settings: Settings, names: Sequence[Name], number: int) -> None:
        turn, index = divmod(number, len(settings.urls))
        resolver = Resolver(names[index], turn)
        self.number, self.url = number, settings.urls[index]
        # A member without a leader then refuses requests, instead of stalling them.
        headers = {"Grpc-Metadata-hasleader": "true", "User-Agent": "lockstep-client-python"}
        self.http = aiohttp.ClientSession(
            f"{self.url}/v3/",
            headers=headers | ({"Authorization": settings.secret} if settings.secret else {}),
            timeout=aiohttp.ClientTimeout(),
            connector=aiohttp.TCPConnector(
                ssl=settings.tls or True, limit=0, resolver=resolver, use_dns_cache=False
            ),
        )

    async def post(self, path: str, request: Json) -> Json:
        async with self.http.post(path, json=request, allow_redirects=False) as response:
            return reply_of(await response.read(), response.status)

    async def watch(self, keys: Sequence[str], after: int) -> None:
        """Returns when a key changes. The event is not parsed, so its size does not matter."""
        creates = ({"create_request": {"key": key, "start_revision": after + 1}} for key in keys)
        body = "\n".join(map(json.dumps, creates))
        async with self.http.post("watch", data=body, allow_redirects=False) as response:
            seen = b""
            async for chunk in response.content.iter_any():
                seen = seen[-16:] + chunk
                if b'"events"' in seen:
                    return
                if b'"canceled"' in seen:
                    break
        raise ConnectionError("the member ended the watch")
