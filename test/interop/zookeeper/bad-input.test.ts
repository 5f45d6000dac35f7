import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { OpCode, Xid } from '../../../packages/adapter-zookeeper/src/wire/opcodes.ts';
import {
  type Body,
  body,
  connectFrame,
  readConnectAnswer,
  readMessage,
  requestFrame,
} from '../../../packages/adapter-zookeeper/test/frames.ts';
import {
  type OpenServer,
  openServer,
} from '../../../packages/adapter-zookeeper/test/open-server.ts';
import { SocketClient } from '../../../packages/adapter-zookeeper/test/socket-client.ts';
import { hasZooKeeper, RealZooKeeper } from './real-zookeeper.ts';

/** Where servers are missing this is skipped, but never on CI. */
const isThere = hasZooKeeper['3.9'] || process.env.CI !== undefined;

const length = (bytes: number): Buffer => {
  const buffer = Buffer.alloc(4);
  buffer.writeInt32BE(bytes);
  return buffer;
};
/** A handshake, the field at that place replaced. */
const connect = (at: number, field: Buffer): Buffer => {
  const frame = connectFrame();
  field.copy(frame, at);
  return frame;
};
const cut = (frame: Buffer, bytes: number): Buffer =>
  Buffer.concat([length(bytes), frame.subarray(4, 4 + bytes)]);

/** What comes instead of a handshake. */
const GREETINGS: Readonly<Record<string, Buffer>> = {
  'a length of zero': length(0),
  'a negative length': length(-1),
  'a length of 2 GiB': length(0x7fffffff),
  'one byte more than allowed': length(0x100000),
  'an unknown word': Buffer.from('abcd'),
  'half a record': cut(connectFrame(), 20),
  'no password': cut(connectFrame(), 28),
  'another version': connect(4, length(7)),
  'a timeout of -1': connect(16, length(-1)),
  'a timeout of 1': connect(16, length(1)),
  'a timeout of 10,000 s': connect(16, length(10_000_000)),
  'a password longer than the frame': connect(28, length(1000)),
  'a password of null': cut(connect(28, length(-1)), 29),
  'a password of 32 bytes': connectFrame({ password: new Uint8Array(32) }),
  'an unknown session': connectFrame({ sessionId: 77n }),
  'a negative session': connectFrame({ sessionId: -5n }),
  'a zxid not reached yet': connectFrame({ lastZxidSeen: 2 ** 50 }),
};

const raw =
  (...bytes: number[]): Body =>
  (frames) => {
    for (const one of bytes) frames.int(one);
  };
const PATH = `/${'x'.repeat(100_000)}`;
const both =
  (...parts: Body[]): Body =>
  (frames) => {
    for (const part of parts) frames.append(part);
  };

/** What comes after a handshake: bytes of a frame, or a request. */
const FRAMES: Readonly<Record<string, Buffer>> = {
  'a length of zero': length(0),
  'a length of 4': Buffer.concat([length(4), length(1)]),
  'a negative length': length(-5),
  'a length of 2 GiB': length(0x7fffffff),
  'a word': Buffer.from('ruok'),
  'an xid of -100': requestFrame(-100, OpCode.Exists, body.read('/')),
  'a string of -2 bytes': requestFrame(1, OpCode.Exists, raw(-2)),
  'a string longer than the frame': requestFrame(1, OpCode.Exists, raw(5000)),
  'a string of 2 GiB': requestFrame(1, OpCode.Exists, raw(0x7fffffff)),
  'a path of null': requestFrame(1, OpCode.Exists, raw(-1, 0)),
  'an endless list': requestFrame(1, OpCode.SetWatches, raw(0, 0, 0x7ffffff0)),
  'a negative list': requestFrame(1, OpCode.SetWatches, raw(0, 0, -7, 0, 0)),
  'more than the record': requestFrame(1, OpCode.Exists, both(body.read('/'), raw(1, 2, 3))),
  'a path of 100,000 characters to read': requestFrame(1, OpCode.GetData, body.read(PATH)),
  'a path of 100,000 characters to make': requestFrame(1, OpCode.Create, body.create(PATH)),
  'a path of 100,000 slashes': requestFrame(1, OpCode.Create, body.create('/'.repeat(100_000))),
  'an unfinished multi': requestFrame(1, OpCode.Multi, raw(1)),
  'a multi within a multi': requestFrame(1, OpCode.Multi, body.multi([OpCode.Multi, body.multi()])),
  'a session opened by a request': requestFrame(1, -10, raw(1000)),
  'a container deleted by a client': requestFrame(1, 20, body.path('/none')),
  ...Object.fromEntries(
    Object.entries(OpCode)
      .filter(([name]) => name !== 'CloseSession' && name !== 'Ping')
      .map(([name, type]) => [`${name} without a body`, requestFrame(1, type)]),
  ),
};

/** Where the answer here is another, on purpose. */
const DIFFERENT: Readonly<Record<string, string>> = {
  // What servers tell each other is carried out for anybody there.
  'a session opened by a request': '1: -6, closed',
  'a container deleted by a client': '1: -6, closed',
  // Closes the connection there, which then tries the same again.
  'Auth without a body': '1: -5, open',
  'Sasl without a body': '1: -5, open',
};

describe.runIf(isThere)('bad input beside ZooKeeper 3.9', () => {
  let real: RealZooKeeper;
  let adapter: OpenServer;

  beforeAll(async () => {
    real = await RealZooKeeper.start('3.9');
    adapter = await openServer({ tickMs: 500, electionTimeoutMs: 100 });
  });
  afterAll(async () => {
    await real?.stop();
    await adapter?.close();
  });

  /** What the server answers to the greeting, and whether it closes. */
  async function greeted(address: string, greeting: Buffer): Promise<string> {
    const client = await SocketClient.dial(address);
    client.socket.write(greeting);
    const frame = await client.frame().catch(() => undefined);
    if (frame === undefined) return 'closed';
    const { timeoutMs, sessionId, password } = readConnectAnswer(frame);
    const session = `session ${sessionId === 0n ? 0 : 'new'}, ${password.length} bytes`;
    client.socket.end();
    return `${timeoutMs} ms, ${session}`;
  }

  /** Replies up to that of a ping behind the frame, or that the server closed. */
  async function answered(address: string, sent: Buffer): Promise<string> {
    const client = await SocketClient.dial(address);
    await client.handshake();
    client.socket.write(Buffer.concat([sent, requestFrame(Xid.Ping, OpCode.Ping)]));
    const seen: string[] = [];
    for (;;) {
      const frame = await client.frame().catch(() => undefined);
      if (frame === undefined) return [...seen, 'closed'].join(', ');
      const message = readMessage(frame);
      if (message.kind === 'reply' && message.xid === Xid.Ping) break;
      seen.push(message.kind === 'reply' ? `${message.xid}: ${message.error}` : 'event');
    }
    client.socket.end();
    return [...seen, 'open'].join(', ');
  }

  test.each(Object.keys(GREETINGS))('a greeting of %s', async (name) => {
    const greeting = GREETINGS[name]!;
    expect(await greeted(adapter.address, greeting)).toBe(await greeted(real.address, greeting));
  });

  test.each(Object.keys(FRAMES))('a request of %s', async (name) => {
    const sent = FRAMES[name]!;
    const ours = await answered(adapter.address, sent);
    const theirs = DIFFERENT[name] ?? (await answered(real.address, sent));
    // It closes behind an unknown request; whether a ping is answered before that is chance there.
    expect(ours).toBe(theirs.replace('-6, open', '-6, closed'));
  });
});
