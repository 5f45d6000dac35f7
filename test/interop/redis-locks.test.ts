// @module-tag release

import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster, type Member } from '../support/cluster.ts';
import { until } from '../support/until.ts';
import { LOCK_LIBRARIES, LockClient, type LockLibrary } from './redis/lock-client.ts';

/**
 * Clients and lock libraries, unchanged, each as two processes at two members of a cluster whose
 * leader is killed half-way. In CI all must be installed; those marked `long` run with
 * LOCKSTEP_LONG=1 only.
 */

const LEASE_MS = 5_000;
const LONG_MS = 600_000;
/** Java takes its time to start on a busy machine. */
const WITHIN_MS = 180_000;

const names = LOCK_LIBRARIES.map(({ name }) => name);
const libraryOf = (name: string) => LOCK_LIBRARIES.find((library) => library.name === name)!;
const lockOf = (name: string) => `job:${name.replaceAll(' ', '-')}`;

describe('lock libraries', () => {
  const contenders = new Map<string, readonly [LockClient, LockClient]>();
  const tokens = new Map<string, number>();
  let cluster: Cluster;
  let leader: Member;
  let addresses: string[];
  let client: Redis;

  beforeAll(async () => {
    cluster = await Cluster.start();
    leader = await cluster.leader();
    const followers = cluster.members.filter((member) => member !== leader);
    addresses = followers.map(({ ports }) => `127.0.0.1:${ports.redis}`);
    client = new Redis(`redis://${addresses[0]}`);
  });

  afterAll(async () => {
    for (const both of contenders.values()) for (const one of both) one.kill();
    client.disconnect();
    await cluster.stop();
  });

  async function tokenOf(library: LockLibrary): Promise<number> {
    return Number(await client.call('FENCE', library.keyOf(lockOf(library.name))));
  }

  /** Looks at a lock from now on, and tells when it was first seen free. */
  async function whenFree(library: LockLibrary): Promise<number> {
    await until(async () => (await tokenOf(library).catch(() => undefined)) === 0, 50_000);
    return performance.now();
  }

  /** For what may be asked twice: a connection may have ended with the leader. */
  async function ask(client: LockClient, line: string): Promise<string> {
    let answer = '';
    await until(
      async () => {
        answer = await client.ask(line);
        return !answer.startsWith('error');
      },
      50_000,
      () => `${line}: ${answer}`,
    );
    return answer;
  }

  it.each(names)(
    '%s: acquired, contended, extended, released',
    async (name) => {
      const library = libraryOf(name);
      const [one, other] = await Promise.all([
        LockClient.start(library, addresses[0]!),
        LockClient.start(library, addresses[1]!),
      ]);
      contenders.set(name, [one, other]);
      const lock = lockOf(name);
      expect(await one.ask(`acquire ${lock} ${LONG_MS}`)).toBe('yes');
      const token = await tokenOf(library);
      expect(token).toBeGreaterThan(1);
      expect(await other.ask(`acquire ${lock} ${LONG_MS}`)).toBe('no');
      if (library.extends) expect(await one.ask(`extend ${lock} ${2 * LONG_MS}`)).toBe('yes');
      expect(await tokenOf(library)).toBe(token);
      expect(await one.ask(`release ${lock}`)).toBe('yes');
      expect(await other.ask(`acquire ${lock} ${LONG_MS}`)).toBe('yes');
      tokens.set(name, await tokenOf(library));
      expect(tokens.get(name)).toBeGreaterThan(token);
    },
    WITHIN_MS,
  );

  describe('after the leader was killed', () => {
    const heldMs = new Map<string, Promise<number>>();

    beforeAll(async () => {
      await leader.stop('SIGKILL');
      const followers = cluster.members.filter((member) => member !== leader);
      for (const follower of followers) await until(() => follower.healthy(), 50_000);
    });

    it.each(names)('%s: still held, released, taken again', async (name) => {
      const library = libraryOf(name);
      const [one, other] = contenders.get(name)!;
      const lock = lockOf(name);
      expect(await tokenOf(library)).toBe(tokens.get(name));
      expect(await ask(one, `acquire ${lock} ${LONG_MS}`)).toBe('no');
      if (library.extends) expect(await ask(other, `extend ${lock} ${LONG_MS}`)).toBe('yes');
      expect(await other.ask(`release ${lock}`)).toBe('yes');
      const askedAt = performance.now();
      expect(await other.ask(`acquire ${lock} ${LEASE_MS}`)).toBe('yes');
      other.kill();
      // At once: the turn of the next test may come when the lease is over anyway.
      const held = whenFree(library).then((freeAt) => freeAt - askedAt);
      held.catch(() => undefined);
      heldMs.set(name, held);
    });

    it.each(names)('%s: its holder was killed, the lock ends by itself', async (name) => {
      const [one] = contenders.get(name)!;
      const lock = lockOf(name);
      expect(await heldMs.get(name)).toBeGreaterThan(0.9 * LEASE_MS);
      await until(async () => (await one.ask(`acquire ${lock} ${LONG_MS}`)) === 'yes', 50_000);
      expect(await tokenOf(libraryOf(name))).toBeGreaterThan(tokens.get(name)!);
      expect(await one.ask(`release ${lock}`)).toBe('yes');
      one.kill();
    });

    it.runIf(names.includes('Redisson'))(
      'Redisson: its other locks and semaphores',
      async () => {
        const redisson = await LockClient.start(libraryOf('Redisson'), ...addresses);
        expect(await redisson.ask('check')).toBe('yes');
        redisson.kill();
      },
      WITHIN_MS,
    );
  });
});
