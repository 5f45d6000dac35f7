// Counts the work of the request that is running, for the scheduler. No result may depend on
// the meter, so any release may change the prices.

/** Prices in the steps of a transaction's budget, which take about 40 ns. */
export const WORK = {
  ms: 25_000,
  /** One step of a flow, such as parsing a short request. */
  step: 150,
  /** Visiting a record in a scan. */
  visit: 5,
  /** Encoding one item of a long reply. */
  item: 15,
  /** Changing a record, with its part of the checkpoint. */
  change: 250,
  /** Queueing an event for a watcher, or a task for a flow. */
  event: 25,
  /** One write to a socket. */
  send: 600,
  /** Receiving or sending a byte. */
  byte: 1 / 16,
} as const;

/** What the meter counts for changing so many records, in milliseconds. */
export const changesMs = (records: number): number => (records * WORK.change) / WORK.ms;

const WATCH_STEPS = 4 * WORK.ms;

const meter = { steps: 0, unwatchedSteps: 0 };
const otherWatchers = new Set<() => void>();
let watcher: (() => void) | undefined = () => {
  for (const callback of otherWatchers) callback();
};

/** Runs the task, and calls back from inside it after every few milliseconds of work. */
export function watchWork<T>(task: { run(): T }, callback: () => void): T {
  const outer = watcher;
  watcher = callback;
  meter.unwatchedSteps = 0;
  try {
    return task.run();
  } finally {
    watcher = outer;
  }
}

/** Like `watchWork`, for the process's work outside of it. Returns the function that ends this. */
export function watchOtherWork(callback: () => void): () => void {
  otherWatchers.add(callback);
  return () => void otherWatchers.delete(callback);
}

export function countWork(steps: number): void {
  meter.steps += steps;
  noteProgress(steps);
}

/** For a long loop whose work is counted before or after it. Only the watcher hears of this. */
export function noteProgress(steps: number = WORK.event): void {
  meter.unwatchedSteps += steps;
  if (meter.unwatchedSteps < WATCH_STEPS) return;
  meter.unwatchedSteps = 0;
  watcher?.();
}

/** Returns what was counted since the last call. */
export function takeWork(): number {
  const { steps } = meter;
  meter.steps = 0;
  return steps;
}

/** Runs work that is no part of any request. */
export function withoutCounting(work: () => void): void {
  const [counted, outer] = [{ ...meter }, watcher];
  watcher = undefined;
  try {
    work();
  } finally {
    Object.assign(meter, counted);
    watcher = outer;
  }
}
