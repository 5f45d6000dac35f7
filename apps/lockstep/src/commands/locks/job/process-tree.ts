import { execFileSync } from 'node:child_process';
import { closeSync, openSync, readdirSync, readFileSync } from 'node:fs';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import { monotonicMs } from '../../../client/monotonic.ts';

interface ProcessRow {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** The start time distinguishes this process from a later one with the same pid. */
  readonly started: string;
}

/** The processes at one moment, and the environments that have been read so far. */
interface Listing {
  readonly rows: readonly ProcessRow[] | undefined;
  readonly environments: Map<number, string>;
}

const listNow = (): Listing => ({ rows: listProcesses(), environments: new Map() });

let coming: Promise<Listing> | undefined;

/** A listing made after this call. A hundred trees that stop at once must not make a hundred. */
function listSoon(): Promise<Listing> {
  coming ??= setImmediate().then(() => {
    coming = undefined;
    return listNow();
  });
  return coming;
}

/** A tree with this root finds its processes by the markers alone. */
export const NO_PID = -1;

const POLL_MS = 20;
/** A process in uninterruptible sleep outlasts SIGKILL, but runs no more code of its own. */
const KILL_WAIT_MS_MAX = 1000;

/**
 * A command and everything it started: its descendants, the process groups that they lead, and on
 * Linux every process that inherited a marker in its environment, which finds orphans and daemons.
 */
export class ProcessTree {
  readonly #root: number;
  readonly #markers: readonly string[];
  /** Start times by pid. Remembered, because a child loses its ancestry when its parent exits. */
  #known = new Map<number, string>();
  /** Processes whose environment lacks the markers, as `pid started`. */
  #unmarked = new Set<string>();
  #groupIsOurs = true;

  constructor(root: number, markers: readonly string[]) {
    this.#root = root;
    this.#markers = markers;
    const row = process.platform === 'linux' ? procRow(String(root)) : (listProcesses() ?? []);
    for (const { pid, started } of row) if (pid === root) this.#known.set(pid, started);
  }

