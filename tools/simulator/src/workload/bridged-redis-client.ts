import { SINCE } from '@lockstep/model';
import type { BridgedLock } from '../invariants/bridged-locks.ts';
import { pickBridgedLock } from './bridge-operator.ts';
import type { ProtocolContext } from './protocol-client.ts';
import { type RedisConnection, RespError, type RespValue } from './redis-connection.ts';
import { isOperating, RedisProtocolClient } from './redis-protocol-client.ts';

const STRING_RELEASE =
  "if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) end return 0";
/** A lock in a hash with the owner as its field, as Redisson keeps it. Returns 1 if granted. */
const HASH_ACQUIRE = `
  local key, owner = KEYS[1], ARGV[1]
  if redis.call('exists', key) == 1 and redis.call('hexists', key, owner) == 0 then return 0 end
  redis.call('hincrby', key, owner, 1)
  return redis.call('pexpire', key, ARGV[2])`;
const HASH_RELEASE =
  "if redis.call('hexists',KEYS[1],ARGV[1])==1 then return redis.call('del',KEYS[1]) end return 0";

const POLLING = ['SET NX', 'hash script', 'LOCK ACQUIRE'] as const;
const RECIPES = [...POLLING, 'LOCK ACQUIRE BLOCK'] as const;

interface RedisAttempt {
  readonly lock: BridgedLock;
  readonly key: string;
  readonly recipe: (typeof RECIPES)[number];
  /** Undefined if each attempt has a new owner. */
  readonly owner: string | undefined;
  /** The command that releases the lock. Set while the client holds it. */
  release: readonly string[] | undefined;
}

/** Polls or queues for a bridged lock in each way that Redis clients do, and disturbs others. */
export class BridgedRedisClient extends RedisProtocolClient {
  #attempt: RedisAttempt | undefined;
  readonly #pollMs: number;
  readonly #isSlow: boolean;

  /** A slow client only polls, and often misses its turn. */
  constructor(context: ProtocolContext, isSlow = false) {
    super(context);
    this.#isSlow = isSlow;
    this.#pollMs = context.stream.pick(isSlow ? [150, 400] : [20, 40, 80]);
  }

  protected use(connection: RedisConnection): void {
    const { stream } = this.context;
    const visitor = this.#isSlow ? 'slow' : 'redis';
    const lock = this.#attempt?.lock ?? pickBridgedLock(this.context, visitor);
    // A new cluster may not have reached the feature level for these commands.
    const level = connection.adapters.node.replica?.state.featureLevel ?? 0;
    if (lock === undefined || level < SINCE.bridges) {
      this.done();
      return;
    }
    this.#attempt ??= {
      lock,
      key: lock.redisKeys.length > 1 ? stream.pick(lock.redisKeys) : lock.name,
      recipe: stream.pick(this.#isSlow ? POLLING : RECIPES),
      owner: stream.chance(0.8) ? this.unique() : undefined,
      release: undefined,
    };
    const attempt = this.#attempt;
    if (stream.chance(0.04)) this.#vanish();
    else if (!this.#isSlow && stream.chance(0.06)) this.#disturb(connection, attempt);
    else if (attempt.release === undefined) this.#acquire(connection, attempt);
    else {
      this.#attempt = undefined;
      this.#ask(connection, lock, attempt.release, () => {});
    }
  }

  #vanish(): void {
    this.#attempt = undefined;
    this.leave();
    this.done();
  }

  #acquire(connection: RedisConnection, attempt: RedisAttempt): void {
    const { stream, world } = this.context;
    const { lock, key, recipe } = attempt;
    const blocks = recipe === 'LOCK ACQUIRE BLOCK';
    const owner = (blocks ? undefined : attempt.owner) ?? this.unique();
    const ttl = String(stream.between(200, 1500));
    let words = ['LOCK', 'ACQUIRE', key, owner, 'PX', ttl];
    let release = ['LOCK', 'RELEASE', key, owner];
    if (recipe === 'SET NX') {
      words = ['SET', key, owner, 'NX', 'PX', ttl, ...stream.pick([[], ['FENCE']])];
      release = ['EVAL', STRING_RELEASE, '1', key, owner];
    } else if (recipe === 'hash script') {
      words = ['EVAL', HASH_ACQUIRE, '1', key, owner, ttl];
      release = ['EVAL', HASH_RELEASE, '1', key, owner];
    } else if (stream.chance(0.4)) words.push('SESSION');
    if (blocks) words.push('BLOCK', String(stream.between(20, 3000)));
    const sentUs = world.nowUs;
    let waits = true;
    this.#ask(connection, lock, words, (value) => {
      waits = false;
      if (value === undefined || value instanceof RespError) {
        // The request may still take the lock, so its owner must not be used again.
        if (this.#attempt === attempt) this.#attempt = undefined;
        return;
      }
      if (value === null || value === 0) {
        if (!blocks) lock.refused(owner, sentUs);
        return;
      }
      lock.told(owner, typeof value === 'number' && recipe !== 'hash script' ? value : undefined);
      attempt.release = release;
      this.count(`bridged lock taken: ${recipe}`);
    });
    if (!blocks || !stream.chance(0.15)) return;
    this.later(stream.exponential(300), () => {
      if (waits && this.connection === connection) this.#vanish();
    });
  }

  /** Each of these may hit a mirror, a Redis holder or a free key. */
  #disturb(connection: RedisConnection, { lock, key }: RedisAttempt): void {
    const words = this.context.stream.pick([
      ['DEL', key],
      ['PEXPIRE', key, '300'],
      ['SET', key, this.unique(), 'PX', '300'],
      ['LOCK', 'FORCE', key],
      ['LOCK', 'FORCE', key, 'DELAY', '200'],
    ]);
    this.#ask(connection, lock, words, () => {}, true);
  }

  #ask(
    connection: RedisConnection,
    lock: BridgedLock,
    words: readonly string[],
    then: (value: RespValue | undefined) => void,
    mayBeDenied = false,
  ): void {
    const { world } = this.context;
    const sentUs = world.nowUs;
    connection.ask(words, (value) => {
      if (value instanceof RespError && !isOperating(value)) {
        // Only the bridge lets strings and hashes share a key.
        const isUnbridged = value.text.includes('WRONGTYPE') && !lock.isBoundSince(sentUs);
        const isDenied = mayBeDenied && value.text.startsWith('NOPERM');
        if (!isUnbridged && !isDenied) world.fail('ExpectedReply', `${words}: ${value.text}`);
      }
      then(value);
      this.done(this.#attempt?.release === undefined ? this.#pollMs : 80);
    });
  }
}
