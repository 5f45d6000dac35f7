import type { Reply } from '../../support/redis.ts';
import { pass } from '../../support/until.ts';
import { type Actor, endingOf } from '../stage.ts';
import { isFenced, RELEASE_SCRIPT, RedisActor } from './redis-session.ts';

/** The time of every lock. */
export const TTL_MS = 1500;

/** Taken by clients of all kinds at once. */
export const MIXED_LOCK = 'chaos:mixed';

/** How a lock is taken and given back, and which. */
const LOCKS = {
  'LOCK family': 'chaos:lock',
  'SET NX': 'chaos:lock-set',
  'one who waits': MIXED_LOCK,
  'one who polls': MIXED_LOCK,
} as const;
export type Style = keyof typeof LOCKS;

/**
 * Records that the mixed lock, asked for at `call`, has just been given, whatever comes of asking
 * for its token. Gives the token; undefined when the lock is lost already.
 */
export async function recordGrant(
  actor: Actor,
  owner: string,
  call: number,
  fence: () => Promise<unknown>,
): Promise<number | undefined> {
  const when = { call, return: actor.now(), outcome: 'ok' } as const;
  let token: unknown;
  try {
    token = await fence();
  } finally {
    const result = typeof token === 'number' ? token : true;
    actor.record({ op: 'acquire', key: MIXED_LOCK, owner, ttlMs: TTL_MS }, { result }, when);
  }
  if (typeof token === 'number') return token;
  // As with any lease, nobody may find it ended before its time.
  actor.record({ op: 'grant', key: owner, ttlMs: TTL_MS }, {}, when, `${actor.name}/lease`);
  actor.note({ op: 'gone', key: owner }, {}, when.return);
  return undefined;
}

/**
 * Takes a lock, through the queue of the LOCK family or as lock libraries do, and writes under its
 * token: held now, and by high-water mark. Some holders extend, some pause for longer than the
 * lock and write when they wake up.
 */
export class RedisLock extends RedisActor {
  readonly style: Style;
  readonly #lock: string;

  constructor(style: Style, ...rest: ConstructorParameters<typeof RedisActor>) {
    super(...rest);
    this.style = style;
    this.#lock = LOCKS[style];
  }

  protected async act(): Promise<void> {
    const owner = this.unique();
    const token = await this.#acquire(owner);
    if (token === undefined) {
      await pass(this.random.between(20, 100));
      return;
    }
    for (let writes = this.random.between(1, 4); writes > 0; writes--) {
      await this.#guarded(token, this.random.chance(0.5) ? 'held' : 'mark');
      await this.think();
    }
    if (this.random.chance(0.2)) await this.#extend(owner, token);
    if (this.random.chance(0.2)) {
      await pass(this.random.between(500, 3000));
      await this.#guarded(token, 'held');
      await this.#guarded(token, 'mark');
    }
    await this.#release(owner, token);
    if (this.random.chance(0.1)) await this.#guarded(token, 'held');
    // A queue that never ends would leave nothing to those who poll.
    if (this.style === 'one who waits') await pass(this.random.between(100, 500));
  }

  async #acquire(owner: string): Promise<number | undefined> {
    const key = this.#lock;
    if (this.style === 'one who polls') return this.#poll(key, owner);
    const told = await this.ask({ op: 'acquire', key, owner, ttlMs: TTL_MS }, async () => ({
      result: await this.#take(key, owner),
    }));
    return typeof told?.result === 'number' ? told.result : undefined;
  }

  async #poll(key: string, owner: string): Promise<number | undefined> {
    const request = { op: 'acquire', key, owner, ttlMs: TTL_MS } as const;
    const call = this.now();
    const reply = await this.call('SET', key, owner, 'NX', 'PX', TTL_MS).catch((error: unknown) => {
      this.record(request, {}, { call, return: this.now(), ...endingOf(error) });
      throw error;
    });
    if (reply === 'OK') return recordGrant(this, owner, call, () => this.call('FENCE', key, owner));
    this.note(request, { result: null }, call);
    return undefined;
  }

  async #take(key: string, owner: string): Promise<Reply> {
    if (this.style === 'SET NX') return this.call('SET', key, owner, 'NX', 'PX', TTL_MS, 'FENCE');
    return this.call('LOCK', 'ACQUIRE', key, owner, 'PX', TTL_MS, 'BLOCK', 2000);
  }

  async #extend(owner: string, token: number): Promise<void> {
    const key = this.#lock;
    const words = ['LOCK', 'EXTEND', key, owner, 'PX', TTL_MS, 'TOKEN', token];
    await this.ask({ op: 'extend', key, token, ttlMs: TTL_MS }, async () => ({
      result: (await this.call(...words)) === 1,
    }));
  }

  async #guarded(token: number, guard: 'held' | 'mark'): Promise<void> {
    const value = this.unique();
    const key = `${this.#lock}:${guard}`;
    const condition = guard === 'held' ? [this.#lock, token] : ['HIGH', this.#lock, token];
    const request = { op: 'guarded', key, lock: this.#lock, token, value, guard } as const;
    await this.ask(request, async () => {
      const reply = await this.call('GUARD', ...condition, 'SET', key, value, 'FENCE');
      return isFenced(reply) ? { result: false } : { result: true, revision: reply };
    });
  }

  async #release(owner: string, token: number): Promise<void> {
    const key = this.#lock;
    const words =
      this.style === 'SET NX' || this.style === 'one who polls'
        ? ['EVAL', RELEASE_SCRIPT, 1, key, owner]
        : ['LOCK', 'RELEASE', key, owner, 'TOKEN', token];
    await this.ask({ op: 'release', key, token }, async () => ({
      result: (await this.call(...words)) === 1,
    }));
  }
}
