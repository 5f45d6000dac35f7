// @module-tag change

import { once } from 'node:events';
import { type ClientHttp2Session, connect, constants } from 'node:http2';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { MemoryBudget } from '@lockstep/listener';
import { InvariantError } from '@lockstep/model';
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { fakeOwnTimers } from '../../../test/support/own-timers.ts';
import { rounds } from '../../../test/support/rounds.ts';
import { Http2Connection } from '../src/http2/connection.ts';
import { headerBlock } from '../src/http2/header-block.ts';
import { HTTP2_LIMITS } from '../src/http2/limits.ts';
import { ErrorCode, Flag, FrameType, frame, PREFACE, uint32 } from '../src/http2/protocol.ts';
import { Http2Stream } from '../src/http2/stream.ts';
import type { OpenStream } from '../src/http2/streams.ts';
import { newConnection } from './scheduled.ts';

/** Gives back what it gets, and its headers' `tag` as a trailer. */
const echo: OpenStream = (stream, headers) => {
  const parts: Buffer[] = [];
  return {
    data: (bytes, from, to) => void parts.push(Buffer.from(bytes.subarray(from, to))),
    closed: () => undefined,
    ready: () => {
      if (!stream.hasEnded) {
        stream.allow(65_535);
        return;
      }
      stream.respond(headerBlock([[':status', '200']]));
      for (const part of parts) stream.write(part);
      stream.end(headerBlock([['tag', headers.get('tag') ?? '']]));
    },
  };
};

describe('beside another implementation', () => {
  let server: Server;
  let session: ClientHttp2Session;

  beforeEach(async () => {
    const unfinished = new MemoryBudget(HTTP2_LIMITS.unfinishedBytesMax);
    server = createServer(
      { noDelay: true },
      (socket) =>
        void new Http2Connection(
          socket,
          newConnection(undefined, undefined, false),
          unfinished,
          echo,
        ),
    );
    await once(server.listen(0, '127.0.0.1'), 'listening');
  });

  afterEach(() => {
    session.destroy();
    server.close();
  });

  const exchange = async (body: Buffer, sentTag: string): Promise<[boolean, unknown]> => {
    const stream = session.request({ ':method': 'POST', tag: sentTag });
    const received: Buffer[] = [];
    let trailer: unknown;
    stream.on('data', (bytes: Buffer) => received.push(bytes));
    stream.on('trailers', ({ tag }) => {
      trailer = tag;
    });
    stream.end(body);
    await once(stream, 'end');
    return [Buffer.concat(received).equals(body), trailer];
  };

  it('gives back bodies of any size, in any window, with any headers', async () => {
    const exchanges = fc.array(
      fc.record({
        size: fc.oneof(fc.nat(100), fc.nat(300_000)),
        tag: fc.stringMatching(/^[!-~]{1,100}$/),
      }),
      { minLength: 1, maxLength: 10 },
    );
    const settings = fc.record({
      initialWindowSize: fc.integer({ min: 1000, max: 1_000_000 }),
      headerTableSize: fc.constantFrom(0, 100, 4096, 65_536),
    });
    const padding = fc.constantFrom(
      constants.PADDING_STRATEGY_NONE,
      constants.PADDING_STRATEGY_MAX,
    );
    await fc.assert(
      fc.property(exchanges, settings, padding, async (all, wanted, paddingStrategy) => {
        const { port } = server.address() as AddressInfo;
        session?.destroy();
        session = connect(`http://127.0.0.1:${port}`, { settings: wanted, paddingStrategy });
        await Promise.all(
          all.map(async ({ size, tag }) => {
            const body = Buffer.alloc(size, tag);
            expect(await exchange(body, tag)).toEqual([true, tag]);
          }),
        );
      }),
      { numRuns: rounds(15, 100) },
    );
  });
});

