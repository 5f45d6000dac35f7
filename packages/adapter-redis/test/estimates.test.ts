// @module-tag change

// What the adapter tells the scheduler about a request, beside what the request then costs.
import { expect, it, onTestFinished, vi } from 'vitest';
import { commandTable } from '../src/commands/command-table.ts';
import { EXTENTS } from '../src/commands/extents.ts';
import { connected } from './connected.ts';
import { RawClient } from './raw-client.ts';

const SIZE = 8000;
const ITEMS = Array.from({ length: SIZE }, (_, i) => `${i}`);
const PAIRS = ITEMS.flatMap((item) => [item, item]);
const RENEW = 'if redis.call("get", KEYS[1]) == ARGV[1] then return 1 end';

async function observed() {
  const { server, client } = await connected();
  const [known] = server.replica.clients.all();
  const flows = Object.getPrototypeOf(known.newFlow());
  const seen: { dataMs: number; mostMs: number; isByHolder: boolean }[] = [];
  for (const name of ['mayRun', 'maySubmit']) {
    const original = flows[name];
    const spy = vi.spyOn(flows, name).mockImplementation(function (...args) {
      const { dataMs, possibleMs = 0, isByHolder } = args[name === 'mayRun' ? 2 : 3] ?? {};
      if (dataMs !== undefined) seen.push({ dataMs, mostMs: dataMs + possibleMs, isByHolder });
      return original.apply(this, args);
    });
    onTestFinished(() => spy.mockRestore());
  }
  /** Pipelines the commands on a new connection. Returns the last estimate, and the peak cost. */
  const send = async (...commands: string[]) => {
    const other = await RawClient.open(server.port);
    onTestFinished(() => other.close());
    const wordsOf = (line) => line.split(' ').map((word) => (word === 'RENEW' ? RENEW : word));
    const replies = await Promise.all(commands.map((line) => other.call(...wordsOf(line))));
    expect(replies.at(-1), commands.at(-1)).not.toMatch(/^-/);
    return { ...seen.at(-1)!, costMs: [...server.replica.clients.all()].at(-1).recentMs };
  };
  const fill = async () => {
    await client.call('FLUSHALL');
    await client.call('ZADD', 'z', ...PAIRS);
    await client.call('HSET', 'h', ...PAIRS);
    await client.call('SADD', 's', ...ITEMS);
    await client.call('RPUSH', 'l', ...ITEMS);
  };
  return { client, send, fill };
}

it('estimates costly commands within a factor of four', async () => {
  const { send, fill } = await observed();
  await fill();
  const reads = ['SMEMBERS s', 'HGETALL h', 'SUNION s s', 'ZUNION 2 z z', 'ZRANGE z 0 -1'];
  const more = ['ZREVRANGEBYSCORE z +inf 0', 'LRANGE l 0 -1', 'SORT_RO l', 'SRANDMEMBER s -9000'];
  const copies = ['ZUNIONSTORE to 1 z', 'SINTERSTORE to s s', 'ZRANGESTORE to z 0 -1'];
  const others = ['COPY h copy', 'SORT l STORE to', 'GUARD HIGH f 1 ZUNIONSTORE to 1 z'];
  const removals = ['ZREMRANGEBYSCORE z 1 +inf', 'LTRIM l 0 0', `SPOP s ${SIZE - 1}`, 'MOVE h 1'];
  const wrong: string[] = [];
  for (const command of [...reads, ...more, ...copies, ...others, ...removals]) {
    const { mostMs, costMs } = await send(command);
    if (!(mostMs > costMs / 4 && mostMs < 4 * costMs))
      wrong.push(`${command}: ${mostMs} for ${costMs}`);
  }
  expect(wrong).toEqual([]);
});

it('sees a large key in a transaction, behind a RENAME, and in a script', async () => {
  const { send, fill } = await observed();
  await fill();
  expect((await send('MULTI', 'PING', 'ZUNIONSTORE to 1 z', 'EXEC')).dataMs).toBeGreaterThan(50);
  expect((await send('RENAME z y', 'ZUNIONSTORE to 1 y')).dataMs).toBeGreaterThan(50);
  expect((await send('EVAL return(1) 1 h')).mostMs).toBeGreaterThan(5);
});

it('takes a small part of a large key for cheap', async () => {
  const { send, fill } = await observed();
  await fill();
  const reads = [
    'ZRANGEBYSCORE z -inf +inf LIMIT 0 1',
    'ZRANGE z 0 9',
    'LRANGE l -5 -1',
    'HSCAN h 0',
  ];
  const writes = ['ZREMRANGEBYSCORE z 0 3', 'LTRIM l 1 -1', 'LPOP l', 'ZPOPMIN z 2', 'HSET h a b'];
  for (const command of [...reads, ...writes])
    expect((await send(command)).mostMs, command).toBeLessThan(0.1);
});

it('tells a holder from a contender, whatever the script', async () => {
  const { send } = await observed();
  await send('SET lock alice PX 60000', 'HSET hash bob 1', 'PEXPIRE hash 60000', 'SET plain eve');
  const isByHolder = async (...commands) => (await send(...commands)).isByHolder;
  expect(await isByHolder('EVAL RENEW 1 lock alice 5000')).toBe(true);
  expect(await isByHolder('EVAL return(1) 2 other hash 5000 bob')).toBe(true);
  expect(await isByHolder('SET lock alice IFEQ alice PX 60000')).toBe(true);
  expect(await isByHolder('MULTI', 'EVAL RENEW 1 lock alice', 'EXEC')).toBe(true);
  expect(await isByHolder('EVAL RENEW 1 lock mallory 5000')).toBe(false);
  expect(await isByHolder('EVAL RENEW 1 plain eve')).toBe(false);
});

it.each([
  'SETRANGE k Infinity x',
  'BITFIELD k SET u8 1e999 1',
  'MULTI; SET k v; SRANDMEMBER s -Infinity; EXEC',
])('serves others after the bad number in %s', async (commands) => {
  const { client } = await connected();
  const replies = commands.split('; ').map((line) => client.call(...line.split(' ')));
  expect((await Promise.all(replies)).at(-1)).toContain('-ERR');
  expect(await client.call('HSET', 'h', 'a', 'b')).toBe(':1\r\n');
});

it('has extents only for commands that exist', () => {
  const all = [...commandTable.values()].flatMap((one) => [
    one,
    ...(one.subcommands?.values() ?? []),
  ]);
  const names = all.filter(({ extent }) => extent !== undefined).map(({ name }) => name);
  expect(names.sort()).toEqual([...EXTENTS.keys()].sort());
});
