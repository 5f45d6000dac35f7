import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { expect, it, onTestFinished } from 'vitest';
import { openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

const ELECTION_MS = 1000;

async function open(port: 'address' | 'clusterAddress' | 'sentinelAddress') {
  const options = { address: undefined, [port]: '127.0.0.1:0' };
  const server = await openServer(options, undefined, FEATURE_LEVEL, FEATURE_LEVEL, {
    electionTimeoutMs: ELECTION_MS,
  });
  onTestFinished(() => server.close());
  return { ...server, client: await RawClient.open(server.port) };
}

it.each([
  ['address', /^-MASTERDOWN /],
  ['clusterAddress', /^\+PONG/],
] as const)(
  'at the %s, the role survives an election but not a lost quorum, when PING gets %s',
  async (port, cutOffReply) => {
    const { replica, clock, client } = await open(port);
    replica.setContact(false);
    clock.advance(2.5 * ELECTION_MS);
    expect(await client.call('PING')).toBe('+PONG\r\n');
    if (port === 'address') expect(await client.call('INFO')).toContain('role:master');

    clock.advance(ELECTION_MS);
    expect(await client.call('PING')).toMatch(cutOffReply);
    expect(await client.call('INFO')).toMatch(/role:slave.*master_link_status:down/s);
    expect(await client.call('ROLE')).toMatch(/slave.*connect\r\n/s);

    replica.setContact(true);
    expect(await client.call('PING')).toBe('+PONG\r\n');
    expect(await client.call('INFO')).toContain('role:master');

    // Each outage has its own grace.
    replica.setContact(false);
    expect(await client.call('PING')).toBe('+PONG\r\n');
  },
);

it('a Sentinel answers PING without a quorum', async () => {
  const { replica, clock, client } = await open('sentinelAddress');
  replica.setContact(false);
  clock.advance(10 * ELECTION_MS);
  expect(await client.call('PING')).toBe('+PONG\r\n');
  expect(await client.call('SENTINEL', 'CKQUORUM', 'mymaster')).toMatch(/^-NOQUORUM /);
});
