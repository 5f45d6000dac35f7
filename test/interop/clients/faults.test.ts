// @module-tag release
// @module-tag first

// The clients with their default TTL and timeout, while real members fail. All languages go through
// each fault at the same time.
import { randomUUID } from 'node:crypto';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { Member } from '../../support/cluster.ts';
import { FaultyCluster } from '../../support/faulty-cluster.ts';
import { reportFigure } from '../../support/figures.ts';
import { Relay, splice } from '../../support/relay.ts';
import { pass } from '../../support/until.ts';
import { LANGUAGES, Program } from './programs.ts';

const DEFAULT = { ttl: 15_000 };
/** Longer than the TTL. */
const FAULT_MS = 20_000;

describe('all clients', () => {
  let faulty: FaultyCluster;
  let programs: Program[];

  beforeAll(async () => {
    faulty = await FaultyCluster.start();
    programs = LANGUAGES.map(({ command }) => new Program(command));
  });
  afterEach(async () => {
    await faulty.heal();
    await Promise.all(programs.map((program) => program.cleanUp()));
  });
  afterAll(async () => {
    const errors = await Promise.all(programs.map((program) => program.stop()));
    await faulty.stop();
    // Python prints this error if the program has not set logging up.
    expect(errors.join('').replaceAll(/^Cannot campaign .*\n/gm, '')).toBe('');
  });

  const at = ({ ports }: Member): string => `127.0.0.1:${ports.etcd}`;
  const startingAt = (first: Member): string => [first, ...faulty.others(first)].map(at).join();

  /** In each language: a client with a lock name of its own, and a second client for that name. */
  async function connect(endpoints: string) {
    const all = [];
    for (const [index, program] of programs.entries()) {
      const name = randomUUID();
      const open = (to = endpoints) => program.connect(name, { endpoints: to, timeout: 10_000 });
      all.push({ language: LANGUAGES[index]!.language, client: await open(), open });
    }
    return all;
  }

  /** Takes and releases a free lock, and resolves to how long it took to get it. */
  async function cycle({ client }: Awaited<ReturnType<typeof connect>>[number]): Promise<number> {
    const [since, call] = [performance.now(), client.lock(DEFAULT)];
    await call.holds();
    const waitedMs = performance.now() - since;
    await call.endsWith('ok');
    return waitedMs;
  }

  // On a busy machine, a program's start can take longer than the default timeout.
  it('start, and take a lock', async () => {
    const endpoints = startingAt(faulty.cluster.members[0]!);
    for (const program of programs)
      await (await program.connect(randomUUID(), { endpoints })).lock().holds();
  });

  it.for([
    ['freeze', 'follower'],
    ['freeze', 'leader'],
    ['delay', 'leader'],
    ['kill', 'leader'],
  ] as const)('keep their locks and places through a %s of their %s', async ([fault, role]) => {
    const member = await faulty.cluster[role]();
    const pairs = [];
    for (const { client, open } of await connect(startingAt(member))) {
      const holder = client.lock(DEFAULT);
      await holder.holds();
      pairs.push({ holder, waiter: (await open()).lock(DEFAULT) });
    }
    await faulty.inject(fault, member);
    await pass(FAULT_MS);
    for (const { holder, waiter } of pairs) {
      expect((await waiter.seen()).tokens).toEqual([]);
      await holder.endsWith('ok');
      await waiter.holds();
    }
  });

  it('go on taking locks when their follower falls silent', async () => {
    const follower = await faulty.cluster.follower();
    const all = await connect(startingAt(follower));
    await Promise.all(all.map(cycle));
    await faulty.inject('freeze', follower);
    const loops = all.map(async (one) => {
      reportFigure('silent follower: the first lock, ms', await cycle(one));
      for (let turn = 0; turn < 20; turn++) {
        reportFigure('silent follower: a later lock, ms', await cycle(one));
        await pass(500);
      }
    });
    await Promise.all(loops);
  });

  it('leave a silent member behind a balancer, and stop in time if they know no other', async () => {
    const [silent, leader] = [await faulty.cluster.follower(), await faulty.cluster.leader()];
    let target = silent;
    const balancer = await Relay.open((client, relay) =>
      splice(client, relay.connect(target.ports.etcd)),
    );
    const balanced = (await connect(balancer.address)).map(({ client }) => client.lock(DEFAULT));
    const stranded = (await connect(at(silent))).map((one) => ({
      ...one,
      holder: one.client.lock(DEFAULT),
    }));
    for (const call of [...balanced, ...stranded.map(({ holder }) => holder)]) await call.holds();
    target = leader;
    await faulty.inject('freeze', silent);
    const takeOvers = stranded.map(async ({ holder, open }) => {
      const rival = (await open(at(leader))).lock(DEFAULT);
      await holder.reaches({ flags: 'stopping signal' });
      expect((await rival.seen()).tokens).toEqual([]);
      await rival.holds();
      await holder.endsWith('LockLostError unconfirmed');
    });
    await Promise.all([...takeOvers, pass(FAULT_MS)]);
    for (const call of balanced) await call.endsWith('ok');
    balancer.close();
  });

  it('work if every answer takes longer than a first attempt', async () => {
    let delayMs = 0;
    const slow = await Relay.open((client, relay) => {
      const server = client.pipe(relay.connect(faulty.cluster.members[0]!.ports.etcd));
      server.on('data', (bytes: Buffer) => setTimeout(() => client.write(bytes), delayMs));
    });
    const calls = [];
    for (const program of programs) {
      calls.push((await program.connect(randomUUID(), { endpoints: slow.address })).lock);
    }
    delayMs = 2200;
    const waits = calls.map((lock, index) =>
      expect
        .poll(lock().seen, { timeout: 90_000, message: LANGUAGES[index]!.language })
        .toMatchObject({ flags: 'valid' }),
    );
    await Promise.all(waits);
    delayMs = 0;
    await Promise.all(programs.map((program) => program.cleanUp()));
    slow.close();
  });

  it('work when the cluster returns after 80 s', async () => {
    const { cluster } = faulty;
    const all = await connect(startingAt(cluster.members[0]!));
    await Promise.all(cluster.members.map((member) => member.stop()));
    // A candidate keeps its client trying throughout.
    const candidates = all.map(({ client }) => client.lead(DEFAULT));
    await pass(80_000);
    for (const member of cluster.members) member.start();
    await cluster.allHealthy();
    const since = performance.now();
    await Promise.all(candidates.map((candidate) => candidate.holds()));
    reportFigure('cluster returns: until all clients work, ms', performance.now() - since);
  });
});
