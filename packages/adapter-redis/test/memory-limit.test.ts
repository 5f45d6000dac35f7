// @module-tag change

import { encodeSetMemoryLimit, encodeSetOption, QUOTA_OPTION } from '@lockstep/state-machine';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type OpenServer, openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

const LIMIT = 1_000_000;
const OOM = /^-(\w+ .*)?OOM command not allowed/;

let server: OpenServer;
let client: RawClient;
const call = (line: string): Promise<string> => client.call(...line.split(' '));
const memory = (): number => server.replica.state.memoryBytes;

function setLimit(bytes: number): void {
  server.replica.submit(encodeSetMemoryLimit(bytes));
  server.replica.step();
}

/** Brings the store just over its limit. */
const fill = (): Promise<string> => client.call('SET', 'ballast', 'x'.repeat(LIMIT - memory()));

beforeEach(async () => {
  server = await openServer();
  client = await RawClient.open(server.port);
  setLimit(LIMIT);
});

afterEach(async () => {
  client.close();
  await server.close();
});

describe('a store at its memory limit', () => {
  const LONG = 'y'.repeat(200);

  it.each([
    'SET new v',
    `SET text ${LONG}`,
    `APPEND text ${LONG}`,
    'SETRANGE text 100000 x',
    `RENAME text ${LONG.repeat(1000)}`,
    'HSET hash other 1',
    'SADD large other',
    'LOCK ACQUIRE new me PX 1000',
  ])('refuses write %# and changes nothing', async (line) => {
    await call('SET text v');
    await call('HSET hash field 1');
    await client.call('SADD', 'large', ...Array.from({ length: 300 }, (_, i) => `m${i}`));
    await fill();
    const before = [memory(), server.replica.state.revision];
    expect(await call(line)).toMatch(OOM);
    expect([memory(), server.replica.state.revision]).toEqual(before);
    await call('DEL ballast');
    expect(await call(line)).not.toMatch(OOM);
  });

  it.each([LIMIT, LIMIT / 2])('renews and releases locks under a limit of %i', async (limit) => {
    const token = await call('LOCK ACQUIRE lock me PX 5000');
    await call('SET redlock me NX PX 5000');
    await call('HSET redisson me 1');
    await fill();
    setLimit(limit);
    expect(await call('LOCK ACQUIRE lock me PX 5000')).toBe(token);
    expect(await call('LOCK EXTEND lock me PX 9000')).toBe(':1\r\n');
    const extend = "return redis.call('SET', 'redlock', 'me', 'PX', 9000)";
    expect(await client.call('EVAL', extend, '0')).toBe('+OK\r\n');
    const unlock =
      "redis.call('HINCRBY', 'redisson', 'me', -1) redis.call('DEL', 'redisson') " +
      "return redis.call('SET', 'latch', 1, 'PX', 9000)";
    expect(await client.call('EVAL', unlock, '0')).toBe('+OK\r\n');
    expect(await call('LOCK RELEASE lock me')).toBe(':1\r\n');
  });

  it.each<[string, (n: number) => string[]]>([
    ['scripts', (n) => ['SCRIPT', 'LOAD', `return '${n}${LONG}'`]],
    ['users', (n) => ['ACL', 'SETUSER', `user${n}`, `~${LONG}`]],
    ['fences', (n) => ['GUARD', 'HIGH', `${n}${LONG}`, '1', 'DEL', 'nothing']],
    ['small appends', () => ['APPEND', 'text', 'x'.repeat(30)]],
  ])('lets %s take no more than a reserve', async (_, command) => {
    await call('SET text v');
    await fill();
    let reply = '';
    for (let n = 0; n < 5000 && !OOM.test(reply); n++) reply = await client.call(...command(n));
    expect(reply).toMatch(OOM);
    expect(memory()).toBeLessThan(1.11 * LIMIT);
    expect(await call('DEL ballast')).toBe(':1\r\n');
  });

  it('stops short commands that write much within one entry', async () => {
    const writes = Array.from({ length: 100 }, (_, i) => `SETRANGE k${i} 100000 x\r\n`);
    client.write(writes.join(''));
    await expect.poll(() => server.replica.state.outOfSpace).toBe(true);
    expect(memory()).toBeLessThan(1.2 * LIMIT);
  });

  it('gets the memory of a deleted collection back without further commands', async () => {
    const empty = memory();
    await client.call('SADD', 'large', ...Array.from({ length: 2500 }, (_, i) => `m${i}`));
    await call('DEL large');
    for (let i = 0; i < 5; i++) {
      server.clock.advance(10);
      server.replica.tick();
    }
    expect(memory()).toBeLessThan(empty + 1000);
  });
});

it('refuses at feature level 2 exactly what release 0.2.0 refuses', async () => {
  const older = await openServer({}, undefined, 2);
  const own = await RawClient.open(older.port);
  await own.call('SET', 'k', 'v');
  older.replica.submit(encodeSetOption(QUOTA_OPTION.name, 1));
  older.replica.step();
  expect(await own.call('SET', 'k', 'v', 'XX')).toMatch(OOM);
  expect(await own.call('RENAME', 'k', 'k'.repeat(1000))).toBe('+OK\r\n');
  own.close();
  await older.close();
});
