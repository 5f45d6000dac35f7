// The files of the Go and Java guides, with their own TTL, while members fail.
import { setMaxListeners } from 'node:events';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { lockstepJson } from '../../../apps/lockstep/test/run-command.ts';
import type { Member } from '../../support/cluster.ts';
import { FaultyCluster } from '../../support/faulty-cluster.ts';
import { Relay, splice } from '../../support/relay.ts';
import { isLong } from '../../support/rounds.ts';
import { pass, until } from '../../support/until.ts';
import { Drivers } from '../drivers/driver.ts';
import { GUIDE_FILES, GuideProgram } from './guide-files.ts';

/** Longer than the files' TTL. */
const FAULT_MS = 35_000;

describe.runIf(isLong)('withLock in Go and Java', { timeout: 300_000 }, () => {
  const ending = new AbortController();
  setMaxListeners(0, ending.signal);
  const drivers = new Drivers(ending.signal);
  let faulty: FaultyCluster;
  let count = 0;

  beforeAll(async () => {
    faulty = await FaultyCluster.start();
  });
  afterEach(() => faulty.heal());
  afterAll(() => {
    ending.abort();
    return faulty?.stop();
  });

  const at = ({ ports }: Member): string => `127.0.0.1:${ports.etcd}`;
  const all = (): string => faulty.cluster.members.map(at).join();

  /** So many clients in each language take a lock each. */
  async function hold(copies: number, addresses = all()) {
    const holds = [];
    for (const { language, command, recipe } of GUIDE_FILES) {
      const open = (to = all()) => GuideProgram.open(drivers.shared(command), recipe, to);
      for (let i = 0; i < copies; i++) {
        const [holder, name] = [await open(addresses), `${language}-${count++}`];
        expect(await holder.acquire(name)).toBe(true);
        holds.push({ holder, name, open });
      }
    }
    return holds;
  }

  it.for([
    ['freeze', 'follower', 20],
    ['freeze', 'leader', 4],
    ['delay', 'leader', 4],
    ['kill', 'leader', 4],
  ] as const)('outlasts a %s of a %s, with %i holders each', async ([fault, role, copies]) => {
    const holds = await hold(copies);
    const waiters = [];
    for (const { name, open } of [holds[0]!, holds.at(-1)!]) {
      waiters.push(await open());
      await waiters.at(-1)!.start(name);
    }
    await faulty.inject(fault, await faulty.cluster[role]());
    await pass(FAULT_MS);
    expect(holds.filter(({ holder }) => holder.isCancelled).map(({ name }) => name)).toEqual([]);
    expect(waiters.map(({ token }) => token)).toEqual([undefined, undefined]);
    await Promise.all(holds.map(({ holder }) => holder.release()));
    for (const waiter of waiters) {
      expect(await waiter.granted()).toBe(true);
      await waiter.release();
    }
  });

  it('leaves a silent member behind a balancer, and stops in time if it knows no other', async () => {
    const silent = await faulty.cluster.follower();
    let target = silent;
    const balancer = await Relay.open(
      (client, relay) => splice(client, relay.connect(target.ports.etcd)),
      { signal: ending.signal },
    );
    const [balanced, stranded] = [await hold(1, balancer.address), await hold(1, at(silent))];
    target = faulty.others(silent)[0]!;
    await faulty.inject('freeze', silent);
    const takeOvers = stranded.map(async ({ holder, name, open }) => {
      const rival = await open();
      await rival.start(name);
      await until(() => holder.isCancelled, 60_000);
      expect(rival.token).toBeUndefined();
      expect(await rival.granted()).toBe(true);
      await expect(holder.release()).rejects.toThrow('no longer held');
      await rival.release();
    });
    await Promise.all([...takeOvers, pass(FAULT_MS)]);
    for (const { holder } of balanced) await holder.release();
  });

  it('works if every answer takes longer than its first attempt', async () => {
    const slow = await Relay.open(
      (client, relay) => {
        const server = client.pipe(relay.connect(faulty.cluster.members[0]!.ports.etcd));
        server.on('data', (bytes: Buffer) => setTimeout(() => client.write(bytes), 2200));
      },
      { signal: ending.signal },
    );
    await Promise.all((await hold(1, slow.address)).map(({ holder }) => holder.release()));
  });

  it('keeps the lock while work that its caller has cancelled is stopping', async () => {
    const holds = await hold(1);
    for (const { holder } of holds) await holder.cancel();
    await pass(FAULT_MS);
    for (const { holder, name, open } of holds) {
      const rival = await open();
      expect([holder.isCancelled, await rival.acquire(name, 0)]).toEqual([true, false]);
      await holder.release();
      expect(await rival.acquire(name, 0)).toBe(true);
      await rival.release();
    }
  });

  it('works for a tenant, and does not repeat what is refused', async () => {
    const admin = ['--admin', `127.0.0.1:${faulty.cluster.members[0]!.ports.admin}`];
    const { secret } = await lockstepJson('tenant', 'add', 'pay', ...admin);
    for (const { command, recipe } of GUIDE_FILES) {
      const logIn = (password: string) =>
        GuideProgram.open(drivers.shared(command), recipe, all(), 'pay', password);
      const program = await logIn(secret);
      await expect(program.acquire('other')).rejects.toThrow('permission denied');
      const stranger = logIn('wrong').then((one) => one.acquire('pay/job'));
      await expect(stranger).rejects.toThrow('authentication failed');
      expect(await program.acquire('pay/job')).toBe(true);
      await pass(6000);
      await program.release();
    }
  });
});
