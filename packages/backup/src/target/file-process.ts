// Makes the file calls of a directory target in a child process.
//
// A call on a hung mount cannot be cancelled. In this process it would hold one of the four threads
// that also write the log, and the exit would wait for that thread. A child can be killed.
import { type ChildProcess, fork } from 'node:child_process';
import { withinMs } from './waiting.ts';

export interface FolderEntry {
  readonly name: string;
  readonly isFolder: boolean;
  readonly size: number;
  readonly changedMs: number;
}

/** Implemented by `worker/files.js`. Missing folders are created, and count as empty. */
export interface FileCalls {
  create(path: string): Promise<void>;
  write(path: string, offset: number, bytes: Uint8Array, isSynced: boolean): Promise<void>;
  /** Durable. False if the name is taken. */
  link(from: string, to: string): Promise<boolean>;
  read(path: string, offset: number, length: number): Promise<{ bytes: Buffer; isLast: boolean }>;
  /**
   * The entries that can lead to a path that begins with `start` and sorts after `after`. They are
   * joined by `/`, because decoding 100,000 strings at once would stall the member.
   */
  names(folder: string, start: string, after: string): Promise<string>;
  /** Leaves out what another member has deleted meanwhile. */
  describe(folder: string, names: readonly string[]): Promise<FolderEntry[]>;
  remove(path: string): Promise<void>;
}

export class FileCallError extends Error {
  readonly code: string;

  constructor(code: string, message: string) {
    super(message);
    this.code = code;
  }
}

interface Answer {
  readonly id: number;
  readonly value?: unknown;
  readonly failure?: Pick<FileCallError, 'code' | 'message'>;
}

const SCRIPT = new URL('../../worker/files.js', import.meta.url);
const IDLE_MS = 60_000;
/** Some file systems keep even a killed process until they answer. */
const CHILDREN_MAX = 3;

const childFailure = (why: string): FileCallError =>
  new FileCallError('ECHILD', `the child process for file calls failed (${why})`);

export class FileProcess {
  readonly #limitMs: number;
  readonly #flags: string[];
  readonly #waiting = new Map<number, (answer: Answer) => void>();
  readonly #alive = new Set<ChildProcess>();
  #child: ChildProcess | undefined;
  #idle: NodeJS.Timeout | undefined;
  #lastId = 0;

  constructor(limitMs: number, readsAsOwner: boolean) {
    this.#flags = readsAsOwner ? ['--read-as-owner'] : [];
    this.#limitMs = limitMs;
  }

  /** Rejects with a `FileCallError`. A call that exceeds the limit fails all others too. */
  async call<K extends keyof FileCalls>(
    name: K,
    ...args: Parameters<FileCalls[K]>
  ): Promise<Awaited<ReturnType<FileCalls[K]>>> {
    clearTimeout(this.#idle);
    const child = this.#child ?? this.#start();
    const id = ++this.#lastId;
    const answered = new Promise<Answer>((resolve) => this.#waiting.set(id, resolve));
    child.channel?.ref();
    // A child that could not start has no channel, and reports an error next.
    if (child.connected) child.send({ id, name, args });
    const { value, failure } = await withinMs(this.#limitMs, answered, () => {
      this.#end(child, this.#hung());
      return this.#hung();
    });
    if (failure !== undefined) throw new FileCallError(failure.code, failure.message);
    return value as Awaited<ReturnType<FileCalls[K]>>;
  }

  /** Ends the child if it is idle. The next call starts another. */
  release(): void {
    if (this.#child === undefined || this.#waiting.size > 0) return;
    this.#alive.delete(this.#child);
    this.#end(this.#child, childFailure('released'));
  }

  #hung(): FileCallError {
    const why = `the file system gave no answer in ${this.#limitMs / 1000} s, as with a hung mount`;
    return new FileCallError('ETIMEDOUT', why);
  }

  #start(): ChildProcess {
    if (this.#alive.size >= CHILDREN_MAX) throw this.#hung();
    try {
      this.#child = fork(SCRIPT, this.#flags, {
        execArgv: ['--max-semi-space-size=1'],
        env: { ...process.env, NODE_OPTIONS: undefined, NODE_EXTRA_CA_CERTS: undefined },
        serialization: 'advanced',
        stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
      });
    } catch (error) {
      throw childFailure((error as Error).message);
    }
    const child = this.#child;
    const ended = (why: string): void => {
      this.#alive.delete(child);
      this.#end(child, childFailure(why));
    };
    this.#alive.add(child);
    child.on('message', (answer: Answer) => this.#answered(answer));
    child.on('error', ({ message }) => ended(message));
    child.on('exit', (code, signal) => ended(signal ?? `exit code ${code}`));
    child.unref();
    return child;
  }

  #answered(answer: Answer): void {
    this.#waiting.get(answer.id)?.(answer);
    if (!this.#waiting.delete(answer.id) || this.#waiting.size > 0) return;
    this.#child?.channel?.unref();
    this.#idle = setTimeout(() => this.release(), IDLE_MS).unref();
  }

  #end(child: ChildProcess, failure: FileCallError): void {
    if (child !== this.#child) return;
    this.#child = undefined;
    child.channel?.unref();
    child.kill('SIGKILL');
    for (const id of this.#waiting.keys()) this.#answered({ id, failure });
  }
}
