"""A channel over etcd's JSON gateway, for a proxy that passes only HTTP/1.1.

Each call and each watch is one request, which has a connection to itself while it lasts.
"""

import asyncio
import json
from collections.abc import Awaitable, Callable
from itertools import count
from typing import Any

import h11
from google.protobuf.json_format import MessageToDict, ParseDict, ParseError

from ._channel import Failure, Receiver, take
from ._etcd import CLASSES, WATCH, Fields, Message, Method

Link = tuple[asyncio.StreamReader, asyncio.StreamWriter]

# Shorter than proxies keep a connection, so that none is closed just as it is used again.
IDLE_MAX = 1
READ_BYTES = 256 * 1024
URL_SAFE = str.maketrans("+/", "-_")


class Gateway:
    def __init__(self, connect: Callable[[], Awaitable[Link]], headers: dict[str, str]) -> None:
        """`headers` are those of a gRPC call."""
        self._connect = connect
        self._headers = [
            ("host", headers[":authority"]),
            ("content-type", "application/json"),
            ("grpc-metadata-hasleader", headers["hasleader"]),
            *(each for each in headers.items() if each[0] in ("authorization", "user-agent")),
        ]
        self._loop, self._numbers = asyncio.get_running_loop(), count(1)
        self._streams: dict[int, tuple[Method, Receiver]] = {}
        # By stream and watch id. A call has the id 0.
        self._requests: dict[int, dict[int, asyncio.Task[None]]] = {}
        self._idle: dict[Link, asyncio.TimerHandle] = {}

    def open(self, method: Method, receive: Receiver) -> int:
        number = next(self._numbers)
        self._streams[number], self._requests[number] = (method, receive), {}
        return number

    def write(self, number: int, message: bytes, is_last: bool = False) -> None:
        if number not in self._streams:
            return
        (method, receive), requests = self._streams[number], self._requests[number]
        request = CLASSES[method.request].FromString(message)
        if method is not WATCH:
            requests[0] = task = asyncio.create_task(self._post(method, request, receive))
            task.add_done_callback(lambda _: self.cancel(number))
        elif watch_id := request.create.watch_id:
            requests[watch_id] = task = self._watch(request, receive)
            task.add_done_callback(lambda _: requests.pop(watch_id))
        elif watch := requests.get(request.cancel.watch_id):
            watch.cancel()

    def cancel(self, number: int) -> None:
        self._streams.pop(number, None)
        for task in self._requests.pop(number, {}).values():
            task.cancel()

    def close(self, why: str) -> None:
        for number, (_, receive) in list(self._streams.items()):
            self.cancel(number)
            receive(Failure(why, is_unsent=False))
        for link in list(self._idle):
            self._drop(link)

    def _watch(self, request: Message, receive: Receiver) -> asyncio.Task[None]:
        def answer(**fields: object) -> None:
            receive(CLASSES[WATCH.reply](watch_id=request.create.watch_id, **fields))

        def on_reply(reply: Message | Failure) -> None:
            if isinstance(reply, Failure) or reply.canceled:
                why = reply.why if isinstance(reply, Failure) else reply.cancel_reason
                answer(canceled=True, cancel_reason=why)
                task.cancel()
            elif reply.events:
                answer(events=reply.events)

        # The session expects confirmations in order, which separate requests do not keep.
        answer(created=True)
        return (task := asyncio.create_task(self._post(WATCH, request, on_reply)))

    async def _post(self, method: Method, request: Message, receive: Receiver) -> None:
        link, why = None, "the member ended the stream"
        try:
            link = self._reuse() or await self._connect()
            if await self._exchange(link, method, request, receive):
                self._idle[link] = self._loop.call_later(IDLE_MAX, self._drop, link)
        except OSError as error:
            why = str(error) or "the connection was closed"
        except h11.ProtocolError, ParseError, ValueError:  # Their text may quote a secret.
            why = "not a complete etcd reply over HTTP/1.1"
        finally:
            if link and link not in self._idle:
                link[1].transport.abort()
        receive(Failure(why, is_unsent=link is None))

    async def _exchange(self, link: Link, method: Method, request: Message, to: Receiver) -> bool:
        """Returns whether the connection can be used again."""
        (reader, writer), http = link, h11.Connection(h11.CLIENT)
        body = json.dumps(MessageToDict(request)).encode()
        headers = [*self._headers, ("content-length", str(len(body)))]
        head = h11.Request(method="POST", target=f"/v3/{method.json_path}", headers=headers)
        writer.write(http.send(head) + http.send(h11.Data(body)) + http.send(h11.EndOfMessage()))
        status, pending = 0, bytearray()
        while not isinstance(event := http.next_event(), h11.EndOfMessage):
            if event is h11.NEED_DATA:
                http.receive_data(await reader.read(READ_BYTES))
            elif isinstance(event, h11.Response):
                status = event.status_code
            elif isinstance(event, h11.Data):
                pending += event.data
                while method is WATCH and (end := pending.find(b"\n") + 1):
                    to(decode(method, status, take(pending, end)))
        if pending or status != 200:
            to(decode(method, status, bytes(pending)))
        return http.their_state is h11.DONE

    def _reuse(self) -> Link | None:
        for link in reversed(self._idle):
            if not (link[0].at_eof() or link[1].is_closing()):
                self._idle.pop(link).cancel()
                return link
        return None

    def _drop(self, link: Link) -> None:
        self._idle.pop(link).cancel()
        link[1].transport.abort()


def decode(method: Method, status: int, text: bytes) -> Message | Failure:
    try:
        body: Any = json.loads(text, object_hook=for_protobuf)
    except ValueError:
        body = None
    match body:
        case {"result": {"header": _} as reply} | ({"header": _} as reply):
            return ParseDict(dict(reply), CLASSES[method.reply](), ignore_unknown_fields=True)
        case {"error": {"message": str(why)} as error} | ({"message": str(why)} as error):
            if (code := error.get("code", error.get("grpc_code"))) in range(1, 17):
                return Failure(why, code)
    return Failure(f"not an etcd reply: HTTP {status}")


def for_protobuf(fields: Fields) -> Fields:
    """Its parser expects URL-safe base64, and our schema has a flag for an event's type."""
    for name in fields.keys() & {"key", "value"}:
        fields[name] = str(fields[name]).translate(URL_SAFE)
    if isinstance(keys := fields.get("keys"), list):
        fields["keys"] = [str(key).translate(URL_SAFE) for key in keys]
    return fields | {"deleted": True} if fields.get("type") == "DELETE" else fields
