// What a client library gives to jobs and groups: requests, a lease, a watch and locks.
import { etcdApi, type Rpc } from '@lockstep/adapter-etcd';
import type { ClientStream, EtcdConnection } from '../adapters/etcd-connection.ts';
import { first, start, type Task } from '../callers/task.ts';
import { CLOCK_RATE_MAX } from '../clock.ts';
import type { Stream } from '../seed.ts';
import { bytes, textOf } from '../workload/etcd-protocol-client.ts';
import { beginLife, type Life } from '../world.ts';
import { PREFIX, type Stage } from './stage.ts';

type KeyValue = ReturnType<typeof etcdApi.KV.range.response.decode>['kvs'][number];
type KeepAlive = ReturnType<typeof etcdApi.LEASE.keepAlive.request.decode>;

export interface Entry {
  readonly text: string;
  readonly created: number;
  readonly revision: number;
  readonly lease: bigint;
}

export interface Lease {
  readonly id: bigint;
  /** The process relies on it until then. A lease that has run out is not renewed. */
  untilUs: number;
}

export interface Hold {
  readonly key: string;
  readonly token: number;
  readonly lease: Lease;
}

export interface Answer {
  readonly isMade: boolean;
  /** That of the write. */
  readonly revision: number;
  /** The first expected key, if the write was not made. */
  readonly found: Entry | undefined;
}

/** Undefined deletes the key. */
type Put = readonly [key: string, value: object | undefined, lease?: Lease];
type Expected = readonly (readonly [key: string, revision: number])[];

const TIMEOUT_MS = 2500;
const RETRY_MS = 300;
const ALL = { key: bytes(PREFIX), rangeEnd: bytes(`${PREFIX.slice(0, -1)}0`) };
const NO_END = Buffer.alloc(0);
const HOLD_KEY = /\/hold-[^/]+$/;

const entryOf = ({ value, createRevision, modRevision, lease }: KeyValue): Entry => ({
  text: textOf(value),
  created: createRevision,
  revision: modRevision,
  lease,
});

/** One run of a user's program. It can crash, and freeze. */
export class Process {
  readonly stage: Stage;
  readonly owner: string;
  readonly ttlMs: number;
  readonly stream: Stream;
  readonly life: Life = beginLife(0);
  /** All keys under `PREFIX`, as its watch shows them. */
  keys = new Map<string, Entry>();
  isStopping = false;
  /** A frozen process does not know that yet. */
  isAskedToStop = false;
  #revision = 0;
  #connection: EtcdConnection | undefined;
  #lease: Lease | undefined;
  #isGranting = false;
  #programs = 0;
  #names = 0;
  readonly #wanted = new Set<string>();
  readonly #waiters = new Map<() => boolean, () => void>();

  /** `owner` is `HOST:NUMBER`, and unique. */
  constructor(stage: Stage, owner: string, ttlMs: number) {
    this.stage = stage;
    this.owner = owner;
    this.ttlMs = ttlMs;
    this.stream = stage.world.stream(`process:${owner}`);
    this.spawn(this.#watch());
  }

  /** The process exits when its last program has returned. */
  run(program: Task): this {
    this.#programs += 1;
    this.spawn(this.#main(program));
    return this;
  }

  spawn(task: Task): void {
    this.#after(0, () => start(this.stage.world, task, (step) => this.#after(0, step)));
  }

  stop(): void {
    this.trace('is asked to stop');
    this.isAskedToStop = true;
    this.#after(0, () => {
      this.isStopping = true;
    });
  }

  crash(): void {
    this.trace('ends');
    this.life.alive = false;
    this.#connection?.close();
  }

  freeze(ms: number): void {
    this.trace(`freezes for ${Math.round(ms)} ms`);
    this.stage.world.pause(this.life, Math.round(ms * 1000));
  }

  trace(text: string): void {
    this.stage.world.trace(() => `${this.owner} ${text}`);
  }

  newId(): string {
    return `${this.owner.replace(':', '_')}_${++this.#names}`;
  }

  /** The value of a key, as its watch shows it. */
  read<T>(key: string): T | undefined {
    const entry = this.keys.get(key);
    return entry && JSON.parse(entry.text);
  }

  /** Returns whether the condition holds. It is tested after each event of this process. */
  *until(condition: () => boolean, ms: number = Infinity): Task<boolean> {
    if (condition()) return true;
    const test = (): boolean => condition();
    let cancel = (): void => {};
    yield* first<void>((resume) => {
      this.#waiters.set(test, resume);
      if (ms !== Infinity) cancel = this.#after(ms, resume);
    });
    this.#waiters.delete(test);
    cancel();
    return condition();
  }

