// @module-tag release

// How large requests are received, and how they reach the log.
import { promisify } from 'node:util';
import { BinaryWriter, fromByteString } from '@lockstep/model';
import { LocalCheckpoint, submitted } from '@lockstep/replica';
import {
  COMMAND_PARTS,
  createStateMachine,
  encodePart,
  encodeSetMemoryLimit,
} from '@lockstep/state-machine';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { encodeWords, RedisServer, redisExtension, startRedisServer } from '../src/index.ts';
import { LargeCommands } from '../src/session/large-commands.ts';
import { PartSize } from '../src/session/part-size.ts';
import { connected } from './connected.ts';
import { nodeRandom, nodeScheduler } from './node-ports.ts';
import { BOOTSTRAP } from './open-server.ts';
import { encode, RawClient } from './raw-client.ts';

const MIB = 1024 * 1024;
const OK = '+OK\r\n';
const PATIENCE = { timeout: 60_000 };
const VALUE = '0123456789a'.repeat(100_000);

describe('a large command', () => {
  it('enters the log as five commands, and keeps its order', async () => {
    const { server, client } = await connected();
    const submit = vi.spyOn(server.replica, 'submit');
    await Promise.all([client.call('SET', 'k', VALUE), client.call('APPEND', 'k', '!')]);
    expect(submit.mock.calls.length).toBe(5 + 1);
    expect((await client.call('GET', 'k')).endsWith(`\n${VALUE}!\r\n`)).toBe(true);
    expect(server.replica.state.size(COMMAND_PARTS)).toBe(0);
  });

  it('is applied although its client has hung up', async () => {
    const { server, client } = await connected();
    const sender = await RawClient.open(server.port);
    sender.socket.end(encode(['SET', 'k', VALUE]), () => sender.close());
    await expect.poll(() => client.call('STRLEN', 'k'), PATIENCE).toBe(`:${VALUE.length}\r\n`);
  });

  it('has certainly failed if a part times out, and can be sent again', async () => {
    const { server, client } = await connected();
    const submit = vi.spyOn(server.replica, 'submit');
    server.replica.setContact(false);
    const reply = client.call('SET', 'k', VALUE);
    await expect.poll(() => submit.mock.calls.length, PATIENCE).toBe(1);
    server.replica.failPending('UNKNOWN_OUTCOME');
    expect(await reply).toBe('-CLUSTERDOWN No leader\r\n');
    server.replica.setContact(true);
    expect(await client.call('SET', 'k', VALUE, 'NX')).toBe(OK);
  });

  it('is not mixed with one that a second server sends to the same replica', async () => {
    const { server, client } = await connected();
    const { replica, clock } = server;
    const options = { replica, clock, random: nodeRandom, address: '127.0.0.1:0' };
    const second = await promisify(startRedisServer)(options);
    onTestFinished(() => new Promise((closed) => second.close(closed)));
    const other = await RawClient.open(Number(second.address.split(':')[1]));
    onTestFinished(() => other.close());
    const add = vi.spyOn(LargeCommands.prototype, 'add');
    onTestFinished(() => add.mockRestore());
    replica.setContact(false);
    const [a, b] = ['a', 'b'].map((letter) => letter.repeat(VALUE.length));
    const replies = [client.call('SET', 'a', a), other.call('SET', 'b', b)];
    await expect.poll(() => add.mock.calls.length, PATIENCE).toBe(2);
    replica.setContact(true);
    expect(await Promise.all(replies)).toEqual([OK, OK]);
    expect((await client.call('MGET', 'a', 'b')).match(/a+|b+/g)).toEqual([a, b]);
  });

  it('can delete from a full store', async () => {
    const options = { 'quota-backend-bytes': MIB };
    const { client } = await connected({}, undefined, 9, 9, { options });
    await client.call('SET', 'k', VALUE);
    expect(await client.call('SET', 'other', VALUE)).toMatch(/^-OOM/);
    expect(await client.call('DEL', 'k', VALUE)).toBe(':1\r\n');
  });
});