  /** The pids of the tree that run now. */
  list({ rows, environments }: Listing = listNow()): number[] {
    if (rows === undefined) return this.#listBlindly();
    const found = new Map<number, string>();
    const unmarked = new Set<string>();
    const isReused = (row: ProcessRow): boolean =>
      row.pid === this.#root && row.started !== this.#known.get(row.pid);
    if (rows.some(isReused)) this.#groupIsOurs = false;
    for (const { pid, group, started } of rows) {
      const id = `${pid} ${started}`;
      const isOurs =
        this.#known.get(pid) === started ||
        (this.#groupIsOurs && group === this.#root) ||
        (!this.#unmarked.has(id) && hasMarker(pid, this.#markers, environments));
      if (isOurs) found.set(pid, started);
      else unmarked.add(id);
    }
    for (let size = -1; size !== found.size;) {
      size = found.size;
      for (const { pid, parent, group, started } of rows) {
        if (found.has(parent) || found.has(group)) found.set(pid, started);
      }
    }
    [this.#known, this.#unmarked] = [found, unmarked];
    return [...found.keys()];
  }

  /** Fallback when `ps` fails, as at the process limit: the last list and the root's group. */
  #listBlindly(): number[] {
    const root = this.#root !== NO_PID && this.#groupIsOurs ? [this.#root, -this.#root] : [];
    return [...new Set([...root, ...this.#known.keys()])].filter(exists);
  }

  /** SIGTERM now, and SIGKILL to what still runs at `killAtMs`. Resolves when all are gone. */
  async stop(killAtMs: number): Promise<void> {
    let pids = this.list(await listSoon());
    if (monotonicMs() < killAtMs) signalAll(pids, 'SIGTERM');
    while (pids.length > 0 && monotonicMs() < killAtMs) {
      await sleep(Math.min(POLL_MS, killAtMs - monotonicMs()));
      if (monotonicMs() < killAtMs) pids = this.list(await listSoon());
    }
    const giveUpAtMs = monotonicMs() + KILL_WAIT_MS_MAX;
    while (pids.length > 0 && monotonicMs() < giveUpAtMs) {
      // Frozen processes cannot fork children that the second listing would miss.
      signalAll(pids, 'SIGSTOP');
      signalAll(this.list(await listSoon()), 'SIGKILL');
      await sleep(1);
      pids = this.list(await listSoon());
    }
  }
}

function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

/** Throws where a command's processes cannot be found, so that they could not be stopped. */
export function checkProcessControl(): void {
  const { platform } = process;
  if (platform !== 'win32' && listProcesses()?.some(({ pid }) => pid === process.pid)) return;
  const remedies: Partial<Record<NodeJS.Platform, string>> = {
    win32: 'this does not work on Windows; use WSL, or @lockstep/client in your program',
    linux: 'mount /proc, which lists the processes',
  };
  const remedy = remedies[platform] ?? 'put `ps`, which lists the processes, on the PATH';
  throw new Error(
    `the command was not started, because it could not be stopped in time: ${remedy}`,
  );
}

function signalAll(pids: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of pids) {
    try {
      process.kill(pid, signal);
    } catch {
      // The process has just exited, or it belongs to another user.
    }
  }
}

/** All processes but zombies. Undefined if the system does not list them. */
function listProcesses(): ProcessRow[] | undefined {
  try {
    if (process.platform !== 'linux') return psRows();
    return procPids().flatMap(procRow);
  } catch {
    return undefined;
  }
}

const procPids = (): string[] => readdirSync('/proc').filter((name) => /^\d+$/.test(name));

/** The children of this process that have ended, and that nobody has waited for. Linux only. */
export function zombieChildren(): number[] {
  const isZombie = ([state, parent]: string[]): boolean =>
    state === 'Z' && Number(parent) === process.pid;
  try {
    return procPids().flatMap((pid) => (isZombie(statOf(pid)) ? Number(pid) : []));
  } catch {
    return [];
  }
}

function psRows(): ProcessRow[] {
  const columns = ['pid=', 'ppid=', 'pgid=', 'state=', 'lstart='].flatMap((one) => ['-o', one]);
  return execFileSync('ps', ['-A', ...columns], { encoding: 'utf8' })
    .split('\n')
    .map((line) => line.trim().split(/\s+/))
    .filter(([, , , state]) => state !== undefined && !state.startsWith('Z'))
    .map(([pid, parent, group, , ...started]) => ({
      pid: Number(pid),
      parent: Number(parent),
      group: Number(group),
      started: started.join(' '),
    }));
}

/** The fields of /proc/PID/stat from the third on; the second may contain spaces. */
function statOf(pid: string): string[] {
  const text = readProc(`/proc/${pid}/stat`);
  return text === '' ? [] : text.slice(text.lastIndexOf(')') + 2).split(' ');
}

function procRow(pid: string): ProcessRow[] {
  const { 0: state, 1: parent, 2: group, 19: started } = statOf(pid);
  if (started === undefined || state === 'Z') return [];
  return [{ pid: Number(pid), parent: Number(parent), group: Number(group), started }];
}

function hasMarker(pid: number, markers: readonly string[], known: Map<number, string>): boolean {
  const environment = known.getOrInsertComputed(pid, () => readProc(`/proc/${pid}/environ`));
  return markers.some((marker) => environment.includes(marker));
}

function readProc(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

/** Whether this process has a controlling terminal. */
export function hasTerminal(): boolean {
  try {
    closeSync(openSync('/dev/tty', 'r'));
    return true;
  } catch {
    return false;
  }
}

/** Whether Ctrl-C at the terminal reaches this process group. Without /proc it is assumed to. */
export function isInForeground(): boolean {
  const { 2: group, 5: foregroundGroup } = statOf('self');
  return group === foregroundGroup;
}