  *sleep(ms: number): Task {
    yield* this.until(() => false, ms);
  }

  isLive(lease: Lease): boolean {
    return this.stage.world.nowUs < lease.untilUs;
  }

  isHeld({ key, token, lease }: Hold): boolean {
    return this.isLive(lease) && this.keys.get(key)?.created === token;
  }

  /** One try. Undefined if the outcome is unknown. */
  *tryWrite(expected: Expected, [key, value, lease]: Put): Task<Answer | undefined> {
    const compare = expected.map(([name, modRevision]) => {
      return { result: 0, target: 2, key: bytes(name), rangeEnd: NO_END, modRevision } as const;
    });
    const flags = { prevKv: false, ignoreValue: false, ignoreLease: false };
    const put = { key: bytes(key), value: bytes(JSON.stringify(value) ?? ''), ...flags };
    const write = value
      ? { requestPut: { ...put, lease: lease?.id ?? 0n } }
      : { requestDeleteRange: { key: bytes(key), rangeEnd: NO_END, prevKv: false } };
    const range = etcdApi.KV.range.request.decode(NO_END);
    const failure = compare.slice(0, 1).map(({ key }) => ({ requestRange: { ...range, key } }));
    const reply = yield* this.#call(etcdApi.KV.txn, { compare, success: [write], failure });
    if (reply === undefined) return undefined;
    const found = reply.responses[0]?.responseRange?.kvs[0];
    const revision = reply.header!.revision;
    return { isMade: reply.succeeded, revision, found: found && entryOf(found) };
  }

  /**
   * Writes a key that still has this revision, and returns its new one. 0 if another has written
   * first. Undefined if that cannot be told, because a try got no answer.
   */
  *replace(revision: number, put: Put): Task<number | undefined> {
    const [key, value, lease] = put;
    for (let isSure = true; !lease || this.isLive(lease); isSure = false) {
      const answer = yield* this.tryWrite([[key, revision]], put);
      if (answer === undefined) continue;
      if (answer.isMade) return answer.revision;
      // An earlier try has succeeded. If that was a delete, no key is left to have a revision.
      if (answer.found?.text === JSON.stringify(value)) return (answer.found ?? answer).revision;
      return isSure ? 0 : undefined;
    }
    return undefined;
  }

  /** A linearizable read. */
  *get(key: string): Task<Entry | undefined> {
    for (;;) {
      const reply = yield* this.#call(etcdApi.KV.range, { key: bytes(key) });
      if (reply) return reply.kvs[0] && entryOf(reply.kvs[0]);
    }
  }

  /** Takes a lock. Undefined if it has given up, or has lost its lease. */
  *hold(name: string, givesUp: () => boolean, value: object = {}): Task<Hold | undefined> {
    const lease = yield* this.#liveLease();
    if (givesUp()) return undefined;
    const key = `${name}/hold-${this.newId()}`;
    this.#wanted.add(key);
    const token = (yield* this.replace(0, [key, value, lease])) ?? 0;
    const hold = { key, token, lease };
    const isGone = (): boolean =>
      !this.isLive(lease) || (this.#revision >= token && !this.isHeld(hold));
    const isFirst = (): boolean =>
      this.isHeld(hold) &&
      !this.keys
        .entries()
        .some(([other, { created }]) => created < token && other.startsWith(`${name}/`));
    const isOver = (): boolean => givesUp() || isGone();
    while (!(yield* this.until(() => isOver() || isFirst())));
    if (!isOver()) return hold;
    yield* this.release(hold);
    return undefined;
  }

  *release({ key, lease }: Pick<Hold, 'key' | 'lease'>): Task {
    while (this.isLive(lease) && !(yield* this.tryWrite([], [key, undefined])));
    this.#wanted.delete(key);
  }

  *#main(program: Task): Task {
    yield* program;
    if (--this.#programs === 0) this.crash();
  }

  /** Returns a function that cancels the event. */
  #after(ms: number, run: () => void): () => void {
    const event = this.stage.world.after(ms * 1000, this.life, 'instance', () => {
      run();
      for (const [test, resume] of this.#waiters) if (test()) resume();
    });
    return () => {
      event.run = undefined;
    };
  }

  *#connected(): Task<EtcdConnection> {
    while (this.#connection?.isOver !== false) {
      const adapters = this.stage.members.pick(this.stream, false);
      if (adapters) this.#connection = adapters.connectEtcd(() => this.#after(0, () => {}));
      else yield* this.sleep(RETRY_MS);
    }
    return this.#connection;
  }

