import { etcdApi, type Rpc } from '@lockstep/adapter-etcd';
import { ErrorCode } from '@lockstep/adapter-zookeeper';
import type { ConsulAnswer } from '../adapters/consul-request.ts';
import type { EtcdConnection } from '../adapters/etcd-connection.ts';
import type { MemberAdapters } from '../adapters/member-adapters.ts';
import type { Habit } from '../plan-terms.ts';
import type { Stream } from '../seed.ts';
import type { MultiOperation, Reply } from '../wire/zookeeper.ts';
import { COSTLY, COSTLY_CHANGE_US } from '../work.ts';
import { RedisConnection, RespError, type RespValue } from '../workload/redis-connection.ts';
import { ZooKeeperConnection } from '../workload/zookeeper-connection.ts';
import type { Stage } from './stage.ts';
import { first, type Task } from './task.ts';

/** The cluster cannot tell a request that is given up sooner from a slow one. */
export const LIMIT_MS_MIN = 400;
/** The default `late-request-age`, on a clock that is slow. */
const SILENT_MS_MIN = 3500;
export const SESSION_MS = 10_000;
const ZOOKEEPER_RESULTS: number[] = [ErrorCode.Ok, ErrorCode.NoNode, ErrorCode.NodeExists];
const NEW_SESSION = { id: 0n, password: new Uint8Array(16), timeoutMs: SESSION_MS };

const POOL_SIZE = 4;

/**
 * `one` stays at a member until a request fails. `all` knows all addresses, and asks each in turn.
 * `pool` has a few connections, which a balancer spreads. `fresh` connects for each request.
 */
export const WAYS = ['one', 'all', 'pool', 'fresh'] as const;

/** A caller's stay at one member. It ends with the first request that fails. */
export interface Visit {
  readonly member: MemberAdapters;
  etcd?: EtcdConnection;
  redis?: RedisConnection;
  zookeeper?: ZooKeeperConnection;
  cancel?: () => void;
  /** 'timeout', 'closed', or the member's error. */
  failure?: string;
}

type Send<T> = (visit: Visit, answer: (reply: T) => void, fail: (why: string) => void) => void;

/**
 * A client library with a time limit. A request that fails returns undefined, and the next goes to
 * another member. Requests reach their member within milliseconds; only a close can be stuck.
 */
export class Caller {
  readonly stage: Stage;
  readonly name: string;
  readonly stream: Stream;
  limitMs: number;
  /** The share of closes and cancellations that arrive only after the fault. */
  stuckShare: number;
  way: (typeof WAYS)[number] = 'one';
  /** It neither closes nor cancels what it gives up. */
  neverCloses = false;
  firstFailure: string | undefined;
  #visit: Visit | undefined;
  #habits: readonly Habit[] = [];
  /** The other connections that it keeps open. */
  #pool: Visit[] = [];
  /** The visits whose close is stuck. */
  readonly #unclosed = new Set<Visit>();

  constructor(stage: Stage, name: string) {
    this.stage = stage;
    this.name = name;
    this.stream = stage.world.stream(name);
    this.limitMs = this.stream.pick([LIMIT_MS_MIN, LIMIT_MS_MIN, 500, 1000, SILENT_MS_MIN]);
    this.stuckShare = 0.4;
  }