/** A socket whose other end is the test, without a network. */
class TestSocket extends Duplex {
  sent: Buffer = Buffer.alloc(0);
  /** Nobody reads what is written. */
  isStuck = false;
  bytesRead = 0;
  timeout = 0;
  finishWrite = (): void => undefined;

  override _read(): void {}

  override _write(bytes: Buffer, _: string, done: () => void): void {
    this.sent = Buffer.concat([this.sent, bytes]);
    if (this.isStuck) this.finishWrite = done;
    else done();
  }

  get bytesWritten(): number {
    return this.sent.length;
  }

  setTimeout(ms: number): this {
    this.timeout = ms;
    return this;
  }

  /** What frames of this type were sent, each as its flags, stream and body. */
  frames(type: number): { id: number; body: Buffer }[] {
    const frames: { id: number; body: Buffer }[] = [];
    for (let at = 0; at < this.sent.length;) {
      const end = at + 9 + this.sent.readUIntBE(at, 3);
      const id = this.sent.readUInt32BE(at + 5);
      if (this.sent[at + 3] === type) frames.push({ id, body: this.sent.subarray(at + 9, end) });
      at = end;
    }
    return frames;
  }

  /** Why the connection was ended. */
  get farewell(): number | undefined {
    return this.frames(FrameType.goAway)[0]?.body.readUInt32BE(4);
  }
}

const settings = frame(FrameType.settings, 0, 0, Buffer.alloc(0));
const request = headerBlock([
  ...([
    [':method', 'POST'],
    [':scheme', 'http'],
    [':path', '/'],
    ['tag', 'x'],
  ] as const),
]);
const { endHeaders, endStream } = Flag;
const headers = (id: number, flags = 0): Buffer =>
  frame(FrameType.headers, endHeaders | flags, id, request);
const data = (id: number, size: number, flags = 0): Buffer =>
  frame(FrameType.data, flags, id, Buffer.alloc(size));
const reset = (id: number): Buffer => frame(FrameType.reset, 0, id, uint32(8));
const widen = (id: number, bytes: number): Buffer =>
  frame(FrameType.windowUpdate, 0, id, uint32(bytes));
const firstWindow = (bytes: number): Buffer =>
  frame(FrameType.settings, 0, 0, Buffer.concat([Buffer.from([0, 4]), uint32(bytes)]));
const many = (count: number, make: (at: number) => Buffer): Buffer =>
  Buffer.concat(Array.from({ length: count }, (_, at) => make(at)));
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

describe('the bandwidth probe of grpc-go', () => {
  const body = Buffer.from([2, 4, 16, 16, 9, 14, 7, 7]);
  const probe = frame(FrameType.ping, 0, 0, body);
  const call = (id: number, size: number): Buffer[] => [headers(id), data(id, size, endStream)];
  let socket: TestSocket;

  /** Returns the bodies of all ping answers so far. */
  const send = async (...frames: Buffer[]): Promise<Buffer[]> => {
    socket.push(Buffer.concat(frames));
    await turn();
    await turn();
    return socket.frames(FrameType.ping).map((answer) => answer.body);
  };

  beforeEach(async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    socket = new TestSocket();
    const unfinished = new MemoryBudget(HTTP2_LIMITS.unfinishedBytesMax);
    new Http2Connection(
      socket as unknown as Socket,
      newConnection(undefined, undefined, false),
      unfinished,
      echo,
    );
    await send(PREFACE, settings);
  });

  afterEach(() => {
    socket.destroy();
    vi.useRealTimers();
  });

  it('is answered after 100 ms between small calls, and delays nothing else', async () => {
    const keepAlive = Buffer.alloc(8);
    const other = frame(FrameType.ping, 0, 0, keepAlive);
    expect(await send(probe, other, ...call(1, 100))).toEqual([keepAlive]);
    expect(socket.frames(FrameType.data)).toHaveLength(1);
    vi.advanceTimersByTime(100);
    expect(await send()).toEqual([keepAlive, body]);
  });

  it('is answered at once while much is sent, so that the windows can grow', async () => {
    expect(await send(probe, ...call(1, 16_384))).toEqual([body]);
    await send(...call(3, 16_384));
    expect(await send(probe)).toEqual([body, body]);
  });

  it('is answered as often as it was sent', async () => {
    await send(probe, probe, probe);
    vi.advanceTimersByTime(100);
    expect(await send()).toEqual([body, body, body]);
  });
});

