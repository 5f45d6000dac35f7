"""A TCP relay that can hold single connections up, as a balancer with a stalled member does."""

import socket
from contextlib import suppress
from threading import Event, Thread


class Link:
    def __init__(self, near, far):
        self.near, self.far = near, far
        self.sent = self.held = b""
        self.is_stalled = False


class Relay:
    def __init__(self, target):
        self.links = []
        # The next connection that sends these bytes stalls before them, and sets `stalled`.
        self.stall_at = None
        self.stalled = Event()
        self._target = tuple(target.split(":"))
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"

    def __enter__(self):
        Thread(target=self._accept, daemon=True).start()
        return self

    def __exit__(self, *_):
        for each in [self._listener, *(end for one in self.links for end in (one.near, one.far))]:
            with suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
            each.close()

    def deliver_late(self):
        """The member gets the request at which a connection stalled, but no cancellation."""
        for link in self.links:
            if link.held:
                link.far.sendall(link.held)

    def _accept(self):
        with suppress(OSError):
            while True:
                link = Link(self._listener.accept()[0], socket.create_connection(self._target))
                self.links.append(link)
                for ends in (link.near, link.far), (link.far, link.near):
                    ends[0].setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    Thread(target=self._copy, args=(link, *ends), daemon=True).start()

    def _copy(self, link, source, sink):
        with suppress(OSError):
            while (data := source.recv(65536)) and not link.is_stalled:
                if source is link.near:
                    if self.stall_at and self.stall_at in data:
                        self.stall_at, link.held, link.is_stalled = None, data, True
                        return self.stalled.set()
                    link.sent += data
                sink.sendall(data)
            if not link.is_stalled:
                sink.shutdown(socket.SHUT_RDWR)
