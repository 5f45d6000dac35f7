// @module-tag search
// @module-tag manual

// The interactive programs of the five guides contend for one name. Only their ports are changed.
import { execFile } from 'node:child_process';
import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, it } from 'vitest';
import { pythonWithClient } from '../../support/python-client.ts';
import { isLong } from '../../support/rounds.ts';
import { ROOT } from '../../support/tarballs.ts';
import { pass, until } from '../../support/until.ts';
import { jars, java, javac } from '../drivers/runners.ts';
import { go } from './languages.ts';
import type { Seller } from './seller.ts';
import { guide, useShops } from './shop.ts';

const CLASS_PATH = [jars('lockstep-java'), jars('jdbc'), '.'];
const PROGRAMS = {
  'fencing-python': [...pythonWithClient('psycopg'), 'sell.py'],
  'fencing-go': ['bin/sell'],
  'fencing-node': [process.execPath, 'sell.mjs'],
  'fencing-java': java(CLASS_PATH, 'Sell'),
  // Bash replaces itself with the last command of `-c`.
  locks: ['sh', '-c', 'exec bash -c "$(cat sell.sh)"'],
};
const PATIENCE = { timeout: 90_000, interval: 250 };
/** The longest of the programs' leases. */
const LEASE_MS = 30_000;

/** The process and its children. The last one writes to the database. */
function processesOf({ child: { pid } }: Seller): number[] {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? [];
  return [pid!, ...children.map(Number)];
}

describe.runIf(isLong)('the five guides', { timeout: 900_000 }, () => {
  const shops = useShops();

  beforeAll(async () => {
    for (const page of ['fencing-python', 'fencing-node', 'locks']) {
      const [, text, name] = /```\w+\n(\S+ (sell\.\w+)\n.*?)```/is.exec(guide(page))!;
      shops.save(name!, text!);
    }
    shops.saveExamples('with-lock/go');
    shops.saveExamples('with-lock/java');
    await go.build(shops.directory);
    const [compiler, ...args] = [...javac(CLASS_PATH, '.'), 'Sell.java'];
    await promisify(execFile)(compiler!, args, { cwd: shops.directory });
    symlinkSync(join(ROOT, 'node_modules'), join(shops.directory, 'node_modules'));
    symlinkSync(join(ROOT, 'apps/lockstep/bin/lockstep.js'), join(shops.directory, 'lockstep'));
  });

  /** Python comes last too, so that each of the five has a successor. */
  async function queueUp(shop: Awaited<ReturnType<typeof shops.open>>): Promise<Seller[]> {
    const sellers: Seller[] = [];
    await expect.poll(shop.heldTokens, PATIENCE).toEqual([]);
    for (const command of [...Object.values(PROGRAMS), PROGRAMS['fencing-python']]) {
      const waiters = sellers.push(shop.start(command)) - 1;
      await expect.poll(shop.waiters, { ...PATIENCE, message: command.at(-1)! }).toBe(waiters);
    }
    return sellers;
  }

  it('hold one at a time through leader kills, with rising tokens', async ({ onTestFinished }) => {
    const shop = await shops.open('etcd', onTestFinished);
    const left = new Set(await queueUp(shop));
    const holders = () => [...left].filter(({ prompts }) => prompts.length > 0);
    for (let last = 0; left.size > 0;) {
      await until(() => holders().length > 0, 90_000);
      const holder = holders()[0]!;
      expect(await holder.holds()).toBeGreaterThan(last);
      last = await holder.holds();
      const leader = await shops.cluster.leader();
      await leader.stop('SIGKILL');
      expect(await holder.sell(), holder.output).toBe(true);
      await pass(LEASE_MS + 2000);
      leader.start();
      await shops.cluster.allHealthy();
      expect(await holder.sell(), holder.output).toBe(true);
      expect([holders().length, await shop.heldTokens()]).toEqual([1, [last]]);
      left.delete(holder);
      holder.child.stdin!.end();
      await holder.until(() => holder.exitCode !== undefined);
      expect(holder.exitCode, holder.output).toBe(0);
      expect(await shop.heldTokens()).not.toContain(last);
    }
    expect(await shop.books()).toBe(1000 - 12);
  });

  it('are each refused by PostgreSQL after a pause', async ({ onTestFinished }) => {
    const shop = await shops.open('etcd', onTestFinished);
    const sellers = await queueUp(shop);
    for (const [at, next] of sellers.slice(1).entries()) {
      const paused = sellers[at]!;
      const token = await paused.holds();
      // The watchdog of `lockstep lock` stays paused, or it would end the script first.
      const pids = processesOf(paused);
      for (const pid of pids) process.kill(pid, 'SIGSTOP');
      try {
        expect(await next.holds()).toBeGreaterThan(token);
        expect(await next.sell(), next.output).toBe(true);
        process.kill(pids.pop()!, 'SIGCONT');
        paused.child.stdin!.write('\n');
        await paused.until(() => /stale/i.test(paused.output));
      } finally {
        for (const pid of pids.reverse()) process.kill(pid, 'SIGCONT');
      }
      await paused.until(() => paused.exitCode !== undefined);
      expect(paused.exitCode).toBeGreaterThan(0);
      expect(await shop.books()).toBe(1000 - at - 1);
    }
  });

  it("each notice an administrator's release", async ({ onTestFinished }) => {
    const shop = await shops.open('etcd', onTestFinished);
    await expect.poll(shop.heldTokens, PATIENCE).toEqual([]);
    for (const command of Object.values(PROGRAMS)) {
      const seller = shop.start(command);
      await seller.holds();
      await shop.release();
      await seller.sellUntilItStops();
      expect(seller.output).toMatch(/no longer held/);
    }
  });
});
