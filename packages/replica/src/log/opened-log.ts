import type { FileError, Index, Term } from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import type { LogState, LogStore, OpenLog } from '@lockstep/storage';

/** `available` is called when pending entries have been read from disk. */
export interface OpenedLog {
  readonly log: LogStore;
  available: () => void;
  /** Rejects when the log fails. The log then calls nothing back. */
  readonly failure: Promise<never>;
}

/**
 * Whether replaying the log alone gives the state. A member that joined later does not know the
 * bootstrap state to which entry 1 applies. An empty log may be one whose files were lost.
 */
export function holdsWholeHistory(state: LogState, joined: boolean): boolean {
  const { firstIndex, lastIndex, health } = state;
  return firstIndex === 1 && lastIndex > 0 && health !== 'damaged' && !joined;
}

/** Opens a log outside a running member. Rejects with the disk's error. */
export function openedLog(
  openLog: OpenLog,
  identity: Parameters<OpenLog>[0],
  bootstrap: Configuration,
  needsSpace = false,
): Promise<[OpenedLog, LogState]> {
  return new Promise((resolve, reject) => {
    let failed!: (error: FileError) => void;
    const failure = new Promise<never>((_, fail) => {
      failed = (error) => fail(errorOf(error));
    });
    failure.catch(reject);
    const opened = { log: undefined as never as LogStore, available: () => {}, failure };
    const handlers = {
      failed,
      available: () => opened.available(),
      space(isFull: boolean) {
        if (isFull && needsSpace) failed({ code: 'ENOSPC', message: 'no space for the new log' });
      },
    };
    openLog(identity, bootstrap, handlers, (error, log, state) => {
      opened.log = log;
      if (error === undefined) resolve([opened, state]);
      else reject(errorOf(error));
    });
  });
}

/** Creates a log that begins after a checkpoint at `index`. */
export async function beginLog(
  openLog: OpenLog,
  identity: Parameters<OpenLog>[0],
  configuration: Configuration,
  { index, term }: { readonly index: Index; readonly term: Term },
): Promise<void> {
  const [{ log, failure }] = await openedLog(openLog, identity, configuration, true);
  const hardState = { term, vote: 0, commit: index };
  const snapshot = { index, term, configuration };
  const task = { sequence: 1, entries: [], hardState, snapshot, mustSync: true, after: [] };
  await Promise.race([new Promise((resolve) => log.append(task, resolve)), failure]);
  await settled((done) => log.close(done));
}

const errorOf = ({ code, message }: FileError): Error => new Error(`${code}: ${message}`);

export function settled(
  run: (done: (error: FileError | undefined) => void) => void,
): Promise<void> {
  return new Promise((resolve, reject) => {
    run((error) => (error === undefined ? resolve() : reject(errorOf(error))));
  });
}

export function result<T>(
  run: (done: (error: FileError | undefined, value: T) => void) => void,
): Promise<T> {
  return new Promise((resolve, reject) => {
    run((error, value) => (error === undefined ? resolve(value) : reject(errorOf(error))));
  });
}
