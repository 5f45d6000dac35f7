// @module-tag search

// Third-party clients keep short locks through the noises of the neighbours benchmark.
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { ACCIDENT_NOISES } from '../../../tools/bench/src/neighbours/accident-noises.ts';
import { FLEET_NOISES } from '../../../tools/bench/src/neighbours/fleet-noises.ts';
import { CarelessClient, type Noise } from '../../../tools/bench/src/neighbours/noise.ts';
import { NOISES } from '../../../tools/bench/src/neighbours/noises.ts';
import { REPORT_NOISES } from '../../../tools/bench/src/neighbours/report-noises.ts';
import { isLong } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';
import { Command } from '../consul/command.ts';
import { CONSUL, ConsulCluster, clientEnvironment, testsWithFile } from '../consul/servers.ts';
import { ETCDCTL_NEWEST } from '../etcd-targets.ts';
import { LARGEST_MULTI, LONG_REQUESTS } from './long-requests.ts';

const FLEETS = [...FLEET_NOISES, ...REPORT_NOISES, ...ACCIDENT_NOISES];

interface Mix {
  readonly name: string;
  readonly noises: readonly Noise[];
  readonly noiseMs: number;
  /** The noise's connections are divided among all members. */
  readonly isEverywhere?: boolean;
  /** The holders then use a follower, and the leader is killed after half of the time. */
  readonly failsOver?: boolean;
  /** Default: 5. The others are the safe leases of docs/operations/sharing.md. */
  readonly leaseSeconds?: number;
}

const everywhere = (noise: Noise, more?: Partial<Mix>): Mix => ({
  name: `${noise.id} at all members${more?.failsOver ? ', and a failover' : ''}`,
  noises: [noise],
  noiseMs: 12_000,
  isEverywhere: true,
  ...more,
});

const HARDEST: readonly Mix[] = [
  {
    name: 'all noises but the fleets together',
    noises: NOISES.filter((one) => !FLEETS.includes(one)),
    noiseMs: 60_000,
  },
  ...LONG_REQUESTS.map((one) => everywhere(one, { failsOver: true, leaseSeconds: 6 })),
  everywhere(LARGEST_MULTI, { failsOver: true, leaseSeconds: 12, noiseMs: 30_000 }),
];
const OTHERS: readonly Mix[] = [
  ...FLEETS.map((one) => ({ name: one.id, noises: [one], noiseMs: 7000 })),
  ...NOISES.filter(({ at }) => at === undefined).map((one) => everywhere(one, { failsOver: true })),
  ...LONG_REQUESTS.map((one) => everywhere(one)),
];
const MIXES = process.env.LOCKSTEP_NOISES === 'few' ? HARDEST : [...HARDEST, ...OTHERS];
const EXTRA_MS = 60_000;
const HOLDER = fileURLToPath(new URL('./holder.py', import.meta.url));
const python = (library: string): string => join(TOOLS, library, 'bin', 'python');
const isInstalled = [CONSUL, python('kazoo'), python('redis-py'), ETCDCTL_NEWEST ?? ''].every(
  testsWithFile,
);

it.runIf(isLong && isInstalled).each(MIXES.map((mix) => [mix.name, mix] as const))(
  'etcdctl, kazoo, redis-py and consul lock keep their locks through %s',
  async (_, { noises, noiseMs, isEverywhere, failsOver, leaseSeconds = 5 }) => {
    const members = await ConsulCluster.start(3);
    onTestFinished(() => members.stop());
    const leader = await members.cluster.leader();
    const follower = await members.cluster.follower();
    const portOf = ({ protocol, at }: Noise, member = at === 'follower' ? follower : leader) => {
      if (protocol !== 'consul') return member.ports[protocol];
      return Number(members.addressOf(member).split(':')[1]);
    };
    const term = async () => (await leader.status())?.self.term;

    for (const noise of new Map(noises.map((one) => [one.prepare, one])).values()) {
      await noise.prepare?.(portOf(noise));
    }
    const careless = new Map<string, CarelessClient>();
    const atLeader = new Set<string>();
    for (const noise of noises) {
      const places = isEverywhere ? members.cluster.members : [undefined];
      const connections = Math.ceil((noise.connections ?? 1) / places.length);
      for (const [i, member] of places.entries()) {
        const id = `${noise.id} ${i}`;
        careless.set(
          id,
          await CarelessClient.open({ ...noise, connections }, portOf(noise, member)),
        );
        if (member === leader) atLeader.add(id);
      }
    }
    onTestFinished(() => {
      for (const client of careless.values()) client.close();
    });

    // The holders use the member that has most of the noise. `consul lock` has a fixed TTL of 15 s.
    const used = failsOver ? follower : leader;
    const fault = failsOver ? 'failover' : 'none';
    const options = { stdio: 'pipe', env: clientEnvironment(members.addressOf(used)) } as const;
    const etcdctl = [ETCDCTL_NEWEST!, '--endpoints', `127.0.0.1:${used.ports.etcd}`];
    const etcdHolder = new Command(
      [...etcdctl, 'lock', '--ttl', `${leaseSeconds}`, 'kept'],
      options,
    );
    const others = [
      [python('kazoo'), HOLDER, 'kazoo', `${used.ports.zookeeper}`, `${leaseSeconds}`, fault],
      [python('redis-py'), HOLDER, 'redis-py', `${used.ports.redis}`, `${leaseSeconds}`],
      [CONSUL, 'lock', '-pass-stdin', '-child-exit-code', 'kept', 'echo held; cat'],
    ].map((words) => new Command(words, options));
    await Promise.all([etcdHolder.prints('kept/'), ...others.map((one) => one.prints('held'))]);
    const termBefore = await term();
    expect(termBefore).toBeGreaterThan(0);

    for (const client of careless.values()) client.start();
    await sleep(noiseMs / 2);
    if (failsOver) {
      await leader.stop();
      for (const id of atLeader) careless.get(id)!.close();
      for (const id of atLeader) careless.delete(id);
    }
    await sleep(noiseMs / 2);
    // A round of all connections can outlast the minute. Each noise goes on until it has had a turn.
    const errors: string[] = [];
    for (let ms = 0; careless.size > 0 && ms < EXTRA_MS; ms += 1000) {
      for (const [id, one] of careless) {
        if (one.firstError !== undefined) errors.push(`${id}: ${one.firstError}`);
        else if (one.answered === 0) continue;
        one.close();
        careless.delete(id);
      }
      await sleep(1000);
    }
    const unserved = [...careless.keys()];
    for (const client of careless.values()) client.close();

    for (const holder of [etcdHolder, ...others]) {
      expect.soft(holder.process.exitCode, holder.output).toBe(null);
    }
    const keys = new Command([...etcdctl, 'get', '--prefix', '--keys-only', 'kept/'], options);
    expect.soft((await keys.succeeds()).trim()).toBe(etcdHolder.stdout.split('\n')[0]);
    etcdHolder.process.kill('SIGINT');
    for (const holder of others) holder.process.stdin!.end();
    for (const holder of [etcdHolder, ...others])
      expect.soft(await holder.ended, holder.output).toBe(0);
    if (!failsOver) expect.soft(await term()).toBe(termBefore);
    expect({ errors, unserved }).toEqual({ errors: [], unserved: [] });
  },
);