describe('the parts in the state', () => {
  const origin = { principal: 0, db: 0, client: undefined };
  const command = encodeWords(new BinaryWriter(), origin, ['SET', 'k', 'x'.repeat(250)]);
  const [first, second, last] = [0, 100, 200].map((at) => encodePart(command, at, 100));

  it('are in the checkpoint, and have no effect before the last one', async () => {
    const { server, client } = await connected();
    const { revision } = server.replica.state;
    for (const part of [first!, second!]) await submitted(server.replica, part);
    expect(await client.call('EXISTS', 'k')).toBe(':0\r\n');
    expect(server.replica.state.revision).toBe(revision);
    const options = {
      extensions: [redisExtension],
      image: new LocalCheckpoint(),
      bootstrap: BOOTSTRAP,
    };
    const machine = createStateMachine(options);
    for (const { key, value } of server.checkpoint.records())
      machine.load(fromByteString(key), value);
    machine.loaded();
    const reloaded = await connected({}, machine);
    await submitted(reloaded.server.replica, last!);
    expect(await reloaded.client.call('STRLEN', 'k')).toBe(':250\r\n');
  });

  it('count as one command of their whole size, which decides about the next rest', async () => {
    const { replica } = (await connected()).server;
    const sizes = [];
    for (const part of [first, second, last]) {
      const applied = () => sizes.push(replica.state.commandBytes);
      replica.submit(part, { applied, failed() {} });
    }
    await expect.poll(() => sizes).toEqual([first.length, second.length, command.length]);
  });

  it.each([
    ['one is missing', [first!, last!]],
    ['another command has begun', [first!, second!, first!, last!]],
    ['one belongs to another command', [first!, second!.with(-1, 0), last!]],
    ['the last is cut short', [last!.subarray(0, 6)]],
    ['they make no known command', [encodePart(Uint8Array.of(255, 255, 1, 0, 0), 0, 5)]],
  ])('are void if %s', async (_, parts) => {
    const { replica } = (await connected()).server;
    const outcomes = parts.map(
      (part) => new Promise((applied, failed) => replica.submit(part, { applied, failed })),
    );
    expect(await outcomes.at(-1)).toEqual({ kind: 'void', reason: 'malformed' });
    expect(replica.state.size(COMMAND_PARTS)).toBe(0);
  });

  it('expire if no more follow', async () => {
    const { replica, clock } = (await connected()).server;
    await submitted(replica, first!);
    expect(replica.state.size(COMMAND_PARTS)).toBeGreaterThan(0);
    clock.advance(601_000);
    replica.tick();
    expect(replica.state.size(COMMAND_PARTS)).toBe(0);
  });
});

it.each([256, 1500, 20_000, 100_000].flatMap((kbits) => [1, 300].map((ms) => [kbits, ms])))(
  'a part occupies a link of %i kbit/s and %i ms for 0.1 to 0.6 s',
  (kbits, roundTripMs) => {
    const size = new PartSize();
    const transferMs = (): number => (8 * size.bytes) / kbits!;
    for (let part = 0; part < 20; part++) size.committed(roundTripMs! + transferMs());
    expect(transferMs()).toBeGreaterThan(100);
    expect(transferMs()).toBeLessThan(600);
  },
);

