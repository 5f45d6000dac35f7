import type { Rpc } from '@lockstep/adapter-etcd';
import { ErrorCode } from '@lockstep/adapter-zookeeper';
import type { ConsulAnswer } from '../adapters/consul-request.ts';
import type { EtcdConnection } from '../adapters/etcd-connection.ts';
import type { MemberAdapters } from '../adapters/member-adapters.ts';
import type { Stream } from '../seed.ts';
import type { MultiOperation, Reply } from '../wire/zookeeper.ts';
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
  /** It sends each request to another member, as a pool behind a load balancer does. */
  hops = false;
  firstFailure: string | undefined;
  #visit: Visit | undefined;
  /** The visits whose close is stuck. */
  readonly #unclosed = new Set<Visit>();

  constructor(stage: Stage, name: string) {
    this.stage = stage;
    this.name = name;
    this.stream = stage.world.stream(name);
    this.limitMs = this.stream.pick([LIMIT_MS_MIN, LIMIT_MS_MIN, 500, 1000, SILENT_MS_MIN]);
    this.stuckShare = stage.isLevelHeld ? 0 : 0.4;
  }

  /** The visit that the next request will use. */
  *visit(): Task<Visit> {
    for (;;) {
      const last = this.#visit;
      if (last !== undefined && last.failure === undefined) return last;
      const others = this.stage.members.filter((member) => member !== last?.member);
      if (others.length === 0) yield* this.stage.sleep(100);
      else this.#visit = { member: this.stream.pick(others) };
      // A network that carries a new connection also carries the old one's close.
      for (const old of this.#unclosed) if (old.member === this.#visit?.member) this.#close(old);
    }
  }

  /** Offers the next request as the target of a fault. */
  *aim(): Task {
    this.stage.faults.aim((yield* this.visit()).member.node);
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
      visit.redis ??= new RedisConnection(visit.member, {
        closed: () => this.#trace(() => `is disconnected from n${visit.member.node.id}`),
        surplus: () => this.stage.world.fail('AnsweredOnce', `${this.name} gets a surplus reply`),
      });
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
      if (this.hops) {
        this.#unclosed.add(visit);
        this.#close(visit);
        this.#visit = undefined;
      }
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
