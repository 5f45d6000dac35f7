// NoRivalNoHarm: a program whose keys nobody else changes, and which waits for its answers, is
// never refused as late, and none of its commands is dropped for another one's sake.
//
// The check sees only replies and data, so it shares no assumption with the mechanism.

import type { MemberAdapters } from '../adapters/member-adapters.ts';
import { leaderOf } from '../faults/leader.ts';
import {
  isUnknownOutcome,
  type RedisConnection,
  RespError,
  type RespValue,
} from '../workload/redis-connection.ts';
import { FIRST_FAULT_MS } from './aimed-faults.ts';
import { Caller } from './caller.ts';
import { type Lock, READ_LOCK, RECIPES, RELEASE } from './recipes.ts';
import type { Stage } from './stage.ts';
import type { Task } from './task.ts';
import { PATIENCE_MS } from './values.ts';

/** The request timeout on a fast clock. After a longer outage, any request may fail. */
const TIMEOUT_MS = 6300;
const LONG_MS = [5000, 6000] as const;
const DURATIONS_MS: readonly (readonly [number, number])[] = [
  [100, 600],
  [600, 3000],
  [3000, 5000],
  LONG_MS,
];
const RENEW =
  "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('pexpire', KEYS[1], 600000)";
const PUSH = "return redis.call('rpush', KEYS[1], ARGV[1])";

/** After 4 to 5 s without a quorum, a member disconnects the clients that Sentinel can move. */
const hasSentinel = ({ settings }: Stage): boolean =>
  settings.addresses?.['redis-sentinel'] !== undefined;

type Words = readonly string[];
const script = (lua: string, key: string): Words => ['EVAL', lua, '1', key, 'me'];

const LOCKS: readonly ((key: string) => Record<'take' | 'renew' | 'release', Words>)[] = [
  (key) => ({
    take: ['SET', key, 'me', 'NX', 'EX', '600'],
    renew: script(RENEW, key),
    release: script(RELEASE, key),
  }),
  (key) => ({ take: ['SETNX', key, 'me'], renew: ['EXPIRE', key, '600'], release: ['DEL', key] }),
  (key) => ({
    take: script(READ_LOCK[0], key),
    renew: script(READ_LOCK[1], key),
    release: script(READ_LOCK[2], key),
  }),
  (key) => ({
    take: ['LOCK', 'ACQUIRE', key, 'me', 'EX', '600'],
    renew: ['LOCK', 'EXTEND', key, 'me', 'EX', '600'],
    release: ['LOCK', 'RELEASE', key, 'me'],
  }),
];

interface Command {
  readonly words: Words;
  /** A read, and its answer if the command was applied exactly once. */
  readonly effect?: readonly [Words, RespValue];
}

const WORK: readonly ((key: string) => Command)[] = [
  (key) => ({ words: ['RPUSH', key, 'me'], effect: [['LLEN', key], 1] }),
  (key) => ({ words: script(PUSH, key), effect: [['LLEN', key], 1] }),
  (key) => ({ words: ['INCR', key], effect: [['GET', key], '1'] }),
  (key) => ({ words: ['SET', key, 'me'], effect: [['GET', key], 'me'] }),
  (key) => ({ words: ['SET', key, 'me', 'NX', 'EX', '600'] }),
  (key) => ({ words: ['GET', key] }),
];

interface Sent extends Command {
  readonly sentMs: number;
  isOver: boolean;
  /** Undefined if the connection has closed first. */
  reply?: RespValue | undefined;
}

/** Generated tasks of one program, which share a few connections to one member. */
class Round {
  readonly #caller: Caller;
  readonly #stage: Stage;
  readonly #member: MemberAdapters;
  readonly #sent: Sent[] = [];
  /** The etcd and Consul callers, and when each sent its release. */
  readonly #releases = new Map<Caller, number>();
  #running = 0;

  constructor(caller: Caller, member: MemberAdapters) {
    this.#caller = caller;
    this.#stage = caller.stage;
    this.#member = member;
  }

