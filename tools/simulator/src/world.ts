import { mixNumber, mixText, Stream } from './seed.ts';

/** One run of a node's process. Its events are dropped once it has ended. */
export interface Life {
  readonly node: number;
  alive: boolean;
  /** The process is paused until this time. Its events then run in a burst. */
  pausedUntilUs: number;
  /** What clients have sent stays unread until this time. */
  readsClientsFromUs: number;
  /** Events that became due during the pause. */
  readonly held: Scheduled[];
}

export function beginLife(node: number): Life {
  return { node, alive: true, pausedUntilUs: 0, readsClientsFromUs: 0, held: [] };
}

/** A scheduled event. Clearing `run` cancels it, and a pause of its owner delays it. */
export interface Scheduled {
  atUs: number;
  readonly order: number;
  readonly owner: Life | undefined;
  readonly kind: string;
  run: (() => void) | undefined;
}

export interface Violation {
  readonly invariant: string;
  readonly message: string;
  readonly atUs: number;
}

/**
 * Virtual time (µs) and its event queue, a binary heap ordered by time and then by scheduling
 * order. All activity goes through this queue, so a seed always produces the same run.
 */
export class World {
  readonly seed: number;
  nowUs = 0;
  events = 0;
  /** Digest of all events so far: equal seeds must give equal digests. */
  digest = 0x811c9dc5;
  /** The first broken invariant; the run ends with it. */
  violation: Violation | undefined;
  afterEvent: (owner: Life | undefined) => void = () => {};
  /** Receives each trace line. Without it, trace lines are not even formatted. */
  readonly tracer: ((line: string) => void) | undefined;
  /** The process whose event is running. Undefined for clients and faults. */
  running: Life | undefined;
  readonly #heap: Scheduled[] = [];
  #order = 0;

  constructor(seed: number, tracer?: (line: string) => void) {
    this.seed = seed;
    this.tracer = tracer;
  }

  stream(label: string): Stream {
    return new Stream(this.seed, label);
  }

  get nowMs(): number {
    return this.nowUs / 1000;
  }

  /** Records the first violation. Never throws: production code would catch it. */
  fail(invariant: string, message: string): void {
    this.violation ??= { invariant, message, atUs: this.nowUs };
    this.trace(() => `VIOLATION ${invariant}: ${message}`);
  }

  trace(line: () => string): void {
    this.tracer?.(`${(this.nowUs / 1000).toFixed(3).padStart(11)} ${line()}`);
  }

  note(text: string): void {
    this.digest = mixText(this.digest, text);
  }

  at(atUs: number, owner: Life | undefined, kind: string, run: () => void): Scheduled {
    const time = Math.max(this.nowUs, Math.round(atUs));
    const event: Scheduled = { atUs: time, order: this.#order++, owner, kind, run };
    this.#push(event);
    return event;
  }

  after(delayUs: number, owner: Life | undefined, kind: string, run: () => void): Scheduled {
    return this.at(this.nowUs + delayUs, owner, kind, run);
  }

  /** The running event takes this long. All processes share one core, so other events wait. */
  spend(us: number): void {
    this.nowUs += us;
  }

  /** Pauses the process for `us`, or until `resume`. */
  pause(life: Life, us: number): void {
    life.pausedUntilUs = Math.max(life.pausedUntilUs, this.nowUs + us);
    this.after(us, undefined, 'resume', () => {
      if (this.nowUs >= life.pausedUntilUs) this.resume(life);
    });
  }

  /** Ends the pause. The events that became due run now, in their original order. */
  resume(life: Life): void {
    life.pausedUntilUs = 0;
    for (const event of life.held.splice(0)) {
      event.atUs = this.nowUs;
      this.#push(event);
    }
  }

  /** Runs the next event; false when there is none before `endUs`. */
  step(endUs: number): boolean {
    for (;;) {
      const event = this.#heap[0];
      if (event === undefined || event.atUs > endUs) return false;
      this.#pop();
      const { owner, run } = event;
      if (run === undefined || owner?.alive === false) continue;
      if (owner !== undefined && owner.pausedUntilUs > event.atUs) {
        owner.held.push(event);
        continue;
      }
      if (owner !== undefined && owner.readsClientsFromUs > event.atUs && event.kind === 'pipe') {
        event.atUs = owner.readsClientsFromUs;
        this.#push(event);
        continue;
      }
      this.nowUs = Math.max(this.nowUs, event.atUs);
      this.events += 1;
      this.digest = mixNumber(mixText(this.digest, event.kind), event.atUs + (owner?.node ?? 0));
      this.running = owner;
      run();
      this.running = undefined;
      this.afterEvent(owner);
      return true;
    }
  }

  /** Runs events until `endUs`, a violation, or `done` returns true. */
  run(endUs: number, done: () => boolean = () => false): void {
    while (this.violation === undefined && !done()) {
      if (!this.step(endUs)) {
        this.nowUs = Math.max(this.nowUs, endUs);
        return;
      }
    }
  }

  #push(event: Scheduled): void {
    const heap = this.#heap;
    let at = heap.length;
    heap.push(event);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (!isBefore(event, heap[parent]!)) break;
      heap[at] = heap[parent]!;
      at = parent;
    }
    heap[at] = event;
  }

  #pop(): void {
    const heap = this.#heap;
    const last = heap.pop()!;
    if (heap.length === 0) return;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child += 1;
      if (!isBefore(heap[child]!, last)) break;
      heap[at] = heap[child]!;
      at = child;
    }
    heap[at] = last;
  }
}

function isBefore(a: Scheduled, b: Scheduled): boolean {
  return a.atUs < b.atUs || (a.atUs === b.atUs && a.order < b.order);
}
