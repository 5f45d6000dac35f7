import { describe, expect, it } from 'vitest';
import type { ClientSession } from '../src/local/client-session.ts';
import { type TrackingMode, TrackingTable } from '../src/local/tracking.ts';
import type { PushReply } from '../src/wire/reply.ts';
import { connected } from './connected.ts';
import { openServer } from './open-server.ts';
import { encode, RawClient } from './raw-client.ts';

const MODE: TrackingMode = { remembers: 'always', prefixes: undefined, noLoop: false, redirect: 0 };

/** As much of a connection as the table looks at. */
class Tracker {
  readonly id: number;
  readonly protocol = 3;
  readonly isAuthor = false;
  readonly told: PushReply['items'][] = [];
  tracking: TrackingMode | undefined = MODE;

  constructor(id: number) {
    this.id = id;
  }

  deliver(message: PushReply): void {
    this.told.push(message.items);
  }
}

function open(sessions: Map<number, Tracker>, id: number, table: TrackingTable): ClientSession {
  const tracker = new Tracker(id);
  sessions.set(id, tracker);
  const session = tracker as unknown as ClientSession;
  table.changedMode(session);
  return session;
}

function close(sessions: Map<number, Tracker>, id: number, table: TrackingTable): void {
  const tracker = sessions.get(id)!;
  tracker.tracking = undefined;
  table.changedMode(tracker as unknown as ClientSession);
  sessions.delete(id);
}

function tableOf(sessions: Map<number, Tracker>, keysMax?: number, bytesMax?: number) {
  const seen = sessions as unknown as ReadonlyMap<number, ClientSession>;
  return new TrackingTable(seen, keysMax, bytesMax);
}

describe('the tracking table', () => {
  it('keeps nobody who is gone, however many came', () => {
    const sessions = new Map<number, Tracker>();
    const table = tableOf(sessions);
    open(sessions, 1, table);
    for (let id = 2; id < 2000; id++) {
      table.remember(open(sessions, id, table), ['key']);
      close(sessions, id, table);
    }
    expect(table.readers).toBeLessThan(40);
    expect(table.isEmpty).toBe(false);
    close(sessions, 1, table);
    expect(table.isEmpty).toBe(true);
  });

  it('forgets long names rather than keep more bytes than it may', () => {
    const sessions = new Map<number, Tracker>();
    const table = tableOf(sessions, 1000, 10_000);
    const session = open(sessions, 1, table);
    const long = 'x'.repeat(3000);
    for (let i = 0; i < 10; i++) table.remember(session, [`${i}${long}`]);
    const { told } = sessions.get(1)!;
    expect(told.length).toBeGreaterThanOrEqual(7);
    expect(told[0]).toEqual(['invalidate', [`0${long}`]]);
  });
});

describe('CLIENT TRACKING', () => {
  it('takes many prefixes, names two that overlap and refuses too many', async () => {
    const { client } = await connected();
    const track = (prefixes: readonly string[]) =>
      client.call(
        ...['CLIENT', 'TRACKING', 'ON', 'BCAST'],
        ...prefixes.flatMap((prefix) => ['PREFIX', prefix]),
      );
    const many = Array.from({ length: 12_000 }, (_, i) => `prefix-${100_000 + i}`);
    expect(await track(many)).toBe('+OK\r\n');
    expect(await track(['prefix-10'])).toContain(
      "Prefix 'prefix-10' overlaps with an existing prefix 'prefix-100000'",
    );
    expect(await track(['b', 'a', 'bc'])).toContain(
      "Prefix 'b' overlaps with another provided prefix 'bc'",
    );
    expect(await track(many.map((prefix) => `y${prefix}`))).toBe('+OK\r\n');
    expect(await track(many.map((prefix) => `x${prefix}`))).toContain('ERR too many prefixes');
  });

  it('tells of an own change between the replies around it', async () => {
    const { client } = await connected();
    await client.call('HELLO', '3');
    await client.call('CLIENT', 'TRACKING', 'ON');
    const commands = [
      ['GET', 'k'],
      ['SET', 'k', 'v'],
      ['GET', 'k'],
    ];
    client.write(Buffer.concat(commands.map(encode)));
    expect([await client.next(), await client.next()]).toEqual(['_\r\n', '+OK\r\n']);
    expect(await client.next()).toBe('>2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n');
    expect(await client.next()).toBe('$1\r\nv\r\n');
  });

  it('tells of changes under each prefix by itself', async () => {
    const server = await openServer();
    const client = await RawClient.open(server.port);
    const writer = await RawClient.open(server.port);
    await client.call('HELLO', '3');
    const prefixes = ['b', 'a', 'd'].flatMap((prefix) => ['PREFIX', prefix]);
    await client.call('CLIENT', 'TRACKING', 'ON', 'BCAST', ...prefixes);
    await writer.call('MSET', 'd', '1', 'a1', '1', 'c', '1', 'b', '1', '', '1', 'a2', '1');
    const said = [await client.next(), await client.next(), await client.next()];
    const push = (...keys: string[]) =>
      `>2\r\n$10\r\ninvalidate\r\n*${keys.length}\r\n` +
      keys.map((key) => `$${key.length}\r\n${key}\r\n`).join('');
    expect(said).toEqual([push('a1', 'a2'), push('b'), push('d')]);
    client.close();
    writer.close();
    await server.close();
  });
});
