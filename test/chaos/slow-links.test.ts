// @module-tag release

// Real members behind a narrow link. The simulator's test of the same name checks the times.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterEach, expect, it } from 'vitest';
import { Cluster, MAIN, type Member } from '../support/cluster.ts';
import { reportFigure } from '../support/figures.ts';
import { freePort } from '../support/ports.ts';
import { previousBuild } from '../support/previous-build.ts';
import { Redis } from '../support/redis.ts';
import { isLong } from '../support/rounds.ts';
import { until } from '../support/until.ts';
import { PeerNetwork } from './peer-network.ts';

const MB = 1_000_000;
const TIMEOUT_MS = 400_000;
let network: PeerNetwork;
let cluster: Cluster;

async function start(count: number, main = MAIN): Promise<Member> {
  network = new PeerNetwork();
  cluster = await Cluster.start(count, [], {
    main,
    peerProxy: async (_, port) => network.proxy(port, await freePort()),
  });
  return cluster.leader();
}

afterEach(async () => {
  await cluster.stop();
  await network.close();
});

async function store(member: Member, count: number, bytes: number): Promise<void> {
  const redis = await Redis.open(member.ports.redis);
  for (let i = 0; i < count; i++) await redis.call('SET', `key-${i}`, 'x'.repeat(bytes));
  redis.close();
}

async function awaitData(member: Member, bytes: number, kbits: number): Promise<void> {
  await until(() => network.narrowBytes > 0, TIMEOUT_MS / 2);
  const startMs = performance.now();
  const hasData = async (): Promise<boolean> => {
    if (network.narrowBytes > 3 * bytes) return true;
    return ((await member.status())?.self.liveBytes ?? 0) > bytes && member.healthy();
  };
  await until(hasData, TIMEOUT_MS / 2, () => member.output);
  expect(network.narrowBytes).toBeLessThan(1.5 * bytes);
  const allowedMs = (1.5 * bytes * 8) / kbits + 10_000;
  reportFigure('slow link: share of the allowed time', (performance.now() - startMs) / allowedMs);
}

it.each([[1500, 20], ...(isLong ? [[256, 300]] : [])] as [number, number][])(
  'a learner gets 3 MB over %i kbit/s and %i ms',
  async (kbits, roundTripMs) => {
    const leader = await start(1);
    await store(leader, 60, 50_000);
    const learner = await cluster.newcomer();
    const add = ['member', 'add', learner.name, '--peer', `127.0.0.1:${learner.peerPort}`];
    const admin = ['--admin', `127.0.0.1:${leader.ports.admin}`];
    await promisify(execFile)(process.execPath, [MAIN, ...add, ...admin]);
    network.narrow(1, 2, kbits * 1000, roundTripMs);
    cluster.admit(learner);
    learner.start();
    await awaitData(learner, 3 * MB, kbits);
  },
  TIMEOUT_MS,
);

// A busy machine causes elections too.
it.runIf(isLong)(
  'an entry that takes half a minute causes no election',
  async () => {
    const leader = await start(2);
    const follower = await cluster.follower();
    const { term } = (await leader.status())!.self;
    network.narrow(1, 2, 256_000, 300);
    // The client's request times out, with an unknown outcome.
    await Promise.all([store(leader, 1, MB).catch(() => {}), awaitData(follower, MB, 256)]);
    expect((await leader.status())!.self).toMatchObject({ role: 'leader', term });
  },
  TIMEOUT_MS,
);

it.runIf(isLong)(
  'the previous release and this one exchange large frames in both directions',
  async () => {
    const upgraded = await start(2, previousBuild().main!);
    await upgraded.stop('SIGTERM');
    upgraded.main = MAIN;
    upgraded.start();
    await cluster.allHealthy();
    network.narrow(1, 2, 20_000_000, 20);
    await store(await cluster.follower(), 3, MB);
    expect(new Set(await cluster.stateHashes()).size).toBe(1);
    expect((await upgraded.status())!.self.liveBytes).toBeGreaterThan(3 * MB);
  },
  TIMEOUT_MS,
);
