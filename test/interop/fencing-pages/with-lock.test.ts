// The files that the Go and Java guides give to copy, on one member.
import { readFileSync } from 'node:fs';
import { type Client, connect } from '@lockstep/client';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { lockstep } from '../../../apps/lockstep/test/run-command.ts';
import { Cluster } from '../../support/cluster.ts';
import { closedAddress } from '../../support/ports.ts';
import { testsWithFile } from '../consul/servers.ts';
import { Drivers } from '../drivers/driver.ts';
import { IN_PYTHON_CLIENT } from '../drivers/runners.ts';
import { GUIDE_FILES, GuideProgram } from './guide-files.ts';
import { post } from './observer.ts';

const PATIENCE = { timeout: 60_000, interval: 100 };
const ending = new AbortController();
// No lease expires during the tests, so a key or lease that is left behind stays visible.
const drivers = new Drivers(ending.signal, { LEASE_MS: '3600000', LIMIT_MS: '120000' });
let cluster: Cluster;
let address: string;
let node: Client;

beforeAll(async () => {
  cluster = await Cluster.start(1);
  address = `127.0.0.1:${cluster.members[0]!.ports.etcd}`;
  node = await connect({ endpoints: address, timeout: 60_000 });
});
afterAll(async () => {
  ending.abort();
  await node?.close();
  await cluster?.stop();
});

const etcd = (path: string, body: object) =>
  post(cluster.members[0]!.ports.etcd, `/v3/${path}`, body);
const admin = (...words: string[]) =>
  lockstep(...words, '--admin', `127.0.0.1:${cluster.members[0]!.ports.admin}`);

/** Waits until a lock has so many keys. The holder's is the first. */
async function queue(name: string, length: number): Promise<{ token: number; lease: string }[]> {
  const range = { key: btoa(`${name}/`), range_end: btoa(`${name}0`), sort_target: 'CREATE' };
  let keys: { create_revision: string; lease: string }[] = [];
  const read = async () => {
    keys = ((await etcd('kv/range', range)) as { kvs?: typeof keys }).kvs ?? [];
    return keys;
  };
  await expect.poll(read, PATIENCE).toHaveLength(length);
  return keys.map((key) => ({ token: Number(key.create_revision), lease: key.lease }));
}

const expectRevoked = (ID: string) =>
  expect.poll(() => etcd('lease/timetolive', { ID }), PATIENCE).toMatchObject({ TTL: '-1' });

it.each([
  ['go', 'order/main.go', 'lock/lock.go'],
  ['java', 'Order.java', 'Locks.java'],
])('the guide for %s shows exactly the files that are tested', (language, ...files) => {
  const read = (path: string) => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');
  const blocks = read(`docs/guides/fencing-${language}.md`).matchAll(/```(?:go|java)\n(.*?)```/gs);
  expect([...blocks].map(([, text]) => text)).toEqual(
    files.map((file) => read(`examples/with-lock/${language}/${file}`)),
  );
});

describe.each(GUIDE_FILES)('withLock in $language', ({ language, command, recipe }) => {
  const open = (at = address) => GuideProgram.open(drivers.shared(command), recipe, at);
  let count = 0;

  async function hold() {
    const [holder, name] = [await open(), `${language}-${count++}`];
    expect(await holder.acquire(name)).toBe(true);
    return { holder, name, ...(await queue(name, 1))[0]! };
  }

  it('passes the token, and revokes its lease after the work', async () => {
    const { holder, token, lease } = await hold();
    await holder.release();
    expect([holder.token, holder.isCancelled]).toEqual([token, false]);
    await expectRevoked(lease);
  });

  it("returns the work's error, and releases", async () => {
    const { holder, lease } = await hold();
    await expect(holder.fail()).rejects.toThrow('the work has failed');
    await expectRevoked(lease);
  });

  it('cancels the work after `lockstep unlock`', async () => {
    const { holder, name, token, lease } = await hold();
    await admin('unlock', name, '--token', `${token}`);
    await expect.poll(() => holder.isCancelled, PATIENCE).toBe(true);
    await expect(holder.release()).rejects.toThrow('no longer held');
    await expectRevoked(lease);
  });

  it('fails if the lock was lost just before the work returned', async () => {
    const { holder, lease } = await hold();
    await etcd('lease/revoke', { ID: lease });
    await expect(holder.release()).rejects.toThrow('no longer held');
  });

  it('gives up at its deadline, and leaves no key', async () => {
    const { holder, name } = await hold();
    const waiter = await open();
    // A stall of the machine can turn "taken" into a timeout.
    const outcome = await waiter.acquire(name, 300).catch(String);
    expect(`${outcome}`).toMatch(/^false$|deadline exceeded|TimeoutException/);
    await queue(name, 1);
    await holder.release();
    expect(waiter.token).toBeUndefined();
  });

  it('leaves no lease if its caller cancels the wait', async () => {
    const { name } = await hold();
    const waiter = await open();
    await waiter.start(name);
    const { lease } = (await queue(name, 2))[1]!;
    await waiter.cancel();
    await expect(waiter.granted()).rejects.toThrow(/context canceled|InterruptedException/);
    await expectRevoked(lease);
  });

  it('does not start the work of a waiter whose key was removed', async () => {
    const { name } = await hold();
    const waiter = await open();
    await waiter.start(name);
    const [first, second] = await queue(name, 2);
    for (const { lease } of [second!, first!]) await etcd('lease/revoke', { ID: lease });
    await expect(waiter.granted()).rejects.toThrow(/was removed|lease not found/);
  });

  it('gives up if no member answers', async () => {
    const program = await open(await closedAddress());
    await expect(program.acquire('none', 0)).rejects.toThrow(/deadline exceeded|TimeoutException/);
  });
});

it
  .runIf(GUIDE_FILES.length === 2 && testsWithFile(IN_PYTHON_CLIENT.file))
  .each(['plain', 'bridged'])(
  'Go, Java, Node.js and Python take turns on a %s lock',
  async (name) => {
    if (name === 'bridged') await admin('bridge', 'add', name);
    type Take = () => Promise<{ release(): Promise<unknown> }>;
    const [go, java] = GUIDE_FILES.map(
      ({ command, recipe }): Take =>
        async () => {
          const program = await GuideProgram.open(drivers.shared(command), recipe, address);
          expect(await program.acquire(name)).toBe(true);
          return program;
        },
    ) as [Take, Take];
    const python: Take = async () => {
      const driver = drivers.shared(IN_PYTHON_CLIENT.command);
      const { ask } = await driver.open(`holders lockstep-python ${address}`);
      expect(await ask(`acquire ${name}`)).toBe(true);
      return { release: () => ask(`release ${name}`) };
    };
    const js: Take = () => node.lock(name, { ttl: 600_000 });

    // Go and Java each come before and after every other language.
    const order = [go, java, js, go, python, java, go, js, java, python, go];
    const holds: ReturnType<Take>[] = [];
    let grants = 0;
    for (const take of order) await queue(name, holds.push(take().finally(() => grants++)));
    for (const [turn, granted] of holds.entries()) {
      const hold = await granted;
      const [first] = await queue(name, order.length - turn);
      expect(grants).toBe(turn + 1);
      if ('token' in hold) expect(hold.token).toBe(first!.token);
      await hold.release();
    }
    await queue(name, 0);
  },
);
