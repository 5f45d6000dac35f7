// @module-tag change

import { expect, it, onTestFinished, vi } from 'vitest';
import { keyspaceOf } from '../src/state/keyspaces.ts';
import type { ScanIndex } from '../src/state/scan.ts';
import { NAMES_MAX, OVER_BUDGET } from '../src/wire/errors.ts';
import { ReplyWriter } from '../src/wire/reply-writer.ts';
import { connected } from './connected.ts';
import { ManualClock, nodeScheduler } from './node-ports.ts';
import { openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

async function connect(options: Parameters<typeof openServer>[0] = {}, level?: number) {
  const server = await openServer(options, undefined, level);
  const clients = [await RawClient.open(server.port), await RawClient.open(server.port)] as const;
  onTestFinished(() => {
    for (const client of clients) client.close();
    return server.close();
  });
  return clients;
}

const numbers = (count: number, from = 0) => Array.from({ length: count }, (_, i) => `${from + i}`);
const SLOW = `*${'a'.repeat(100)}b`;
const LONG = 'a'.repeat(20_000);

it('serves others in the middle of a pipeline that takes long', async () => {
  const clock = new ManualClock();
  let nowMs = 0;
  clock.monotonicMs = () => nowMs++;
  const [hasty, other] = await connect({ sharedClock: clock, scheduler: nodeScheduler });
  hasty.write(`${'PING\r\n'.repeat(1000)}CLIENT SETNAME done\r\n`);
  await hasty.next();
  expect(await other.call('CLIENT', 'LIST')).not.toContain('name=done');
  for (let i = 1; i < 1000; i++) await hasty.next();
  expect(await hasty.next()).toBe('+OK\r\n');
});

it.each([
  ['arguments', 8, ['PING'], ['EXISTS', ...numbers(NAMES_MAX)]],
  ['arguments', 9, ['PING'], ['BLPOP', ...numbers(NAMES_MAX)]],
  ['watched keys', 9, ['WATCH', 'a', 'b'], ['WATCH', ...numbers(NAMES_MAX - 1)]],
  ['subscriptions', 8, ['PSUBSCRIBE', 'a', 'b'], ['SUBSCRIBE', ...numbers(NAMES_MAX - 1)]],
])('refuses too many %s at level %i', async (what, level, before, words) => {
  const [client] = await connect({}, level);
  await client.call(...before);
  if (what === 'subscriptions') await client.next();
  expect(await client.call(...words)).toContain(`more than ${NAMES_MAX} ${what}`);
});

it.each([
  ['GET k', 10_001, 8],
  [`EXISTS ${numbers(5000).join(' ')}`, 10, 8],
  [`EXISTS${' k'.repeat(25_000)}`, 40, 9],
  ['COMMAND', 17, 9],
])('refuses a MULTI that holds too much (%#)', async (line, count, level) => {
  const [client] = await connect({}, level);
  client.write(`MULTI\r\n${`${line}\r\n`.repeat(count)}`);
  for (let i = 0; i < count; i++) if ((await client.next())[0] !== '+') expect.fail(`at ${i}`);
  expect(await client.next()).toContain('in MULTI would hold up others');
  expect(await client.call('EXEC')).toContain('EXECABORT');
});

it('closes the subscriber whose patterns take too long, and serves the others', async () => {
  const [costly, other] = await connect();
  await costly.call('PSUBSCRIBE', SLOW, 'a*');
  await other.call('HELLO', '3');
  await other.call('PSUBSCRIBE', 'a*');
  expect(await other.call('PUBLISH', LONG, 'm')).toBe(':1\r\n');
  expect(await other.next()).toContain('pmessage');
  await costly.whenClosed();
});

it('gives a subscriber its steps anew in each transaction', async () => {
  const [listener, other] = await connect();
  await listener.call('PSUBSCRIBE', SLOW);
  for (let i = 0; i < 3; i++) await other.call('PUBLISH', LONG.slice(0, 10_000), 'm');
  expect(await listener.call('PING')).toContain('pong');
});

it('copies a message for many patterns only as fast as the subscriber reads', async () => {
  const [client, other] = await connect();
  for (let i = 1; i <= 300; i++) await client.call('PSUBSCRIBE', '*'.repeat(i));
  const write = vi.spyOn(ReplyWriter.prototype, 'write');
  onTestFinished(() => write.mockRestore());
  const copies = () => write.mock.calls.filter(([reply]) => reply === 'pmessage').length;
  client.pause();
  expect(await other.call('PUBLISH', 'c', 'm'.repeat(1 << 20))).toBe(':300\r\n');
  for (let i = 0; i < 100; i++) await other.call('PING');
  expect(copies()).toBeLessThan(100);
  expect(await other.call('PUBSUB', 'NUMPAT')).toBe(':300\r\n');
  for (let i = 0; i < 30; i++) await other.call('PUBLISH', 'c', 'm'.repeat(1 << 20));
  await expect.poll(() => other.call('PUBSUB', 'NUMPAT'), { timeout: 30_000 }).toBe(':0\r\n');
});

it("bounds what a user's patterns take: in a command, a script and the news", async () => {
  const [user, other] = await connect();
  await other.call('ACL', 'SETUSER', 'u', 'on', '>p', '+@all', `~${SLOW}`, '~a*');
  await user.call('HELLO', '3', 'AUTH', 'u', 'p');
  expect(await user.call('GET', LONG)).toContain('NOPERM checking the rules');
  const script = "for i = 1, 50 do redis.call('get', ARGV[1]) end";
  expect(await user.call('EVAL', script, '0', LONG.slice(0, 1000))).toContain(OVER_BUDGET);
  await user.call('CLIENT', 'TRACKING', 'ON', 'BCAST');
  await other.call('SET', LONG, '1');
  await user.whenClosed();
});

it.each([
  [1, '0'],
  [2, 'not 0'],
])('at level %i SCAN with a huge COUNT ends at cursor %s', async (level, cursor) => {
  const [client] = await connect({}, level);
  await client.call('MSET', ...numbers(10_001).flatMap((key) => [key, '']));
  const reply = await client.call('SCAN', '0', 'COUNT', '999999', 'MATCH', 'x');
  expect(reply.split('\r\n')[2] === '0').toBe(cursor === '0');
});

it('cuts long words for MONITOR and long names for CLIENT LIST', async () => {
  const [monitor, other] = await connect();
  await other.call('CLIENT', 'SETNAME', LONG);
  expect((await other.call('CLIENT', 'INFO')).length).toBeLessThan(1000);
  await monitor.call('MONITOR');
  await other.call('EXISTS', '\xff"\n', LONG.repeat(4));
  expect(await monitor.next()).toMatch(/"\\xff\\"\\n" "a{128}\.\.\. \(79872 more bytes\)"/);
});

it('has the very index back after a flush that was undone', async () => {
  const { server, client } = await connected();
  await client.call('SET', 'k', 'v');
  const index = server.replica.state.index<ScanIndex>(keyspaceOf(0));
  const changed = vi.spyOn(index, 'changed');
  const script = "redis.call('flushdb') redis.call('set', 'new', 1) while true do end";
  expect(await client.call('EVAL', script, '0')).toContain(OVER_BUDGET);
  expect(await client.call('KEYS', '*')).toBe('*1\r\n$1\r\nk\r\n');
  expect(changed).not.toHaveBeenCalled();
});

it('lets a thousand share a lock, and the next one in when one of them leaves', async () => {
  const [client, late] = await connect();
  const ask = (owner: string) => ['LOCK', 'ACQUIRE', 'l', owner, 'PX', '9000', 'SHARED'];
  const tokens = await Promise.all(numbers(1001).map((owner) => client.call(...ask(owner))));
  expect(tokens).toEqual([...Array(1000).fill(':2\r\n'), '$-1\r\n']);
  late.send(...ask('late'), 'BLOCK', '0');
  await expect.poll(() => client.call('LOCK', 'QUEUE', 'l')).toContain('late');
  await client.call('LOCK', 'RELEASE', 'l', '0');
  expect(await late.next()).toBe(':2\r\n');
  expect(await client.call('GET', 'l')).toContain(`\n${numbers(999, 1).join(',')},late\r\n`);
});

it('lets the only holder of a shared lock keep it, however long its name', async () => {
  const [client] = await connect();
  const claim = ['l', 'o'.repeat(40_000), 'PX', '9000'];
  const token = await client.call('LOCK', 'ACQUIRE', ...claim, 'SHARED');
  expect(await client.call('LOCK', 'EXTEND', ...claim)).toBe(':1\r\n');
  expect(await client.call('LOCK', 'ACQUIRE', ...claim, 'SHARED')).toBe(token);
});
