import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { expect, it, onTestFinished } from 'vitest';
import { LONG, useMember } from './harness.ts';

const member = useMember();
const duration = expect.any(Number);

function record(...events: string[]): unknown[] {
  const seen: unknown[] = [];
  for (const event of events) {
    const note = (message: unknown) => seen.push([event, message]);
    subscribe(`lockstep:${event}`, note);
    onTestFinished(() => void unsubscribe(`lockstep:${event}`, note));
  }
  return seen;
}

it('reports a failover, also when only a stream uses the connection', async () => {
  const seen = record('connect', 'failover');
  const wire = await member.wire();
  const client = await member.connect({ endpoints: [wire.address, member.address] });
  await client.config('settings/', () => 0);
  wire.reset('refuse');
  await expect.poll(() => seen).toHaveLength(3);
  await client.close();
  expect(seen).toEqual([
    ['connect', { endpoint: wire.address }],
    ['failover', { endpoint: wire.address, reason: expect.any(String) }],
    ['connect', { endpoint: member.address }],
  ]);
});

it('reports one end for each hold, and no value', async () => {
  const client = await member.connect();
  const seen = record('wait', 'grant', 'release', 'loss');
  const expectHold = (name: string, kind: string, token: number, end: string, how: object) =>
    expect(seen.splice(0)).toEqual([
      ['wait', { name, kind }],
      ['grant', { name, kind, token, waited: duration }],
      [end, { name, kind, token, held: duration, ...how }],
    ]);

  const token = await client.withLocks(['a', 'b'], LONG, (hold) => hold.token);
  expectHold('a,b', 'lock', token, 'release', { outcome: 'released' });

  const permit = await client.semaphore('pool', 2, LONG);
  await member.delete((await member.queue('pool'))[0]!.key);
  await Promise.all([permit.release(), permit.release()]);
  expectHold('pool', 'semaphore', permit.token, 'loss', { reason: 'removed' });

  const leadership = await client.campaign('boss', 'private', LONG);
  await client.close();
  expectHold('boss', 'election', leadership.token, 'loss', { reason: 'closed' });
});

it('does not publish what readSecret throws', async () => {
  const seen = record('failover');
  const secrets = [`lst_${'0'.repeat(40)}`];
  const readSecret = () => secrets.pop() ?? JSON.parse('lst_private');
  await expect(member.connect({ readSecret, timeout: 100 })).rejects.toThrow('lst_private');
  expect(seen[0]).toEqual(['failover', { endpoint: member.address, reason: 'readSecret failed' }]);
});
