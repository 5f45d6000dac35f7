// Runs the programs of examples/existing-locks as they are, but for their ports.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, it, type TestContext } from 'vitest';
import { isLong } from '../../support/rounds.ts';
import { ROOT } from '../../support/tarballs.ts';
import { pass, until } from '../../support/until.ts';
import { LANGUAGES, PROTOCOLS, type Protocol } from './languages.ts';
import { useShops } from './shop.ts';

/** The programs ask for 10 seconds, which Consul doubles. */
const leaseMs = (protocol: Protocol): number => (protocol === 'consul' ? 20_000 : 10_000);

describe.runIf(isLong).each(LANGUAGES)('the examples for $name', (language) => {
  const shops = useShops();

  beforeAll(async () => {
    const folder = join(ROOT, 'examples/existing-locks', language.name);
    for (const name of readdirSync(folder, { recursive: true, encoding: 'utf8' })) {
      if (/\.(py|go|java)$/.test(name)) shops.save(name, readFileSync(join(folder, name), 'utf8'));
    }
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

  it('holders and waiters outlast a stop and a kill of each member', async (context) => {
    const { expect, onTestFinished } = context;
    const { cluster } = shops;
    let ready = 0;
    let isOver = false;
    async function trade(protocol: Protocol) {
      const { books, heldTokens, start } = await openShop(protocol, onTestFinished);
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
    for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
      for (const member of cluster.members) {
        await member.stop(signal);
        // The first member stays away for longer than a lease, so waiting for it does not help.
        await pass(member === cluster.members[0] ? leaseMs('consul') + 2000 : 3000);
        member.start();
        await cluster.allHealthy();
      }
    }
    isOver = true;
    expect((await Promise.all(failures)).filter(Boolean)).toEqual([]);
  });
});
