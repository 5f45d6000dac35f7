import { Redis } from 'ioredis';
import Redlock, { type Lock } from 'redlock';
import { monotonicNs } from '../../../tools/checker/src/index.ts';
import { Actor, within } from '../stage.ts';
import { MIXED_LOCK, recordGrant, TTL_MS } from './redis-lock.ts';

/** The redlock library with one endpoint, on the lock that others take in their own ways. */
export class RedlockClient extends Actor {
  protected async session(): Promise<void> {
    const redis = new Redis(this.member().ports.redis, '127.0.0.1', {
      retryStrategy: () => null,
      maxRetriesPerRequest: 0,
    });
    redis.on('error', () => undefined);
    try {
      const redlock = new Redlock([redis], { retryCount: 0 });
      while (!this.stage.stopping && redis.status !== 'end') {
        await this.#act(redis, redlock);
        await this.think();
      }
    } finally {
      redis.disconnect();
    }
  }

  async #act(redis: Redis, redlock: Redlock): Promise<void> {
    const call = monotonicNs();
    // It does not tell a lock that is held from an answer that did not come: neither is a grant.
    const lock = await within(redlock.lock(MIXED_LOCK, TTL_MS)).catch(() => undefined);
    if (lock === undefined) return;
    const fence = () => within(redis.call('FENCE', MIXED_LOCK, lock.value));
    const token = await recordGrant(this, lock.value, call, fence);
    if (token === undefined) return;
    await this.think();
    const held = this.random.chance(0.3) ? await this.#extend(lock, token) : lock;
    await this.ask({ op: 'release', key: MIXED_LOCK, token }, async () => {
      await held.unlock();
      return { result: true };
    });
  }

  async #extend(lock: Lock, token: number): Promise<Lock> {
    const call = monotonicNs();
    const extended = await within(lock.extend(TTL_MS));
    this.note({ op: 'extend', key: MIXED_LOCK, token, ttlMs: TTL_MS }, { result: true }, call);
    return extended;
  }
}
