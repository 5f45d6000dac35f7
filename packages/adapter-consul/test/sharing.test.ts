// @module-tag change

import type { Socket } from 'node:net';
import type { LocalReplica } from '@lockstep/replica';
import { describe, expect, it, onTestFinished } from 'vitest';
import { inspectConsulLocks } from '../src/local/locks/inspector.ts';
import { UNRESERVED_RECORDS_MAX } from '../src/local/prefix-scans.ts';
import { encodeTxn, NEVER_OUTDATED } from '../src/procedures/txn.ts';
import { LISTINGS_MAX, REQUESTS_BYTES_MAX } from '../src/session/http.ts';
import { leaseOfSession } from '../src/state/keyspaces.ts';
import { type Operation, operation } from '../src/state/operation.ts';
import { BODY_BYTES_MAX } from '../src/wire/errors.ts';
import { apply, openPort } from './open-port.ts';

const PATIENT = { timeout: 60_000, interval: 10 };
const LONG = UNRESERVED_RECORDS_MAX + 2000;

const put = (key: string, value: string): string =>
  `PUT /v1/kv/${key} HTTP/1.1\r\nHost: a\r\nContent-Length: ${value.length}\r\n\r\n${value}`;
const clientsIn = (replica: LocalReplica) => [...replica.clients!.all()];
const requestsOf = (replica: LocalReplica): number =>
  clientsIn(replica).reduce((sum, { requests }) => sum + requests, 0);
const write = (replica: LocalReplica, operations: Operation[]) =>
  apply(replica, encodeTxn({ seen: NEVER_OUTDATED, operations }));
const numbered = (i: number): string => `a/${String(i).padStart(6, '0')}`;
const fill = (replica: LocalReplica) =>
  write(
    replica,
    Array.from({ length: LONG }, (_, i) => operation('set', numbered(i))),
  );

/** The statuses of a connection's first replies. Each ends with `true`, unless it is an error. */
async function statuses(socket: Socket, count: number): Promise<string[]> {
  let text = '';
  for await (const chunk of socket) {
    text += chunk;
    const found = text.match(/(?<=HTTP\/1\.1 )\d{3}/g) ?? [];
    if (found.length === count) return found;
  }
  return ['closed'];
}

describe('beside a client that writes too much', () => {
  it('a lock overtakes the writes, which all succeed in their order', async () => {
    const { ask, entry, json, raw, replica, session } = await openPort();
    const id = await session();
    await ask('PUT kv/warm');
    const [first, before] = [replica.state.revision, requestsOf(replica)];
    replica.setContact(false);
    const careless = Array.from({ length: 10 }, (_, c) =>
      raw(
        Array.from({ length: 100 }, (_, i) => put(`c/${c}/${100 + i}`, 'v'.repeat(4000))).join(''),
      ),
    );
    await expect.poll(() => requestsOf(replica), PATIENT).toBe(before + 1000);
    expect((await ask('GET status/peers')).status).toBe(200);
    const acquired = ask(`PUT kv/lock?acquire=${id}`);
    await expect.poll(() => requestsOf(replica), PATIENT).toBe(before + 1002);
    replica.setContact(true);
    expect((await acquired).text).toBe('true');
    expect((await entry('lock')).ModifyIndex - first).toBeLessThan(100);
    const all = await Promise.all(careless.map((socket) => statuses(socket, 100)));
    expect(all.flat()).toEqual(Array(1000).fill('200'));
    const indexes = (await json('GET kv/c/3/?recurse')).map((one) => one.ModifyIndex);
    expect(indexes).toEqual([...indexes].sort((a, b) => a - b));
  });

  it('a delete does not overtake the put before it on its connection', async () => {
    const { ask, raw } = await openPort();
    const socket = raw(`${put('a', 'v')}DELETE /v1/kv/a HTTP/1.1\r\nHost: a\r\n\r\n`);
    expect(await statuses(socket, 2)).toEqual(['200', '200']);
    expect((await ask('GET kv/a')).status).toBe(404);
  });

  it('large values wait unread, and none is refused for lack of memory', async () => {
    const { raw, replica } = await openPort();
    const count = REQUESTS_BYTES_MAX / BODY_BYTES_MAX + 20;
    const request = Buffer.from(put('a', 'v'.repeat(BODY_BYTES_MAX)));
    replica.setContact(false);
    const sockets = Array.from({ length: count }, () => raw(request));
    await expect.poll(() => requestsOf(replica), PATIENT).toBe(count);
    replica.setContact(true);
    const all = await Promise.all(sockets.map((socket) => statuses(socket, 1)));
    expect(all.flat()).toEqual(Array(count).fill('200'));
  });
});

