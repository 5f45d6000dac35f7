"""Opens connections to one endpoint. A DNS outage costs no hold."""

import asyncio
import encodings.idna  # noqa: F401 - Or our thread would import it, which is unsafe under gevent.
import socket
import ssl
from collections.abc import Awaitable, Callable
from functools import partial
from ipaddress import ip_address
from typing import Any
from urllib.parse import urlsplit

from ._channel import Channel
from ._gateway import Link
from ._native import Latch, in_background, original, start_thread

# After this, the last addresses are used.
LOOKUP_MAX = 0.25


class Http2Context:
    """Offers HTTP/2 only for our connections: the program may use its context for HTTP/1.1 too."""

    def __init__(self, context: ssl.SSLContext) -> None:
        self.context = context

    def wrap_bio(self, *args: Any, **options: Any) -> ssl.SSLObject:
        self.context.set_alpn_protocols(["h2"])
        try:
            return self.context.wrap_bio(*args, **options)
        finally:
            self.context.set_alpn_protocols([])


class Endpoint:
    def __init__(self, url: str, tls: ssl.SSLContext | None) -> None:
        parts = urlsplit(url)
        self.url, self.scheme, self.authority = url, parts.scheme, parts.netloc
        self._host, self._port = parts.hostname or "", parts.port or 0
        self._tls: dict[str, Any] = {}
        if parts.scheme == "https":
            context = Http2Context(tls or ssl.create_default_context())
            self._tls = {"ssl": context, "server_hostname": self._host.rstrip(".")}
        self._addresses: list[str] = []
        self._last = self._failure = ""
        self._lookup: Latch | None = None

    async def connect(self, create: Callable[[], Channel]) -> Channel | None:
        """Starts with a name's next address each time, because a frozen member still accepts.

        Returns None if the peer refuses HTTP/2 in the TLS handshake.
        """
        loop, found = asyncio.get_running_loop(), await self._resolve()
        failure = OSError(self._failure)
        for address in sorted(found, key=lambda each: (each <= self._last, each)):
            self._last = address
            try:
                return (await loop.create_connection(create, address, self._port, **self._tls))[1]
            except OSError as error:
                if "no application protocol" in str(error):
                    return None
                # A certificate's fault says more than the next address's refusal.
                failure = failure if isinstance(failure, ssl.SSLError) else error
        raise failure

    def http1_connector(self) -> Callable[[], Awaitable[Link]]:
        """Opens more connections to the address that was tried last."""
        tls = self._tls and self._tls | {"ssl": self._tls["ssl"].context}
        return partial(asyncio.open_connection, self._last, self._port, **tls)

    async def _resolve(self) -> list[str]:
        try:
            return [str(ip_address(self._host))]
        except ValueError:
            if self._lookup is None or self._lookup.is_set:
                self._lookup = in_background(self._look_up, start_thread)
        await self._lookup.wait_async(LOOKUP_MAX if self._addresses else None)
        return self._addresses

    def _look_up(self) -> None:
        try:
            found = original("socket", "getaddrinfo")(self._host, None, type=socket.SOCK_STREAM)
            self._addresses = list({address[0] for *_, address in found})
        except (OSError, UnicodeError) as error:
            self._failure = str(error)