  /** After any error it goes to another member. */
  *#call<Q, S>(rpc: Rpc<Q, S>, request: Partial<Q>): Task<S | undefined> {
    const connection = yield* this.#connected();
    let cancel = (): void => {};
    const reply = yield* first<S | undefined>((resume) => {
      connection.unary(rpc, request, (_error, response) => resume(response));
      cancel = this.#after(TIMEOUT_MS, () => resume(undefined));
    });
    cancel();
    if (reply !== undefined) return reply;
    connection.close();
    yield* this.sleep(RETRY_MS);
    return undefined;
  }

  *#liveLease(): Task<Lease> {
    while (this.#lease === undefined || !this.isLive(this.#lease)) {
      if (this.#isGranting) {
        yield* this.until(() => !this.#isGranting);
        continue;
      }
      this.#isGranting = true;
      const sentUs = this.stage.world.nowUs;
      const reply = yield* this.#call(etcdApi.LEASE.grant, { TTL: this.ttlMs / 1000, ID: 0n });
      this.#isGranting = false;
      if (reply === undefined) continue;
      this.#lease = { id: reply.ID, untilUs: 0 };
      this.#extend(this.#lease, sentUs);
      this.spawn(this.#renew(this.#lease));
    }
    return this.#lease;
  }

  #extend(lease: Lease, sentUs: number): void {
    lease.untilUs = Math.floor(sentUs + (this.ttlMs / CLOCK_RATE_MAX - 5) * 1000);
    this.#after((lease.untilUs - this.stage.world.nowUs) / 1000, () => {});
  }

  *#renew(lease: Lease): Task {
    for (let pauseMs = this.ttlMs / 3; ;) {
      yield* this.sleep(pauseMs);
      const connection = yield* this.#connected();
      if (!this.isLive(lease)) return;
      const sentUs = this.stage.world.nowUs;
      let stream: ClientStream<KeepAlive> | undefined;
      const isRenewed = yield* first<boolean>((resume) => {
        const response = ({ TTL }: { TTL: number }): void => resume(TTL > 0);
        const ended = (): void => resume(false);
        stream = connection.stream(etcdApi.LEASE.keepAlive, true, { response, ended });
        stream.send({ ID: lease.id });
        this.#after(this.ttlMs / 4, ended);
      });
      stream?.cancel();
      if (!isRenewed) connection.close();
      else if (this.isLive(lease)) this.#extend(lease, sentUs);
      pauseMs = isRenewed ? this.ttlMs / 3 : RETRY_MS;
    }
  }

  /** Lists the keys, and follows them until the stream ends. */
  *#watch(): Task {
    for (;;) {
      const listed = yield* this.#call(etcdApi.KV.range, ALL);
      if (listed === undefined) continue;
      this.keys = new Map();
      for (const kv of listed.kvs) this.#saw(kv, false);
      this.#revision = listed.header!.revision;
      const connection = yield* this.#connected();
      let isOver = false;
      const end = (): void => {
        isOver = true;
      };
      const stream = connection.stream(etcdApi.WATCH.watch, true, {
        response: ({ canceled, events }) =>
          this.#after(0, () => {
            isOver ||= canceled;
            if (!isOver) for (const { type, kv } of events) this.#saw(kv!, type !== 0);
          }),
        ended: () => this.#after(0, end),
      });
      const flags = { progressNotify: false, prevKv: false, fragment: false, filters: [] };
      const startRevision = this.#revision + 1;
      stream.send({ createRequest: { ...ALL, ...flags, startRevision, watchId: 0n } });
      yield* this.until(() => isOver);
      connection.close();
    }
  }

  #saw(kv: KeyValue, isDeleted: boolean): void {
    const [key, lease] = [textOf(kv.key), this.#lease];
    this.#revision = Math.max(this.#revision, kv.modRevision);
    if (isDeleted) this.keys.delete(key);
    else this.keys.set(key, entryOf(kv));
    // A try that had timed out has put this key after its release.
    const isLeft = kv.lease === lease?.id && HOLD_KEY.test(key) && !this.#wanted.has(key);
    if (isLeft && !isDeleted) this.spawn(this.release({ key, lease }));
  }
}