  /** `staysAtOne`: the program relies on its connection. */
  takeHabits(staysAtOne: boolean): void {
    this.#habits = this.stage.settings.callers!.habits ?? [];
    if (this.#habits.includes('spreads') && !staysAtOne) this.way = this.stream.pick(WAYS);
    if (this.#habits.includes('silent')) this.limitMs = SILENT_MS_MIN;
    if (this.#habits.includes('just misses')) this.limitMs = LIMIT_MS_MIN;
  }

  /** The visit that the next request will use. */
  *visit(): Task<Visit> {
    for (;;) {
      const last = this.#visit;
      if (last !== undefined && last.failure === undefined) return last;
      // Its own backlog is no reason to leave a member.
      const mayReturn = this.#habits.includes('floods') && this.stream.chance(0.4);
      const others = this.stage.members.filter((member) => mayReturn || member !== last?.member);
      if (others.length === 0) yield* this.stage.sleep(100);
      else this.#turnTo({ member: this.stream.pick(others) });
    }
  }

  startAt(member: MemberAdapters): void {
    this.#turnTo({ member });
  }

  #turnTo(visit: Visit): void {
    this.#visit = visit;
    // A network that carries a new request also carries an old connection's close.
    for (const old of this.#unclosed) if (old.member === visit.member) this.#close(old);
  }

  /** Chooses the connection for the request after an answered one. */
  #moveOn(last: Visit): void {
    const { members } = this.stage;
    if (this.way === 'one' || members.length === 0) return;
    if (this.way === 'fresh') {
      this.#unclosed.add(last);
      this.#close(last);
      this.#visit = undefined;
      return;
    }
    const pool = [...new Set([...this.#pool, last])].filter(
      (one) => !one.failure && one.member.isOpen,
    );
    this.#pool = pool;
    if (this.way === 'all') {
      const member = members[(members.indexOf(last.member) + 1) % members.length]!;
      this.#turnTo(pool.find((one) => one.member === member) ?? { member });
    } else if (pool.length < POOL_SIZE) this.#turnTo({ member: this.stream.pick(members) });
    else this.#turnTo(this.stream.pick(pool));
  }

  /** May pipeline so many costly writes that the next request misses its time limit. */
  *flood(): Task {
    const { stage, stream, name } = this;
    const { world, settings, faults, oracle } = stage;
    if (!this.#habits.includes('floods') || world.nowMs > settings.faultsMs) return;
    const { etcd, redis } = yield* this.visit();
    if (!(etcd || redis) || faults.remainingMs > 0 || stream.chance(0.5)) return;
    const forMs = this.limitMs + stream.between(200, 1000);
    const key = `${COSTLY} ${name}`;
    this.#trace(() => `sends a backlog of ${forMs} ms`);
    for (let ms = 0; ms < forMs; ms += (settings.members * COSTLY_CHANGE_US) / 1000) {
      etcd?.unary(etcdApi.KV.put, { key: Buffer.from(key) }, () => {});
      redis?.ask(['SET', key, ''], () => {});
    }
    faults.holdUp(forMs);
    oracle.count('backlogs');
  }

  /** A further Redis connection, which the program uses by itself. By default at any member. */
  *connect(member?: MemberAdapters): Task<RedisConnection> {
    while (this.stage.members.length === 0) yield* this.stage.sleep(100);
    return this.#redisAt(member ?? this.stream.pick(this.stage.members));
  }

  #redisAt(member: MemberAdapters): RedisConnection {
    return new RedisConnection(member, {
      closed: () => this.#trace(() => `is disconnected from n${member.node.id}`),
      surplus: () => this.stage.world.fail('AnsweredOnce', `${this.name} gets a surplus reply`),
    });
  }

  /** Offers the next request as the target of a fault. */
  *aim(): Task {
    const aboutMs = this.#habits.includes('just misses') ? this.limitMs : undefined;
    this.stage.faults.aim((yield* this.visit()).member.node, aboutMs);
  }

  /** Repeats a request until it is answered. */
  *insist<T>(request: () => Task<T | undefined>): Task<T> {
    for (;;) {
      const reply = yield* request();
      if (reply !== undefined) return reply;
    }
  }

  leave(why: string): void {
    const visit = this.#visit!;
    visit.failure = why;
    this.firstFailure ??= why;
    // Only its age, or the strict rule, protects against a caller that leaves unseen.
    const isOld = visit.redis !== undefined && why === 'timeout' && this.limitMs >= SILENT_MS_MIN;
    if (this.neverCloses || (isOld && this.#habits.includes('silent'))) {
      this.stage.oracle.count('silent timeouts');
      return;
    }
    const isStuck = this.stream.chance(this.stuckShare) && (isOld || this.stage.isStrict);
    this.#trace(() => `leaves: ${why}${isStuck ? ', and its close is stuck' : ''}`);
    this.#unclosed.add(visit);
    const stuckMs = isStuck ? this.stream.below(2 * this.stage.faults.remainingMs) : 0;
    this.stage.after(stuckMs, () => this.#close(visit));
  }

  #close(visit: Visit): void {
    if (!this.#unclosed.delete(visit)) return;
    visit.cancel?.();
    visit.redis?.socket.finish();
    visit.zookeeper?.socket.finish();
    // gRPC cancels a call, and keeps the connection.
    this.stage.after(this.stream.pick([0, 20_000]), () => visit.etcd?.close());
  }

  etcd<Q, S>(rpc: Rpc<Q, S>, fields: Partial<Q>): Task<S | undefined> {
    return this.#ask(rpc.path, (visit, answer, fail) => {
      visit.etcd ??= visit.member.connectEtcd(() => {});
      visit.cancel = visit.etcd.unary(rpc, fields, (error, response) =>
        error === undefined ? answer(response!) : fail(error.message),
      );
    });
  }

  redis(...words: string[]): Task<RespValue | undefined> {
    return this.#ask(words.join(' '), (visit, answer, fail) => {
      visit.redis ??= this.#redisAt(visit.member);
      if (!visit.redis.isOpen) fail('not connected');
      visit.redis.ask(words, (value) => {
        if (value === undefined) fail('closed');
        else if (value instanceof RespError) fail(value.text);
        else answer(value);
      });
    });
  }

  consul(line: string, body = ''): Task<ConsulAnswer | undefined> {
    return this.#ask(`${line} ${body}`, (visit, answer, fail) => {
      const request = visit.member.askConsul(line, body, (reply) =>
        [200, 404].includes(reply.status) ? answer(reply) : fail(reply.text),
      );
      visit.cancel = () => request.close();
    });
  }

