"""gRPC calls on one HTTP/2 connection. All messages of a turn of the loop share one write."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import cast
from urllib.parse import unquote

from google.protobuf.message import DecodeError
from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.errors import ErrorCodes
from h2.exceptions import H2Error
from h2.settings import SettingCodes

from ._etcd import Message, Method

# gRPC's status codes.
CANCELLED, UNKNOWN, DEADLINE_EXCEEDED, UNIMPLEMENTED, INTERNAL, UNAVAILABLE = 1, 2, 4, 12, 13, 14
INVALID_ARGUMENT, NOT_FOUND = 3, 5
NOT_PROPOSED = (": no leader", ": too many requests", "for learner")
WINDOW_BYTES = 4 * 1024 * 1024
READ_BYTES = 64 * 1024
MESSAGE_HEAD, FRAME_HEAD, GOAWAY = 5, 9, 7


class Failure:
    """Why a call has no reply."""

    def __init__(self, why: str, code: int = UNAVAILABLE, is_unsent: bool | None = None) -> None:
        self.why = "".join(each if each.isprintable() else " " for each in why[:300])
        self.code = code
        if is_unsent is None:  # An endpoint that lacks etcd's methods is some other server.
            is_unsent = code == UNIMPLEMENTED or why.endswith(NOT_PROPOSED)
        # Another member or a later attempt may succeed.
        self.is_transient = (
            is_unsent
            or code in (CANCELLED, DEADLINE_EXCEEDED, INTERNAL, UNAVAILABLE)
            or why.endswith("context deadline exceeded")
        )
        self.had_no_effect = is_unsent or not (self.is_transient or code == UNKNOWN)


ONLY_HTTP1 = Failure("the peer does not pass gRPC")

# Gets each reply, and a Failure when the stream ends.
Receiver = Callable[[Message | Failure], object]


class Stream:
    def __init__(self, method: Method, receive: Receiver) -> None:
        self.method, self.receive = method, receive
        self.input, self.output = bytearray(), bytearray()
        self.has_last = False


class Channel(asyncio.BufferedProtocol):
    def __init__(self, headers: dict[str, str], on_end: Callable[[Failure], None]) -> None:
        """`on_end` is called when the connection takes no new calls."""
        self._headers, self._on_end = headers, on_end
        self.failure: Failure | None = None
        self._loop = asyncio.get_running_loop()
        self._http = H2Connection(H2Configuration(header_encoding="latin-1"))
        self._transport: asyncio.Transport | None = None
        self._streams: dict[int, Stream] = {}
        self._input = bytearray()
        # Without it, asyncio would allocate 256 KiB for each read.
        self._buffer = memoryview(bytearray(READ_BYTES))
        self._will_flush = False
        self._http.initiate_connection()
        self._http.update_settings(
            {SettingCodes.INITIAL_WINDOW_SIZE: WINDOW_BYTES, SettingCodes.ENABLE_PUSH: 0}
        )
        self._http.increment_flow_control_window(WINDOW_BYTES)

    def open(self, method: Method, receive: Receiver) -> int:
        try:
            number = self._http.get_next_available_stream_id()
            self._http.send_headers(number, [(":path", method.path), *self._headers.items()])
        except H2Error as error:
            self._loop.call_soon(receive, Failure(f"no new stream: {error}", is_unsent=True))
            return 0
        self._streams[number] = Stream(method, receive)
        self._flush_soon()
        return number

    def write(self, number: int, message: bytes, is_last: bool = False) -> None:
        if stream := self._streams.get(number):
            stream.output += len(message).to_bytes(MESSAGE_HEAD) + message
            stream.has_last = is_last
            self._flush_soon()

    def cancel(self, number: int) -> None:
        """The member then withdraws what it has not proposed."""
        if self._streams.pop(number, None):
            with suppress(H2Error):  # Both sides have ended the stream.
                self._http.reset_stream(number, ErrorCodes.CANCEL)
                self._flush_soon()

    def close(self, why: str) -> None:
        self._abort(Failure(why, is_unsent=False))

    def _abort(self, failure: Failure) -> None:
        transport, self._transport = self._transport, None
        if transport:
            transport.abort()
            self._end_after(0, failure)

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)

    def connection_lost(self, error: Exception | None) -> None:
        if self.failure is not ONLY_HTTP1:
            self._transport = None
            self._end_after(0, Failure(str(error or "") or "the connection was closed"))

    def get_buffer(self, sizehint: int) -> memoryview:
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        self._input += self._buffer[:nbytes]
        if self._input.startswith(b"HTTP/1."):
            return self._abort(ONLY_HTTP1)
        try:
            while self._transport and len(self._input) >= FRAME_HEAD:
                size = int.from_bytes(self._input[:3])
                if size > self._http.max_inbound_frame_size:
                    return self.close(f"not an etcd reply over HTTP/2: {bytes(self._input[:40])!r}")
                if len(self._input) < FRAME_HEAD + size:
                    break
                self._on_frame(take(self._input, FRAME_HEAD + size))
        except (H2Error, DecodeError, ValueError) as error:
            self.close(f"not an etcd reply: {error}")
        if not self._will_flush:
            self._flush()

    def _on_frame(self, frame: bytes) -> None:
        # After a GOAWAY, h2 would reject the replies that a stopping member still sends.
        if frame[3] == GOAWAY:
            last = int.from_bytes(frame[FRAME_HEAD : FRAME_HEAD + 4])
            return self._end_after(last, Failure("the member is disconnecting", is_unsent=True))
        for event in self._http.receive_data(frame):
            match event:
                case events.DataReceived(stream_id=number):
                    self._http.acknowledge_received_data(event.flow_controlled_length, number)
                    self._on_data(number, event.data)
                case events.ResponseReceived() | events.TrailersReceived():
                    if failure := failure_in({str(k): str(v) for k, v in event.headers}):
                        if failure is ONLY_HTTP1:
                            return self._abort(failure)
                        self._end(event.stream_id, failure)
                case events.StreamEnded() | events.StreamReset():
                    self._end(event.stream_id, Failure("the member ended the stream"))

    def _on_data(self, number: int, data: bytes) -> None:
        if stream := self._streams.get(number):
            stream.input += data
            pending = stream.input
            while len(pending) >= (size := MESSAGE_HEAD + int.from_bytes(pending[1:MESSAGE_HEAD])):
                stream.receive(stream.method.decode(take(pending, size)[MESSAGE_HEAD:]))

    def _end(self, number: int, failure: Failure) -> None:
        if stream := self._streams.get(number):
            self.cancel(number)
            stream.receive(failure)

    def _end_after(self, last: int, failure: Failure) -> None:
        self.failure = failure
        self._on_end(failure)
        for number in [each for each in self._streams if each > last]:
            self._end(number, failure)

    def _flush_soon(self) -> None:
        if self._transport and not self._will_flush:
            self._will_flush = True
            self._loop.call_soon(self._flush)

    def _flush(self) -> None:
        self._will_flush, http = False, self._http
        for number, stream in self._streams.items():
            while stream.output and (room := http.local_flow_control_window(number)) > 0:
                chunk = take(stream.output, min(room, http.max_outbound_frame_size))
                http.send_data(number, chunk, end_stream=stream.has_last and not stream.output)
        if self._transport and (data := http.data_to_send()):
            self._transport.write(data)


def take(buffer: bytearray, size: int) -> bytes:
    taken = bytes(buffer[:size])
    del buffer[:size]
    return taken


def failure_in(headers: dict[str, str]) -> Failure | None:
    if code := int(headers.get("grpc-status", 0)):
        return Failure(unquote(headers.get("grpc-message", f"gRPC status {code}")), code)
    if (status := headers.get(":status", "200")) == "200":
        return None
    # A member answers 404 to a gRPC call that a proxy has forwarded in HTTP/1.1.
    return ONLY_HTTP1 if status == "404" else Failure(f"not an etcd reply: HTTP {status}")
