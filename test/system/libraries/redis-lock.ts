// A user's program: three members on the engine in its own folder serve a Redis client.
// It is copied there, and takes three peer ports and three client ports.
import { setTimeout as sleep } from 'node:timers/promises';
import { redisAdapter } from '@lockstep/adapter-redis';
import { nodeClock, nodeRandom, openNodeMember } from '@lockstep/replica/node';
import { Redis } from 'ioredis';
import { FixedLeader } from '../../../packages/replica/test/fixed-leader.ts';

const addresses = process.argv.slice(2).map((port) => `127.0.0.1:${port}`);
const engines: FixedLeader[] = [];

async function start(member: number): Promise<Redis> {
  const { replica } = await openNodeMember({
    cluster: 'own-engine',
    peers: addresses.slice(0, 3),
    member,
    directory: `n${member}`,
    extensions: [redisAdapter.extension],
    createEngine: (config) => {
      const engine = new FixedLeader(config);
      engines.push(engine);
      return engine;
    },
    onFatal: (error) => {
      throw error;
    },
  });
  const address = addresses[member + 2]!;
  await new Promise((resolve, reject) => {
    const options = { replica, address, clock: nodeClock, random: nodeRandom };
    redisAdapter.open(options, (error, open) => (open ? resolve(open) : reject(error)));
  });
  // A member refuses clients until its cluster has formed.
  const signal = AbortSignal.timeout(90_000);
  while (!(replica.serving && replica.inContact)) await sleep(50, undefined, { signal });
  return new Redis(`redis://${address}`);
}

const [alice, bob, reader] = await Promise.all([start(1), start(2), start(3)]);
const acquire = (client: Redis, owner: string) =>
  client.call('LOCK', 'ACQUIRE', 'job', owner, 'EX', 600);
const write = (client: Redis, token: unknown, value: string) =>
  client.call('GUARD', 'job', `${token}`, 'SET', 'result', value).catch((error) => error.message);

const first = await acquire(alice, 'alice');
const whileHeld = await acquire(bob, 'bob');
await alice.call('LOCK', 'RELEASE', 'job', 'alice');
const second = await acquire(bob, 'bob');
const current = await write(bob, second, 'by bob');
const stale = await write(alice, first, 'by alice');
const result = await reader.get('result');
const commits = engines.map(({ commit }) => commit);
const report = { first, whileHeld, second, current, stale, result, commits };
process.stdout.write(JSON.stringify(report), () => process.exit());