describe('against clients that mean harm', () => {
  let opened: Http2Stream[];
  let unfinished: MemoryBudget;
  let connection: Http2Connection;
  const sockets: TestSocket[] = [];

  beforeEach(() => {
    opened = [];
    unfinished = new MemoryBudget(HTTP2_LIMITS.unfinishedBytesMax);
  });

  afterEach(() => {
    for (const socket of sockets.splice(0)) socket.destroy();
  });

  const open = (listener = echo): TestSocket => {
    const socket = new TestSocket();
    sockets.push(socket);
    connection = new Http2Connection(
      socket as unknown as Socket,
      newConnection(undefined, undefined, false),
      unfinished,
      (stream, fields) => {
        opened.push(stream);
        return listener(stream, fields);
      },
    );
    return socket;
  };
  const send = async (socket: TestSocket, ...frames: Buffer[]): Promise<void> => {
    socket.push(Buffer.concat([PREFACE, settings, ...frames]));
    await turn();
    await turn();
  };

  it('says nothing more to whoever does not read', async () => {
    const socket = open();
    socket.isStuck = true;
    const ping = frame(FrameType.ping, 0, 0, Buffer.alloc(8));
    await send(
      socket,
      many(100, () => ping),
    );
    expect(socket.destroyed).toBe(false);
    socket.push(many(10_000, () => ping));
    await turn();
    expect(socket.destroyed).toBe(true);
  });

  it.each([
    [
      'headers without end',
      [frame(1, 0, 1, request), many(20, () => frame(9, 0, 1, Buffer.alloc(0)))],
    ],
    [
      'more resets than anybody needs',
      [many(60_000, (at) => Buffer.concat([headers(2 * at + 1), reset(2 * at + 1)]))],
    ],
    ['a window that changes all the time', [many(200, (at) => firstWindow(at))]],
  ])('ends a connection over %s', async (_, frames) => {
    const socket = open();
    await send(socket, ...frames);
    expect(socket.farewell).toBe(ErrorCode.enhanceYourCalm);
  });

  it('ends a connection whose faults make it reset one stream after the other', async () => {
    const socket = open();
    await send(socket);
    for (let from = 1; from < 200_000 && socket.farewell === undefined; from += 2000) {
      const fault = (id: number): Buffer => Buffer.concat([headers(id), widen(id, 0)]);
      socket.push(many(1000, (at) => fault(from + 2 * at)));
      await turn();
    }
    expect(socket.farewell).toBe(ErrorCode.enhanceYourCalm);
  });

  it('does not act on what is taken back in the same breath', async () => {
    const acted: number[] = [];
    const socket = open((stream) => ({
      ...{ data: () => undefined, closed: () => undefined },
      ready: () => void acted.push(stream.id),
    }));
    await send(socket, headers(1, endStream), reset(1), headers(3, endStream));
    expect(acted).toEqual([3]);
  });

  it('refuses streams beyond those that it allows', async () => {
    const socket = open();
    const { streamsMax } = HTTP2_LIMITS;
    await send(
      socket,
      many(streamsMax + 1, (at) => headers(2 * at + 1)),
    );
    const [refused] = socket.frames(FrameType.reset);
    expect(refused?.id).toBe(2 * streamsMax + 1);
    expect(refused?.body.readUInt32BE()).toBe(ErrorCode.refusedStream);
    expect(opened.length).toBe(streamsMax);
  });

  it('opens no more streams for whoever leaves too much unread', async () => {
    const socket = open();
    const large = Buffer.alloc(HTTP2_LIMITS.unsentBytesMax / 16);
    await send(socket, headers(1));
    for (let at = 0; at <= 16; at++) opened[0]!.write(large);
    expect(opened[0]!.hasRoom).toBe(false);
    socket.push(headers(3));
    await turn();
    expect(socket.frames(FrameType.reset).map(({ id }) => id)).toEqual([3]);
    socket.push(Buffer.concat([reset(1), headers(5)]));
    await turn();
    expect(opened.map(({ id }) => id)).toEqual([1, 5]);
  });

  it('refuses more data than a window lets through', async () => {
    const socket = open((stream) => ({ ...echo(stream, new Map()), ready: () => undefined }));
    await send(
      socket,
      headers(1),
      many(4, () => data(1, 16_384)),
    );
    expect(socket.frames(FrameType.reset)[0]?.body.readUInt32BE()).toBe(ErrorCode.flowControlError);
  });

  it('answers when a window that was closed opens, by the settings or by itself', async () => {
    const socket = open();
    await send(socket, firstWindow(0), headers(1), data(1, 10, endStream));
    expect(socket.frames(FrameType.data)).toEqual([]);
    socket.push(firstWindow(4));
    await turn();
    socket.push(frame(FrameType.windowUpdate, 0, 1, uint32(5)));
    await turn();
    socket.push(firstWindow(5));
    await turn();
    expect(socket.frames(FrameType.data).map(({ body }) => body.length)).toEqual([4, 5, 1]);
    expect(socket.frames(FrameType.headers).length).toBe(2);
  });

  it('waits two minutes for the first settings', async () => {
    const socket = open();
    expect(socket.timeout).toBe(120_000);
    await send(socket);
    expect(socket.timeout).toBe(0);
  });

  it('pings after two hours of silence, and waits 20 seconds', async () => {
    fakeOwnTimers({ toFake: ['setInterval', 'clearInterval'] });
    const socket = open();
    const after = async (minutes: number): Promise<number[]> => {
      vi.advanceTimersByTime(minutes * 60_000);
      await turn();
      return [socket.frames(FrameType.ping).length, socket.timeout];
    };
    await send(socket);
    expect(await after(119)).toEqual([0, 0]);
    socket.bytesRead += 1;
    expect(await after(119)).toEqual([0, 0]);
    expect(await after(2)).toEqual([1, 20_000]);
    socket.emit('timeout');
    await once(socket, 'close');
    expect(vi.getTimerCount()).toBe(0);
  });

  it('holds answers back while the client does not read, and drops cancelled ones', async () => {
    const socket = open();
    await send(socket);
    socket.isStuck = true;
    for (let id = 1; id <= 13; id += 2) {
      socket.push(Buffer.concat([headers(id), data(id, 10, endStream)]));
      await turn();
    }
    socket.push(
      Buffer.concat([reset(9), reset(5), reset(13), headers(15), data(15, 1, endStream)]),
    );
    await turn();
    socket.isStuck = false;
    socket.finishWrite();
    await turn();
    expect(socket.frames(FrameType.data).map(({ id }) => id)).toEqual([1, 3, 7, 11, 15]);
  });

  it('looks at no more answers than a window is enough for, and forgets none', async () => {
    const socket = open();
    const ids = Array.from({ length: 30 }, (_, at) => 2 * at + 1);
    await send(socket, ...ids.flatMap((id) => [headers(id), data(id, 5000, endStream)]));
    const looks = vi.spyOn(Http2Stream.prototype, 'fill');
    socket.push(widen(0, 1));
    await turn();
    expect(looks).toHaveBeenCalledTimes(1);
    looks.mockRestore();
    socket.push(widen(0, 100_000));
    await turn();
    const bytes = socket.frames(FrameType.data).reduce((sum, { body }) => sum + body.length, 0);
    expect(bytes).toBe(30 * 5000);
  });

  it('says twice that it takes no more streams, and ends behind the last answer', async () => {
    const socket = open();
    await send(socket, headers(1));
    connection.drain();
    await turn();
    const [ping] = socket.frames(FrameType.ping);
    socket.push(Buffer.concat([headers(3), frame(FrameType.ping, Flag.ack, 0, ping!.body)]));
    await turn();
    const lastIds = socket.frames(FrameType.goAway).map(({ body }) => body.readUInt32BE());
    expect(lastIds).toEqual([2 ** 31 - 1, 3]);
    // Opened before its client heard of that.
    socket.push(Buffer.concat([headers(5), data(5, 10), reset(5), data(3, 1, endStream)]));
    await turn();
    expect(socket.writableEnded).toBe(false);
    socket.push(data(1, 1, endStream));
    await turn();
    expect(socket.frames(FrameType.data).map(({ id }) => id)).toEqual([3, 1]);
    expect(socket.writableEnded).toBe(true);
  });

  it('gives up who sent nothing for the longest time when too much has no end', () => {
    const given: number[] = [];
    const holder = (name: number) => ({ giveUp: () => void given.push(name) });
    const holders = Array.from({ length: 10 }, (_, at) => holder(at));
    const share = HTTP2_LIMITS.unfinishedBytesMax / 10;
    for (const one of holders) unfinished.hold(one, share);
    unfinished.hold(holders[0]!, share + 1);
    expect(given).toEqual([1]);
    expect(unfinished.bytes).toBe(9 * share + 1);
  });

  it('keeps nothing of a client that says goodbye in the middle of a frame', async () => {
    const socket = open();
    const goodbye = frame(FrameType.goAway, 0, 0, uint32(0, 0));
    await send(socket, goodbye, goodbye.subarray(0, 5));
    socket.destroy();
    await turn();
    expect(unfinished.bytes).toBe(0);
  });

  it('hides no broken invariant behind the end of a connection', async () => {
    const found = new InvariantError('a waiter that nobody knows');
    const socket = open((stream) => ({
      ...{ data: () => undefined, ready: () => undefined },
      closed: () => {
        if (stream.id === 1) throw found;
      },
    }));
    const thrown = vi.spyOn(globalThis, 'queueMicrotask').mockReturnValue();
    await send(socket, headers(1), reset(1));
    const [rethrow] = thrown.mock.calls[0] ?? [];
    thrown.mockRestore();
    expect(rethrow).toThrow(found);
  });

  it('takes whatever comes without an error of its own', async () => {
    const session = [
      ...[headers(1), data(1, 100), data(1, 5, endStream), headers(3, endStream), reset(3)],
      ...[frame(6, 0, 0, Buffer.alloc(8)), frame(8, 0, 0, uint32(1000)), headers(5, 8)],
      ...[frame(1, 0, 7, request.subarray(0, 5)), frame(9, 4, 7, request.subarray(5))],
      ...[frame(2, 0, 7, Buffer.alloc(5)), frame(8, 0, 7, uint32(7)), data(7, 300, endStream)],
    ];
    const bytes = Buffer.concat([PREFACE, settings, ...session]);
    const change = fc.tuple(fc.nat(bytes.length - 1), fc.nat(255));
    const cuts = fc.array(fc.nat(bytes.length), { maxLength: 5 });
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 6 }), cuts, async (changes, places) => {
        const socket = open();
        const changed = Buffer.from(bytes);
        for (const [at, value] of changes) changed[at] = value;
        const ends = [...places.sort((a, b) => a - b), bytes.length];
        ends.forEach((end, at) => void socket.push(changed.subarray(ends[at - 1] ?? 0, end)));
        await turn();
        expect(socket.farewell).not.toBe(ErrorCode.internalError);
        socket.destroy();
        await turn();
        expect(unfinished.bytes).toBe(0);
      }),
      { numRuns: rounds(500, 20_000) },
    );
  });
});