describe('connections that send more than the member can hold', () => {
  const CHUNK_BYTES = 64 * 1024;
  const REQUEST = encode(['SET', 'k', 'x'.repeat(9 * MIB)]);
  const MULTI = Buffer.concat(
    [['MULTI'], ...Array(90).fill(['SET', 'k', 'x'.repeat(100_000)]), ['EXEC']].map(encode),
  );

  /** The member has 40 MiB for requests, or 10 without turns. Senders obey `pause`, like sockets. */
  async function crowd(count: number, bytes: Buffer) {
    const { replica, clock } = (await connected()).server;
    await submitted(replica, encodeSetMemoryLimit(64 * MIB));
    const ports = { replica, clock, random: nodeRandom, scheduler: nodeScheduler };
    const core = new RedisServer({ ...ports, password: '', port: 0, clientsMax: 99, log() {} });
    onTestFinished(() => core.close());
    const senders = Array.from({ length: count }, () => {
      const sender = { sent: 0, until: bytes.length, isPaused: false, replies: '' };
      const session = core.accept({
        ...{ address: '127.0.0.1:1', localAddress: '127.0.0.1:2', end() {}, destroy() {} },
        unsentBytes: () => 0,
        write: (reply) => (sender.replies += Buffer.from(reply).toString()),
        pause: () => (sender.isPaused = true),
        resume: () => (sender.isPaused = false),
      })!;
      return Object.assign(sender, { session });
    });
    const unanswered = () =>
      senders.filter(({ sent, replies }) => sent < bytes.length || !replies.endsWith(OK));

    /** Sends until nothing moves. Returns the most bytes that were received and unanswered. */
    async function flood(): Promise<number> {
      let peak = 0;
      for (let idle = 0; idle < 500; idle++) {
        for (const one of senders.filter(
          ({ isPaused, sent, until }) => !isPaused && sent < until,
        )) {
          one.session.receive(bytes.subarray(one.sent, one.sent + CHUNK_BYTES));
          one.sent += CHUNK_BYTES;
          idle = 0;
        }
        peak = Math.max(
          peak,
          unanswered().reduce((sum, { sent }) => sum + sent, 0),
        );
        clock.advance(1);
        await new Promise(setImmediate);
      }
      return peak;
    }
    return { senders, clock, flood, unanswered };
  }

  it.each([
    ['commands', REQUEST],
    ['MULTIs', MULTI],
  ])('are read in turn, and all their %s are served', async (_, bytes) => {
    const { flood, unanswered } = await crowd(10, bytes);
    expect(await flood()).toBeLessThan(56 * MIB);
    expect(unanswered().length).toBe(0);
  });

  it.each([
    [24, 4_000_000],
    [90, 1_000_000],
  ])('are read in turn if %i of them send %i bytes each', async (count, bytes) => {
    const { flood, unanswered } = await crowd(count, encode(['SET', 'k', 'x'.repeat(bytes)]));
    expect(await flood()).toBeLessThan(24 * MIB);
    expect(unanswered().length).toBe(0);
  });

  it('do not wait behind a slow one with requests that release 0.8.0 took', async () => {
    const { senders, flood, unanswered } = await crowd(
      16,
      encode(['SET', 'k', 'x'.repeat(3 * MIB)]),
    );
    senders[0]!.until = 2 * MIB;
    await flood();
    expect(unanswered().length).toBe(1);
  });

  it.each([
    ['command', REQUEST],
    ['MULTI', MULTI],
  ])('pass an unfinished %s while there is room, and leave it open', async (_, bytes) => {
    const { senders, clock, flood, unanswered } = await crowd(3, bytes);
    for (const one of senders) one.until = one === senders[0] ? 8 * MIB : 0;
    await flood();
    for (const one of senders.slice(1)) one.until = bytes.length;
    await flood();
    expect(unanswered().map((one) => senders.indexOf(one))).toEqual([0]);
    clock.advance(20_000);
    senders[0]!.until = bytes.length;
    await flood();
    expect(unanswered().length).toBe(0);
  });

  it('are read in turn by a small member before they fill its room', async () => {
    const { flood, unanswered } = await crowd(4, REQUEST);
    expect(await flood()).toBeLessThan(24 * MIB);
    expect(unanswered().length).toBe(0);
  });

  it('do not wait for ever behind those that have stopped sending', async () => {
    const { senders, clock, flood, unanswered } = await crowd(6, REQUEST);
    const last = senders[5]!;
    for (const one of senders) one.until = one === last ? 0 : 8 * MIB + CHUNK_BYTES;
    for (const _ of senders) await flood();
    last.until = REQUEST.length;
    await flood();
    expect(unanswered().length).toBe(6);
    clock.advance(10_000);
    await flood();
    clock.advance(10_000);
    for (const _ of senders) await flood();
    expect(unanswered()).not.toContain(last);
    expect(senders.filter(({ session }) => session.closed).length).toBe(1);
  });
});
