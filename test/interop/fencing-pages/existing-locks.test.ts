// @module-tag search
// @module-tag manual

// Runs the programs of examples/existing-locks as they are, but for their ports.
import { beforeAll, describe, it, type TestContext } from 'vitest';
import type { Cluster } from '../../support/cluster.ts';
import { isLong } from '../../support/rounds.ts';
import { pass, until } from '../../support/until.ts';
import { LANGUAGES, PROTOCOLS, type Protocol } from './languages.ts';
import { useShops } from './shop.ts';

/** The programs ask for 10 seconds, which Consul doubles. */
const leaseMs = (protocol: Protocol): number => (protocol === 'consul' ? 20_000 : 10_000);

async function stopEach(cluster: Cluster): Promise<void> {
  for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
    for (const member of cluster.members) {
      await member.stop(signal);
      // The first member stays away for longer than a lease, so waiting for it does not help.
      await pass(member === cluster.members[0] ? leaseMs('consul') + 2000 : 3000);
      member.start();
      await cluster.allHealthy();
    }
  }
}

/** A frozen member closes no connection, and its kernel still accepts new ones. */
async function freezeEach(cluster: Cluster): Promise<void> {
  for (const member of cluster.members) {
    member.signal('SIGSTOP');
    await pass(leaseMs('consul') + 5000);
    member.signal('SIGCONT');
    await cluster.allHealthy();
  }
}

describe.runIf(isLong).each(LANGUAGES)('the examples for $name', (language) => {
  const shops = useShops();

  beforeAll(async () => {
    shops.saveExamples(`existing-locks/${language.name}`);
    await language.build(shops.directory);
  });

  async function openShop(protocol: Protocol, onTestFinished: TestContext['onTestFinished']) {
    const shop = await shops.open(protocol, onTestFinished);
    return { ...shop, start: () => shop.start(language.command(protocol)) };
  }

  it.concurrent.for(PROTOCOLS)('%s', async (protocol, { expect, onTestFinished }) => {
    const { books, heldTokens, release, start } = await openShop(protocol, onTestFinished);

    // A working holder keeps the lock for longer than one lease, while another program waits.
    const first = start();
    const token = await first.holds();
    expect(await heldTokens()).toEqual([token]);
    const second = start();
    const sales = leaseMs(protocol) / 500 + 4;
    for (let i = 0; i < sales; i++) {
      await pass(500);
      expect(await first.sell(), first.output).toBe(true);
    }
    expect([await books(), second.prompts]).toEqual([1000 - sales, []]);

    // It is paused between its check and its write, and is replaced. The database refuses it.
    first.child.kill('SIGSTOP');
    expect(await second.holds()).toBeGreaterThan(token);
    expect(await heldTokens()).toEqual(second.prompts);
    expect(await second.sell(), second.output).toBe(true);
    first.child.kill('SIGCONT');
    expect(await first.sell()).toBe(false);
    expect(first.output).toMatch(/refused: a newer holder has written/i);
    expect([first.exitCode, await books()]).toEqual([1, 1000 - sales - 1]);
    expect(await heldTokens()).toEqual([second.prompts[0]]);

    // Without a successor the database has nothing to refuse, so the program itself must notice.
    second.child.kill('SIGSTOP');
    await until(async () => (await heldTokens()).length === 0, 90_000);
    second.child.kill('SIGCONT');
    await second.sellUntilItStops();
    expect(second.output).toMatch(/lost the lock/i);

    // It also notices an administrator's release, which leaves its lease alive.
    const third = start();
    await third.holds();
    await release();
    await third.sellUntilItStops();
    expect(third.output).toMatch(/lost the lock/i);

    // At the end of its input, it releases the lock.
    const last = start();
    await last.holds();
    last.child.stdin!.end();
    await last.until(() => last.exitCode !== undefined);
    expect([last.exitCode, await heldTokens()], last.output).toEqual([0, []]);
  });

  it.for([
    ['a stop and a kill', stopEach],
    ['the silence', freezeEach],
  ] as const)('holders and waiters outlast %s of each member', async ([, disturb], context) => {
    const { expect, onTestFinished } = context;
    let ready = 0;
    let isOver = false;
    async function trade(protocol: Protocol) {
      const { books, heldTokens, start } = await openShop(protocol, onTestFinished);
      await until(async () => (await heldTokens()).length === 0, 90_000);
      const holder = start();
      const token = await holder.holds().finally(() => ready++);
      const waiter = start();
      let sales = 0;
      for (; !isOver; sales++) {
        expect(await holder.sell(), holder.output).toBe(true);
        await pass(500);
      }
      expect([await books(), await heldTokens(), waiter.prompts]).toEqual([
        1000 - sales,
        [token],
        [],
      ]);
      holder.child.stdin!.end();
      expect(await waiter.holds()).toBeGreaterThan(token);
      expect(await waiter.sell(), waiter.output).toBe(true);
    }
    const failures = PROTOCOLS.map((one) => trade(one).catch((error) => `${one}: ${error}`));
    await until(() => ready === PROTOCOLS.length, 120_000);
    await disturb(shops.cluster);
    isOver = true;
    expect((await Promise.all(failures)).filter(Boolean)).toEqual([]);
  });
});