  *run(name: string): Task {
    const { stage, stream } = this.#caller;
    const pool: RedisConnection[] = [];
    for (let left = stream.pick([1, 1, 3]); left > 0; left--)
      pool.push(yield* this.#caller.connect(this.#member));
    for (const connection of pool) connection.closesIfUnknown = false;
    const faultMs = stream.between(...(hasSentinel(stage) ? LONG_MS : stream.pick(DURATIONS_MS)));
    // The scheduler lets only a few commands of an unmeasured kind into the log during a fault.
    const warmUp = WORK.flatMap((work, at) => Array(8).fill({ words: work(`warm:${at}`).words }));
    if (stream.chance(0.7)) yield* this.#sendAll(pool[0]!, warmUp, 0);
    const tasks = [yield* this.#leasedLock(`${name}:leased`, faultMs)];
    for (let left = stream.between(1, 6); left > 0; left--)
      tasks.push(yield* this.#redisLock(`${name}:${left}`, stream.pick(pool), faultMs));
    while (stage.faults.remainingMs === 0 && !stage.faults.areOver) {
      yield* stage.sleep(100);
      stage.faults.aim(this.#member.node, faultMs);
    }
    for (const [at, task] of tasks.entries()) stage.run(`${name} task ${at}`, this.#counted(task));
    const servedMs = yield* this.#awaitService();
    while (this.#member.isOpen && this.#running > 0) yield* stage.sleep(100);
    yield* stage.sleep(Math.max(500, stage.faults.remainingMs));
    if (this.#member.isOpen) yield* this.#check(servedMs - TIMEOUT_MS);
    for (const connection of pool) connection.close();
  }

  *#counted(task: Task): Task {
    this.#running++;
    yield* task;
    this.#running--;
  }

  /** Takes a lock. The returned task renews it, works and releases it within about `spanMs`. */
  *#redisLock(key: string, connection: RedisConnection, spanMs: number): Task<Task> {
    const { stream } = this.#caller;
    const { take, renew, release } = stream.pick(LOCKS)(key);
    yield* this.#sendAll(connection, [{ words: take }], 0);
    const commands = Array.from(
      { length: stream.below(5) },
      (_, at): Command =>
        stream.chance(0.5) ? { words: renew } : stream.pick(WORK)(`${key}:${at}`),
    );
    commands.push({ words: release, effect: [['EXISTS', key], 0] });
    return this.#sendAll(connection, commands, (1.5 * spanMs) / commands.length);
  }

  /** Sends without waiting in between, as timers and pipelines do, then awaits all replies. */
  *#sendAll(connection: RedisConnection, commands: readonly Command[], gapMs: number): Task {
    const { stage, stream } = this.#caller;
    let last: Sent | undefined;
    for (const command of commands) {
      if (stream.chance(0.7)) yield* stage.sleep(stream.fraction() * gapMs);
      const sent: Sent = { ...command, sentMs: stage.world.nowMs, isOver: !connection.isOpen };
      this.#sent.push(sent);
      last = sent;
      if (sent.isOver) return;
      stage.world.trace(() => `unrivalled asks n${this.#member.node.id}: ${sent.words.join(' ')}`);
      connection.ask(sent.words, (reply) => Object.assign(sent, { reply, isOver: true }));
    }
    while (!last!.isOver && this.#member.isOpen) yield* stage.sleep(20);
  }

  /** The same for a lock of etcd or Consul. */
  *#leasedLock(key: string, spanMs: number): Task<Task> {
    const caller = this.#newCaller(key);
    const recipe = RECIPES[caller.stream.pick(['mutex', 'lockService', 'consul'] as const)];
    const lock = yield* recipe(caller, key);
    yield* lock.acquire();
    return this.#releaseWithin(spanMs, caller, lock);
  }

  *#releaseWithin(spanMs: number, caller: Caller, lock: Lock): Task {
    yield* this.#stage.sleep(caller.stream.below(spanMs));
    this.#releases.set(caller, this.#stage.world.nowMs);
    yield* lock.release();
  }

  #newCaller(name: string): Caller {
    const caller = new Caller(this.#stage, name);
    caller.limitMs = PATIENCE_MS;
    caller.startAt(this.#member);
    return caller;
  }

  /** Returns when the member has first applied a write after the fault. */
  *#awaitService(): Task<number> {
    const stage = this.#stage;
    yield* stage.sleep(stage.faults.healedMs - stage.world.nowMs);
    while (this.#member.isOpen && !(yield* this.#newCaller('probe').redis('SET', 'probe', '')));
    return stage.world.nowMs;
  }

  *#check(sinceMs: number): Task {
    const caller = this.#caller;
    const { world, oracle } = this.#stage;
    const fail = (what: string): void => world.fail('NoRivalNoHarm', what);
    for (const [{ name, firstFailure }, sentMs] of this.#releases)
      if (firstFailure !== undefined && sentMs >= sinceMs) fail(`${name} gets: ${firstFailure}`);
    const mayDisconnect = hasSentinel(this.#stage);
    for (const { words, effect, reply, sentMs } of this.#sent) {
      const error = reply instanceof RespError ? reply.text : undefined;
      if (sentMs < sinceMs && !error?.includes('held up')) continue;
      // Libraries resend a command that has no reply, but none that has got an error.
      if (reply === undefined && mayDisconnect) continue;
      if (isUnknownOutcome(reply) && mayDisconnect) oracle.count('unrivalled commands cut off');
      else if (reply === undefined || error) fail(`${words.join(' ')} gets: ${error ?? 'closed'}`);
      if (effect === undefined) continue;
      const found = yield* caller.insist(() => caller.redis(...effect[0]));
      if (found !== effect[1]) fail(`after ${words.join(' ')}, ${effect[0][0]} gives ${found}`);
      oracle.count('unrivalled effects');
    }
  }
}

export function* workWithoutRival(caller: Caller): Task {
  const { stage, stream, name } = caller;
  caller.limitMs = PATIENCE_MS;
  yield* stage.sleep(FIRST_FAULT_MS);
  for (let round = 0; stage.world.nowMs < stage.settings.faultsMs; round++) {
    // Only a leader gets commands into its log at the start of an outage.
    const leader = stage.members.find(({ node }) => node === leaderOf(stage.nodes));
    const member = (stream.chance(0.4) && leader) || stream.pick(stage.members);
    yield* new Round(caller, member).run(`${name}:${round}`);
  }
}