describe('a long list', () => {
  const asked = {
    recurse: ['GET kv/a/?recurse', ''],
    txn: ['PUT txn', [{ KV: { Verb: 'get-tree', Key: 'a/' } }]],
  } as const;

  it.each(['recurse', 'txn'] as const)(
    'by %s lets writes pass, and shows one revision',
    async (way) => {
      const { ask, clock, replica } = await openPort();
      await fill(replica);
      const first = replica.state.revision;
      clock.readingMs = 1;
      let isListing = true;
      onTestFinished(() => {
        isListing = false;
      });
      replica.setContact(false);
      const listed = ask(asked[way][0], asked[way][1]);
      await expect.poll(() => requestsOf(replica), PATIENT).toBe(1);
      replica.setContact(true);
      // Each transaction replaces a key at either end by one at the other end.
      const moving = (async () => {
        for (let i = 0; isListing && i < 1000; i++) {
          await write(replica, [
            operation('delete', numbered(i)),
            operation('set', `a/z${1000 + i}`),
            operation('delete', numbered(LONG - 1 - i)),
            operation('set', `a/-${1000 + i}`),
          ]);
        }
      })();
      const { text, index } = await listed;
      isListing = false;
      await moving;
      const entries =
        way === 'txn' ? JSON.parse(text).Results.map(({ KV }) => KV) : JSON.parse(text);
      const moves = Math.max(...entries.map(({ ModifyIndex }) => ModifyIndex)) - first;
      expect(moves).toBeGreaterThan(1);
      expect(entries.map(({ Key }) => Key)).toEqual([
        ...Array.from({ length: moves }, (_, i) => `a/-${1000 + i}`),
        ...Array.from({ length: LONG - 2 * moves }, (_, i) => numbered(moves + i)),
        ...Array.from({ length: moves }, (_, i) => `a/z${1000 + i}`),
      ]);
      if (way === 'recurse') expect(index).toBe(first + moves);
    },
  );

  it('is answered after a renewal and a short read that came later, also many at once', async () => {
    const { ask, clock, replica, session } = await openPort();
    await fill(replica);
    const id = await session();
    const order: string[] = [];
    const note = async (name: string, line: string) => {
      const { status, text } = await ask(line);
      order.push(name);
      return [status, JSON.parse(text).length];
    };
    const count = 2 * LISTINGS_MAX;
    clock.readingMs = 1;
    replica.setContact(false);
    const lists = Array.from({ length: count }, () => note('list', 'GET kv/a/?keys&separator=0'));
    await expect.poll(() => requestsOf(replica), PATIENT).toBe(1 + count);
    const quiet = [
      note('quiet', `PUT session/renew/${id}`),
      note('quiet', `GET kv/${numbered(0)}`),
    ];
    await expect.poll(() => requestsOf(replica), PATIENT).toBe(3 + count);
    replica.setContact(true);
    expect(await Promise.all(quiet)).toEqual(Array(2).fill([200, 1]));
    expect(await Promise.all(lists)).toEqual(Array(count).fill([200, 1]));
    expect(order.lastIndexOf('quiet')).toBe(1);
  });

  it('frees its permit while its query waits, and when its client leaves', async () => {
    const { ask, queries, raw, replica } = await openPort();
    await fill(replica);
    const line = `GET /v1/kv/a/?keys&index=${replica.state.revision} HTTP/1.1\r\nHost: a\r\n\r\n`;
    const sockets = Array.from({ length: 2 * LISTINGS_MAX }, () => raw(line));
    await expect.poll(queries, PATIENT).toBe(sockets.length);
    await ask('PUT kv/a/new');
    for (const socket of sockets) socket.destroy();
    expect(JSON.parse((await ask('GET kv/a/?keys')).text)).toHaveLength(LONG + 1);
  });
});

describe('who is who', () => {
  it('shows a connection with its library, sessions and counts, and closes it', async () => {
    const { ask, queries, replica, session } = await openPort();
    const id = await session({ TTL: '10s' });
    await ask(`PUT session/renew/${id}`);
    const waiting = ask('GET kv/a?index=100', '', { 'User-Agent': 'worker/1.0' });
    await expect.poll(queries, PATIENT).toBe(1);
    const [client, ...others] = clientsIn(replica);
    expect(others).toEqual([]);
    expect(client).toMatchObject({ requests: 3, watches: 1 });
    expect(client!.connection).toMatchObject({ protocol: 'consul', host: '127.0.0.1' });
    expect(client!.connection.describe()).toEqual({
      library: 'worker/1.0',
      leases: [leaseOfSession(replica.state, id)],
    });
    expect(Math.min(client!.bytesIn, client!.bytesOut)).toBeGreaterThan(200);
    client!.connection.close();
    await expect(waiting).rejects.toThrow('socket hang up');
    await expect.poll(() => [client!.hasEnded, client!.watches], PATIENT).toEqual([true, 0]);
  });

  it("names a holder by its key's value, or else by its session's name", async () => {
    const { ask, replica, session } = await openPort();
    const id = await session({ Name: 'nightly', TTL: '10s' });
    await ask(`PUT kv/valued?acquire=${id}`, 'host-7');
    await ask(`PUT kv/empty?acquire=${id}`);
    const inspector = inspectConsulLocks(replica.state, undefined as never);
    const lease = { leaseHandle: leaseOfSession(replica.state, id), leaseTtlMs: 20_000 };
    expect(['valued', 'empty'].flatMap((key) => inspector.holders(key, 0))).toMatchObject([
      { identifier: 'host-7', ...lease },
      { identifier: 'nightly', ...lease },
    ]);
  });
});