  /** Pipelines the requests, and returns the last reply. Each visit has a new session. */
  *zookeeper(...requests: MultiOperation[]): Task<Reply | undefined> {
    if (!(yield* this.visit()).zookeeper && !(yield* this.#openSession())) return undefined;
    const what = `ZooKeeper ${requests.map(([type]) => type)}`;
    return yield* this.#ask<Reply>(what, ({ zookeeper }, answer, fail) => {
      if (!zookeeper!.isOpen) fail('not connected');
      for (const request of requests) {
        zookeeper!.request(...request, (reply) => {
          if (reply === undefined) fail('closed');
          else if (!ZOOKEEPER_RESULTS.includes(reply.error)) fail(`error ${reply.error}`);
          else if (request === requests.at(-1)) answer(reply);
        });
      }
      zookeeper!.flush();
    });
  }

  #openSession(): Task<true | undefined> {
    return this.#ask('a new session', (visit, answer, fail) => {
      visit.zookeeper = new ZooKeeperConnection(visit.member, NEW_SESSION, 0, {
        attached: () => answer(true),
        event: () => {},
        closed: () => fail('no session'),
        wrong: (what) => this.stage.world.fail('SessionOrder', `${this.name} ${what}`),
      });
    });
  }

  *#ask<T>(what: string, send: Send<T>): Task<T | undefined> {
    const { stage } = this;
    const visit = yield* this.visit();
    const sentMs = stage.world.nowMs;
    this.#trace(() => `asks n${visit.member.node.id}: ${what}`);
    const outcome = yield* first<{ reply: T } | string>((resume) => {
      stage.after(this.limitMs, () => resume('timeout'));
      if (visit.member.isOpen) send(visit, (reply) => resume({ reply }), resume);
      else resume('not connected');
    });
    if (typeof outcome !== 'string') {
      const { reply } = outcome;
      this.#trace(() => `gets ${String(reply).replace('[object Object]', 'its reply')}`);
      this.#moveOn(visit);
      return reply;
    }
    stage.oracle.count('requests given up');
    this.leave(outcome);
    yield* stage.sleep(sentMs + LIMIT_MS_MIN - stage.world.nowMs);
    return undefined;
  }

  #trace(line: () => string): void {
    this.stage.world.trace(() => `${this.name} ${line()}`);
  }
}
