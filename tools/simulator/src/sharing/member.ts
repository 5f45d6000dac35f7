// The real scheduler before a model of the log. Without Raft and adapters, a run can afford 1,000
// connections.
import type { Timer } from '@lockstep/model';
import { countWork, takeWork, WORK } from '@lockstep/model';
import { Clients, type CommandWaiter, type Estimate } from '@lockstep/replica';

export interface Request {
  readonly type: 'read' | 'write';
  readonly kind: string;
  readonly ms: number;
  readonly bytes?: number;
  /** What its adapter sees in the state. */
  readonly estimate?: Estimate;
}

export interface Program {
  readonly host: string;
  readonly connections: number;
  readonly depth: number;
  readonly pauseMs: number;
  /** `together`: all connections wait for the last reply. `reconnecting`: one for each request. */
  readonly manner: 'steady' | 'together' | 'reconnecting';
  /** A connection's request with this number. */
  request(number: number): Request;
}

/** What the scheduler passes to the log as a command's waiter. */
interface Admitted extends CommandWaiter {
  readonly window: { readonly limitMs: number };
}

interface Connection {
  /** `done` gets the size that the log's window had when it admitted the request. */
  send(request: Request, done: (windowMs: number) => void): void;
  isHeld(): boolean;
  close(): void;
}

/** The work that was done for a program so far, and its longest wait. */
interface Progress {
  workMs(): number;
  worstMs(): number;
}

export const BYTES = new Uint8Array(1_000_000);
/** A kind's first command counts as its third of the window, up to 2 ms plus its overhead. */
const newKindMs = (windowMs: number, bytes = 0): number =>
  Math.min(2 + overheadMs(bytes), windowMs / 3);
const PARSE_MS = 0.005;
/** What a command takes besides its apply. */
const overheadMs = (bytes: number): number => 0.03 + bytes / 100_000;
export const costOf = ({ type, ms, bytes = 0 }: Request): number =>
  ms + PARSE_MS + (type === 'write' ? overheadMs(bytes) : 0);

export const times = <T>(count: number, make: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => make(index));

/** Time passes by the member's work. A command is applied `commitMs` after it was submitted. */
export class Member {
  nowMs = 0;
  commitMs: number;
  /** Commits happen at multiples of this, as when commands share an entry. */
  batchMs = 0.001;
  /** What the link adds to the commits of this moment. They stay in order. */
  jitterMs = 0;
  /** Work takes this many times as long as the meter counts, as before V8 has compiled it. */
  slowness = 1;
  readonly #posted: (() => void)[] = [];
  readonly #timers: { atMs: number; callback(): void }[] = [];
  readonly #log: { atMs: number; request: Request; waiter: CommandWaiter }[] = [];
  readonly #clients: Clients;
  #request!: Request;
  #appliedMs = 0;
  #windowMs = 0;

  constructor(commitMs: number) {
    this.commitMs = commitMs;
    const replica = {
      member: 1,
      applying: { ms: () => this.#appliedMs, waiterOf: () => undefined },
      cleanUp: () => {},
      hurry: () => {},
      submit: (_: Uint8Array, waiter?: CommandWaiter) => {
        this.#windowMs = (waiter as Admitted).window.limitMs;
        const atMs = this.nowMs + this.commitMs + this.jitterMs;
        return this.#log.push({
          atMs: Math.ceil(atMs / this.batchMs) * this.batchMs,
          request: this.#request,
          waiter: waiter!,
        });
      },
    };
    const clock = { monotonicMs: () => this.nowMs, setTimer: this.after.bind(this) };
    const scheduler = { post: (callback: () => void) => void this.#posted.push(callback) };
    this.#clients = new Clients(replica, { clock, scheduler });
  }

  after(ms: number, callback: () => void): Timer {
    const timer = { atMs: this.nowMs + ms, callback };
    const at = this.#timers.findLastIndex(({ atMs }) => atMs <= timer.atMs);
    this.#timers.splice(at + 1, 0, timer);
    return { cancel: () => Object.assign(timer, { callback() {} }) };
  }

  /** Another member is behind from now on, so the costly window is small. */
  slowDown(): void {
    this.#clients.slowDown(Number.POSITIVE_INFINITY);
  }

  connect(host: string): Connection {
    const client = this.#clients.connect({ protocol: 'x', host, describe: () => ({}), close() {} });
    const flow = client.newFlow();
    const send = (request: Request, done: (windowMs: number) => void): void => {
      const { type, kind, ms, bytes = 0, estimate } = request;
      const mayStart = (): boolean =>
        type === 'read'
          ? flow.mayRun(kind, 0, estimate)
          : flow.maySubmit(kind, bytes, Infinity, estimate);
      flow.run(() => {
        if (!mayStart()) return true;
        this.nowMs += PARSE_MS;
        this.#request = request;
        if (type === 'write') {
          flow.submit(BYTES.subarray(0, bytes), { applied: () => done(windowMs), failed() {} });
          const windowMs = this.#windowMs;
        } else {
          this.#work(ms);
          done(0);
        }
        return false;
      });
    };
    return { send, isHeld: () => flow.isHeld, close: () => client.end() };
  }

  start({ host, connections, depth, pauseMs, manner, request }: Program): Progress {
    const unanswered = new Set<{ sentMs: number }>();
    const resting: (() => void)[] = [];
    const kinds = new Set<string>();
    let workMs = 0;
    let worstMs = 0;
    times(connections, () => {
      const kept = this.connect(host);
      let sent = 0;
      const sendAfter = (ms: number): void => {
        const wait = { sentMs: this.nowMs + ms };
        unanswered.add(wait);
        this.after(ms, () => {
          const connection = manner === 'reconnecting' ? this.connect(host) : kept;
          const next = request(sent++);
          connection.send(next, (windowMs) => {
            unanswered.delete(wait);
            const isNew = next.type === 'write' && !kinds.has(next.kind);
            kinds.add(next.kind);
            workMs += Math.max(costOf(next), isNew ? newKindMs(windowMs, next.bytes) : 0);
            worstMs = Math.max(worstMs, this.nowMs - wait.sentMs);
            if (connection !== kept) connection.close();
            resting.push(() => sendAfter(pauseMs));
            if (manner === 'together' && unanswered.size > 0) return;
            for (const wake of resting.splice(0)) wake();
          });
        });
      };
      times(depth, () => sendAfter(0));
    });
    return {
      workMs: () => workMs,
      worstMs: () => Math.max(worstMs, ...[...unanswered].map((one) => this.nowMs - one.sentMs)),
    };
  }

  runFor(ms: number, isDone = (): boolean => false): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs && !isDone(); this.nowMs += 0.1) {
      const due = this.#timers.findLastIndex(({ atMs }) => atMs <= this.nowMs) + 1;
      for (const timer of this.#timers.splice(0, due)) timer.callback();
      this.#applySlice();
      for (const callback of this.#posted.splice(0)) callback();
    }
  }

  #applySlice(): void {
    const startMs = this.nowMs;
    while (this.#log.length > 0 && this.#log[0]!.atMs <= startMs && this.nowMs < startMs + 5) {
      const { request, waiter } = this.#log.shift()!;
      takeWork();
      this.nowMs += overheadMs(request.bytes ?? 0);
      this.#appliedMs = request.ms * this.slowness;
      this.#work(request.ms);
      waiter.applied({ kind: 'done', result: undefined, revision: 0 });
    }
  }

  #work(ms: number): void {
    this.nowMs += ms * this.slowness;
    countWork(ms * WORK.ms);
  }
}
