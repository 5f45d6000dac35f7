// What the admin port writes for an operator, and what other programs do to a job's lock.
import type { Task } from '../callers/task.ts';
import { type JobLedger, timesOf } from './job-ledger.ts';
import type { Process } from './process.ts';
import { isCalm, PREFIX } from './stage.ts';
import type { WallClocks } from './wall-clocks.ts';

interface Control {
  readonly paused?: object | undefined;
  readonly requests?: readonly object[];
  readonly cancel?: number;
  readonly reset?: true;
}

export const ACTIONS = [
  ...(['run now', 'run again', 'run a range', 'pause', 'resume', 'cancel', 'reset'] as const),
  ...(['drain', 'let back', 'unlock', 'take the lock'] as const),
];
export type Action = (typeof ACTIONS)[number];

export function* setDrained(process: Process, host: string, isDrained: boolean): Task {
  const key = `${PREFIX}~drained/${host}`;
  // A write that changes the revision keeps an earlier try from taking effect later.
  for (const value of isDrained ? [{}] : [{}, undefined]) {
    while (!(yield* process.replace((yield* process.get(key))?.revision ?? 0, [key, value])));
  }
}

export class JobOperator {
  readonly #process: Process;
  readonly #ledger: JobLedger;
  readonly #clocks: WallClocks;
  readonly #folder: string;

  constructor(process: Process, ledger: JobLedger, clocks: WallClocks) {
    this.#process = process;
    this.#ledger = ledger;
    this.#clocks = clocks;
    this.#folder = `${ledger.plan.name}.job/`;
  }

  /** One try. Returns whether it is confirmed. */
  *act(action: Exclude<Action, 'drain' | 'let back'>): Task<boolean> {
    const [process, ledger] = [this.#process, this.#ledger];
    const { name, periods } = ledger.plan;
    const every = periods.reduce((product, period) => (product * period) / 1000);
    const now = this.#clocks.earliestMs;
    const past = Math.floor(now / every - process.stream.below(3)) * every;
    switch (action) {
      case 'run now':
        return yield* this.#ask({ due: now - (now % 2) + 1 }, []);
      case 'run again':
        return yield* this.#ask({ due: past }, []);
      case 'run a range': {
        const [from, to] = [past - 3000, past];
        const times = new Set(periods.flatMap((period) => timesOf(period, from, to)));
        return yield* this.#ask({ from, to }, [...times]);
      }
      case 'pause': {
        const paused = { reason: 'maintenance', by: process.owner, at: now };
        const revision = yield* this.#change((control) => ({ ...control, paused }));
        ledger.pausedAt = Math.min(ledger.pausedAt, revision);
        return revision < Infinity;
      }
      case 'resume':
        ledger.pausedAt = Infinity;
        return (yield* this.#change((control) => ({ ...control, paused: undefined }))) < Infinity;
      case 'reset':
        ledger.noteReset();
        return (yield* this.#change((control) => ({ ...control, reset: true }))) < Infinity;
      case 'cancel':
        return yield* this.#cancel();
      case 'unlock': {
        const key = process.keys.keys().find((one) => one.startsWith(`${name}/`));
        if (key === undefined) return false;
        ledger.evicted.add(key);
        return (yield* process.tryWrite([], [key, undefined])) !== undefined;
      }
      case 'take the lock': {
        const hold = yield* process.hold(name, () => isCalm(process.stage));
        if (hold === undefined) return false;
        // The library of 0.11.0 has another lock.
        if (!ledger.plan.isMixed && process.isHeld(hold)) ledger.enter(process, hold);
        yield* process.sleep(process.stream.below(3000));
        ledger.leave(hold);
        yield* process.release(hold);
        return true;
      }
    }
  }

  /** The schedule that counts may have any of `times`. It surely has the request's end. */
  *#ask(request: { due: number } | { from: number; to: number }, times: number[]): Task<boolean> {
    const sure = 'due' in request ? request.due : request.to;
    const revision = yield* this.#change((control) => {
      for (const due of new Set([sure, ...times])) this.#ledger.timeOf(due).asks += 1;
      return { ...control, requests: [...(control.requests ?? []), request] };
    });
    if (revision < Infinity) this.#ledger.timeOf(sure).askedAt = revision;
    return revision < Infinity;
  }

  *#cancel(): Task<boolean> {
    const key = `${this.#folder}record`;
    const record = yield* this.#process.get(key);
    const { run, manualRun = run } = JSON.parse(record?.text ?? '{}');
    if (manualRun === undefined) return false;
    const { due } = this.#process.stream.pick([run ?? manualRun, manualRun]);
    const time = this.#ledger.timeOf(due);
    const revision = yield* this.#change(
      (control) => {
        if (control.cancel !== undefined) return undefined;
        time.cancelledAt ??= Infinity;
        return { ...control, cancel: due };
      },
      [[key, record!.revision]],
    );
    if (revision < Infinity) time.cancelledAt = revision;
    return revision < Infinity;
  }

  /** Returns the revision of the change, or Infinity if it is not confirmed. */
  *#change(
    change: (control: Control) => Control | undefined,
    expected: (readonly [string, number])[] = [],
  ): Task<number> {
    const [process, key] = [this.#process, `${this.#folder}control`];
    const before = yield* process.get(key);
    const control = change(JSON.parse(before?.text ?? '{}'));
    if (control === undefined) return Infinity;
    const value = { format: 'lockstep/1', ...control };
    process.trace(`writes ${key} ${JSON.stringify(control)}`);
    const answer = yield* process.tryWrite(
      [[key, before?.revision ?? 0], ...expected],
      [key, value],
    );
    return answer?.isMade ? answer.revision : Infinity;
  }
}
