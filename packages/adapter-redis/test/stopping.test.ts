import { expect, it, onTestFinished, vi } from 'vitest';
import { openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

const GRACE_MS = 400;

it.each([
  ['BRPOP q 0', 'LPUSH q job', 'LLEN q'],
  ['BLMOVE q taken RIGHT LEFT 0', 'LPUSH q job', 'LLEN q'],
  ['BZPOPMIN q 0', 'ZADD q 1 job', 'ZCARD q'],
  ['XREAD BLOCK 0 STREAMS q 0', 'XADD q * job 1', 'XLEN q'],
])('a stopping member gives %s no job, and serves its other connection', async (pop, add, size) => {
  const server = await openServer();
  onTestFinished(server.close);
  const open = () => RawClient.open(server.port);
  const [waiting, late, other] = await Promise.all([open(), open(), open()]);
  await late.call('PING');
  waiting.write(`${pop}\r\n`);
  await expect.poll(() => other.call('INFO', 'clients')).toContain('blocked_clients:1');

  const timers = vi.spyOn(server.clock, 'setTimer');
  const drained = new Promise<void>((done) => server.handle.drain(done));
  late.write(`${pop}\r\n`);
  await other.call(...add.split(' '));
  expect(await other.call(...size.split(' '))).toBe(':1\r\n');
  timers.mock.calls.find(([ms]) => ms === GRACE_MS)![1]();
  await drained;
  for (const worker of [waiting, late]) expect(await worker.next()).not.toContain('job');
});

it('a stopping member with slow commits delivers a job, and lets the worker record it', async () => {
  const server = await openServer();
  onTestFinished(server.close);
  const open = () => RawClient.open(server.port);
  const [worker, other] = await Promise.all([open(), open()]);
  worker.write('BRPOP q 0\r\n');
  await expect.poll(() => other.call('INFO', 'clients')).toContain('blocked_clients:1');

  server.replica.setContact(false);
  const submit = vi.spyOn(server.replica, 'submit');
  other.write('LPUSH q job\r\n');
  await expect.poll(() => submit.mock.calls.length).toBe(1);
  server.handle.drain(() => {});
  server.clock.advance(GRACE_MS);
  server.replica.setContact(true);

  expect(await worker.next()).toContain('job');
  expect(await other.next()).toBe(':1\r\n');
  expect(await other.call('HSET', 'unacked', 'tag', 'job')).toBe(':1\r\n');
});
