import { expect, it } from 'vitest';
import { elementKeyspaces } from '../src/state/collections.ts';
import { connected } from './connected.ts';
import { encode } from './raw-client.ts';

it('frees a large set by and by, and a new one of its name has none of its members', async () => {
  const { server, client } = await connected();
  const members = Array.from({ length: 1000 }, (_, i) => `member-${i}`);
  await client.call('SADD', 'set', ...members);
  const kept = () => server.replica.state.size(elementKeyspaces[0]!);
  expect(kept()).toBe(1000);
  await client.call('DEL', 'set');
  expect(kept()).toBe(900 - 100);
  await client.call('SADD', 'set', 'new');
  expect(await client.call('SMEMBERS', 'set')).toBe('*1\r\n$3\r\nnew\r\n');
  let commands = 0;
  for (; kept() > 0 && commands < 20; commands++) await client.call('SET', 'k', `${commands}`);
  expect(kept()).toBe(0);
  expect(commands).toBeLessThanOrEqual(10);
});

it('frees a large list that is trimmed to nothing by and by', async () => {
  const { server, client } = await connected();
  await client.call('RPUSH', 'list', ...Array.from({ length: 1000 }, (_, i) => `${i}`));
  expect(await client.call('LTRIM', 'list', '1', '0')).toBe('+OK\r\n');
  expect(await client.call('EXISTS', 'list')).toBe(':0\r\n');
  expect(server.replica.state.size(elementKeyspaces[0]!)).toBe(900 - 100);
});

it('keeps a small hash in one record and a large one in many, with the same answers', async () => {
  const { server, client } = await connected();
  const kept = () => server.replica.state.size(elementKeyspaces[0]!);
  const fields = Array.from({ length: 300 }, (_, i) => [`f${i}`, `${i}`]);
  for (const [i, words] of fields.entries()) {
    expect(await client.call('HSET', 'hash', ...words)).toBe(':1\r\n');
    expect(await client.call('HLEN', 'hash')).toBe(`:${i + 1}\r\n`);
    if (i === 100) expect(kept()).toBe(0);
  }
  expect(kept()).toBe(300);
  expect(await client.call('HSET', 'hash', 'f7', 'x', 'new', 'y')).toBe(':1\r\n');
  expect(await client.call('HMGET', 'hash', 'f7', 'f299', 'none')).toBe(
    '*3\r\n$1\r\nx\r\n$3\r\n299\r\n$-1\r\n',
  );
  expect(await client.call('COPY', 'hash', 'copy')).toBe(':1\r\n');
  expect(await client.call('HDEL', 'hash', 'new', ...fields.map(([name]) => name!))).toBe(
    ':301\r\n',
  );
  expect(await client.call('EXISTS', 'hash')).toBe(':0\r\n');
  expect(await client.call('HGET', 'copy', 'f7')).toBe('$1\r\nx\r\n');
  expect(kept()).toBe(301);
});

it('changes a large list at any place as an array would', async () => {
  const { server, client } = await connected();
  const model = Array.from({ length: 200 }, (_, i) => `${i}`);
  await client.call('RPUSH', 'list', ...model);
  let seed = 7;
  const below = (limit: number) => {
    seed = (seed * 48271) % 2147483647;
    return seed % limit;
  };
  for (let i = 200; i < 500; i++) {
    const item = `${i}`;
    const at = below(model.length);
    const other = model[at]!;
    const kind = below(6);
    if (kind === 0) model.unshift(item);
    else if (kind === 1) model.push(item);
    else if (kind === 2) model.splice(at, 0, item);
    else if (kind === 3) model[at] = item;
    else model.splice(at, 1);
    const words = [
      ['LPUSH', 'list', item],
      ['RPUSH', 'list', item],
      ['LINSERT', 'list', 'BEFORE', other, item],
      ['LSET', 'list', `${at}`, item],
      ['LREM', 'list', '0', other],
      ['LREM', 'list', '-1', other],
    ][kind]!;
    client.send(...words);
    client.send('LRANGE', 'list', '0', '-1');
    await client.next();
    expect(await client.next()).toBe(`${encode(model)}`);
  }
  expect(server.replica.state.size(elementKeyspaces[0]!)).toBe(model.length);
});

it('keeps a large sorted set in the order of its scores', async () => {
  const { client } = await connected();
  const scores = new Map<string, number>();
  for (let i = 0; i < 1500; i++) {
    const member = `m${(i * 7919) % 1100}`;
    scores.set(member, (i * 104729) % 997);
    client.send('ZADD', 'zset', `${scores.get(member)}`, member);
    await client.next();
  }
  const order = [...scores].sort(([a, x], [b, y]) => x - y || (a < b ? -1 : 1));
  const names = order.map(([name]) => name);
  expect(await client.call('ZRANGE', 'zset', '0', '-1')).toBe(`${encode(names)}`);
  expect(await client.call('ZRANGE', 'zset', '10', '600', 'REV')).toBe(
    `${encode(names.toReversed().slice(10, 601))}`,
  );
  const between = order.filter(([, score]) => score > 100 && score <= 900);
  expect(await client.call('ZCOUNT', 'zset', '(100', '900')).toBe(`:${between.length}\r\n`);
  expect(await client.call('ZRANK', 'zset', names[777]!)).toBe(':777\r\n');
  expect(await client.call('ZREMRANGEBYRANK', 'zset', '0', '899')).toBe(':900\r\n');
  expect(await client.call('ZRANGE', 'zset', '0', '-1')).toBe(`${encode(names.slice(900))}`);
});

it('ends a set with its expiry', async () => {
  const { server, client } = await connected();
  await client.call('SADD', 'set', 'a', 'b');
  await client.call('PEXPIRE', 'set', '100');
  server.clock.advance(200);
  server.replica.tick();
  expect(await client.call('SCARD', 'set')).toBe(':0\r\n');
  expect(server.replica.state.size(elementKeyspaces[0]!)).toBe(0);
});

it('takes long members at random without doing more than it may', async () => {
  const { client } = await connected();
  const long = 'x'.repeat(60_000);
  for (let i = 0; i < 20; i++) await client.call('SADD', 'set', `${i}${long}`);
  expect(await client.call('SRANDMEMBER', 'set', '-9000')).toContain('exceeds its budget');
  await client.call('MULTI');
  await client.call('SRANDMEMBER', 'set', '-9000');
  expect(await client.call('EXEC')).toContain('exceeds its budget');
});

it.each([
  [8, 1_000_000],
  [9, 20_000],
])(
  'at level %i, undoes a command that writes too many elements for %i steps',
  async (level, steps) => {
    const options = { 'transaction-steps': steps };
    const { server, client } = await connected({}, undefined, level, level, { options });
    const items = new Array<string>(15_000).fill('x');
    expect(await client.call('RPUSH', 'list', ...items)).toContain('exceeds its budget');
    expect(await client.call('EXISTS', 'list')).toBe(':0\r\n');
    expect(server.replica.state.size(elementKeyspaces[0]!)).toBe(0);
  },
);

it('unites a set with itself twenty thousand times', async () => {
  const { client } = await connected();
  await client.call('SADD', 'set', 'a');
  const same = new Array<string>(20_000).fill('set');
  expect(await client.call('SUNION', ...same)).toBe('*1\r\n$1\r\na\r\n');
});
