// The programs that run the shared scenarios, one for each client. They have the same commands, and
// read and answer them as lines of JSON: [NUMBER, COMMAND, ...ARGUMENTS], and [NUMBER, RESULT].
//
// With the arguments `job ENDPOINTS NAME SCRIPT`, a program instead takes a lock without a block,
// and runs a shell script under it. On SIGTERM it closes its client, and exits.
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect } from 'vitest';
import { LONG } from '../../../packages/client/test/harness.ts';
import { spawnTied } from '../../support/processes.ts';
import { PYTHON, pythonWithClient } from '../../support/python-client.ts';
import { isLong } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';
import { testsWithFile } from '../consul/servers.ts';
import { jars, java } from '../drivers/runners.ts';

/** What only some clients have. Node.js and Python test their logs and spans by themselves. */
type Feature = 'users' | 'step-down requests' | 'cancelled waits' | 'cancelled work' | 'telemetry';

export interface Language {
  readonly language: string;
  readonly command: readonly string[];
  readonly has: readonly Feature[];
}

const here = (path: string): string => join(import.meta.dirname, path);
const python = (style: string) => [...pythonWithClient(), '-Wdefault', here('program.py'), style];
export const NODE: string[] = [process.execPath, here('program.mjs')];
const GO = join(TOOLS, 'go-scenarios');
const JAVA_CLASSES = join(TOOLS, 'lockstep-java-scenarios');
const JAVA = java(
  [jars('lockstep-java'), jars('lockstep-java-scenarios'), JAVA_CLASSES],
  'Scenarios',
);
const IN_NODE: Feature[] = ['users', 'step-down requests', 'cancelled waits'];
const ALL: Feature[] = [...IN_NODE, 'cancelled work', 'telemetry'];

const language = (name: string, file: string, command: string[], has: Feature[]): Language[] =>
  testsWithFile(file) ? [{ language: name, command, has }] : [];

export const LANGUAGES: readonly Language[] = [
  ...language('Node.js', process.execPath, NODE, IN_NODE),
  ...language('Python with threads', PYTHON, python('threads'), []),
  ...language('Python with asyncio', PYTHON, python('asyncio'), ['cancelled waits']),
  // It is built with the race detector, which reports on stderr.
  ...language('Go', GO, [GO], ALL),
  ...language('Java', JAVA_CLASSES, JAVA, ALL),
  ...(isLong ? language('Java on virtual threads', JAVA_CLASSES, [...JAVA, 'virtual'], ALL) : []),
];

/** The message of what a recipe's work throws. */
export const WORK_ERROR = 'the work has failed';

/** Durations are in milliseconds, and `tls` has file names. */
export interface Connect {
  readonly endpoints: string;
  /** Make the client without waiting for the cluster. */
  readonly lazy?: true;
  readonly timeout?: number;
  readonly grace?: number;
  readonly secret?: string;
  readonly user?: string;
  readonly password?: string;
  readonly tls?: { readonly ca: string; readonly cert: string; readonly key: string };
}

export interface Options extends Partial<Record<'ttl' | 'margin' | 'wait' | 'permits', number>> {
  readonly owner?: string;
  /**
   * The work runs one job after another under this lock, and goes on after a job's loss. Work and
   * job stop only as the language's users expect: by a signal, context, interrupt or cancellation.
   */
  readonly jobs?: string;
}

/** `fatal` is the worst that work can throw: Java's Error, a panic, or a value that is no error. */
type Ending = 'return' | 'throw' | 'fatal';

interface RecipeOptions extends Pick<Options, 'ttl' | 'margin' | 'owner'> {
  /** A job's work first takes and releases this lock. */
  readonly takes?: string;
  /** How the first turns end by themselves. Later ones last until `end`. */
  readonly endings?: readonly Ending[];
  /** What work does when it is asked to finish: it returns, or `stay`s until it is told to end. */
  readonly onStop?: 'stay';
  /** Work appends `["begin" or "end", DUE or PARTITION, TOKEN]` to this file, as a line of JSON. */
  readonly log?: string;
}

export interface JobOptions extends RecipeOptions {
  readonly every?: number;
  readonly cron?: string;
  readonly timeZone?: string;
  readonly missed?: 'latest' | 'all' | 'none';
  readonly attempts?: number;
  readonly backoff?: number;
  readonly timeLimit?: number;
}

export interface GroupOptions extends RecipeOptions {
  readonly partitions: number;
  readonly value?: string;
  readonly instance?: string;
}

/** One call of a recipe's work. `subject` is the due time or the partition. */
export interface Turn {
  readonly subject: number;
  /** Only for a job. */
  readonly attempt?: number;
  readonly token: number;
  /** As in `Seen`, or `ended` once the work has returned or thrown. */
  readonly flags: string;
}

export interface Instance {
  readonly id: string;
  readonly owner: string;
  readonly value: string;
  readonly partitions: number[];
}

export interface Entry {
  readonly key: string;
  readonly value: string;
  readonly revision: number;
}

/** What one call has seen. Its work lasts until `finish`. */
export interface Seen {
  readonly tokens: number[];
  /** Those of `stopping`, `signal` and `valid` that apply to the last hold. */
  readonly flags: string;
  /** `pending`, `ok`, `invalid`, `cancelled`, or the Node.js client's error and its reason. */
  readonly outcome: string;
  /** With the option `jobs`: how many jobs have begun, and how often the work has ended. */
  readonly jobs?: number;
  readonly ended?: number;
}

export interface Telemetry {
  readonly logs: string;
  /** With their attributes, in the order in which they have ended. */
  readonly spans: Record<string, unknown>[];
}

export class Program {
  readonly #child;
  readonly #ended: Promise<unknown>;
  readonly #waiting = new Map<
    number,
    { resolve(answer: never): void; reject(error: Error): void }
  >();
  readonly #cleanups: (() => unknown)[] = [];
  #errors = '';
  #ending: Error | undefined;
  #count = 0;

  constructor([file, ...args]: readonly string[]) {
    this.#child = spawnTied(file!, args);
    this.#child.stderr!.on('data', (bytes) => {
      this.#errors += bytes;
    });
    this.#ended = once(this.#child, 'close').then(([code, signal]) => {
      this.#ending = new Error(`the program has ended with ${signal ?? code}: ${this.#errors}`);
      for (const { reject } of this.#waiting.values()) reject(this.#ending);
    });
    createInterface(this.#child.stdout!).on('line', (line) => {
      const [number, answer = null] = JSON.parse(line);
      this.#waiting.get(number)!.resolve(answer as never);
      this.#waiting.delete(number);
    });
  }

  /** Makes a client. Its calls use `name`, unless they are given another. */
  async connect(name: string, options: Connect, outcome = 'ok') {
    const id = randomUUID();
    const all = { timeout: 60_000, grace: 60_000, ...options };
    expect(await this.#ask('connect', id, all)).toBe(outcome);
    const close = () => this.#ask('close', id);
    this.#cleanups.push(close);
    return {
      close,
      /** Runs work under the lock. */
      lock: (more: Options = {}, lock = name) => this.#begin(id, 'lock', lock, more),
      /** Takes a free lock without a block, and disposes of it after the work. */
      try: (more: Options = {}) => this.#begin(id, 'try', name, more),
      lead: (more: Options = {}) => this.#begin(id, 'lead', name, more),
      semaphore: (permits: number, more: Options = {}) =>
        this.#begin(id, 'semaphore', name, { permits, ...more }),
      locks: (names: string[], more: Options = {}) => this.#begin(id, 'locks', names, more),
      schedule: (options: JobOptions) => this.#recipe(id, 'schedule', name, options),
      share: (options: GroupOptions) => this.#recipe(id, 'share', name, options),
      instances: () => this.#ask<Instance[]>('instances', id, name),
      /** The first call begins to follow the group, and each reads the current value. */
      watchedInstances: () => this.#ask<Instance[]>('watchedInstances', id, name),
      /** These two resolve to their result, or to the outcome of their failure. */
      put: (key: string, value: string, ifRevision: number | null = null) =>
        this.#ask<number | string>('put', id, key, value, ifRevision),
      delete: (key: string, ifRevision: number | null = null) =>
        this.#ask<boolean | string>('delete', id, key, ifRevision),
      entry: (key: string) => this.#ask<Entry | null>('entry', id, key),
      list: (prefix: string) => this.#ask<Entry[]>('list', id, prefix),
      status: () => this.#ask('status', id),
      follow: () => this.#follow(id, name),
      get: (key: string) => this.#ask<string | null>('get', id, key),
      leader: () => this.#ask('leader', id, name),
      stepDown: () => this.#ask('stepDown', id, name),
      watch: (prefix: string, expected = 'ok', initial: string | null = null) =>
        this.#watch(id, prefix, expected, initial),
    };
  }

  telemetry(): Promise<Telemetry> {
    return this.#ask('telemetry');
  }

  /** For a crash or a freeze. */
  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  /** Ends all work, and closes all clients. */
  async cleanUp(): Promise<void> {
    await Promise.all(this.#cleanups.splice(0).map((cleanup) => cleanup()));
  }

  /** Resolves to what the program has written to stderr. */
  async stop(): Promise<string> {
    this.#child.stdin!.end();
    await this.#ended;
    return this.#errors;
  }

  #begin(client: string, how: string, name: string | string[], options: Options) {
    const id = randomUUID();
    const seen = () => this.#ask<Seen>('seen', id);
    const reaches = (state: Partial<Seen>) => expect.poll(seen).toMatchObject(state);
    const finish = (ending: 'return' | 'throw' = 'return') => this.#ask('finish', id, ending);
    void this.#ask('begin', id, client, how, name, { ...LONG, ...options });
    this.#cleanups.push(finish);
    return {
      seen,
      reaches,
      finish,
      /** Cancels the caller's signal or context, or interrupts its thread. */
      cancel: () => this.#ask('cancel', id),
      /** Puts one key and deletes another, and resolves to the outcome. */
      commit: (key: string, value: string, remove: string) =>
        this.#ask<string>('commit', id, key, value, remove),
      async holds(term = 1): Promise<number> {
        await reaches({ tokens: Array(term).fill(expect.any(Number)), flags: 'valid' });
        return (await seen()).tokens.at(-1)!;
      },
      async endsWith(outcome: string, ending?: 'throw'): Promise<void> {
        await finish(ending);
        await reaches({ outcome });
      },
    };
  }

  #recipe(client: string, how: string, name: string, options: JobOptions | GroupOptions) {
    const id = randomUUID();
    const seen = () => this.#ask<{ turns: Turn[]; outcome: string }>('turns', id);
    /** Ends the running work for this subject, or all running work. */
    const end = (ending: Ending = 'return', subject: number | null = null) =>
      this.#ask('end', id, ending, subject);
    void this.#ask('recipe', id, client, how, name, { ...LONG, ...options });
    this.#cleanups.push(end);
    return {
      end,
      turns: async () => (await seen()).turns,
      /** Cancels the caller's signal, context or task, or interrupts its thread. */
      cancel: () => this.#ask('cancelRecipe', id),
      /** `ok` is also the outcome of a close or a cancellation, however the language reports those. */
      endsWith: (outcome: string) => expect.poll(seen).toMatchObject({ outcome }),
    };
  }

  /** The result reads all leaders that the client has reported. */
  async #follow(client: string, name: string) {
    const id = randomUUID();
    await this.#ask('follow', id, client, name);
    return () => this.#ask<unknown[]>('followed', id);
  }

  /**
   * The value is `KEY=VALUE,…` in order. It does not parse while a key has the value `bad`. For
   * `fatal`, the parser throws the worst that its language has. For `loud`, any listeners do.
   */
  async #watch(client: string, prefix: string, outcome: string, initial: string | null) {
    const id = randomUUID();
    expect(await this.#ask('watch', id, client, prefix, initial)).toBe(outcome);
    return (state: { value?: string; connected?: boolean; failed?: boolean }) =>
      expect.poll(() => this.#ask('watched', id)).toMatchObject(state);
  }

  #ask<T>(...words: unknown[]): Promise<T> {
    if (this.#ending) return Promise.reject(this.#ending);
    return new Promise((resolve, reject) => {
      this.#waiting.set(this.#count, { resolve, reject });
      this.#child.stdin!.write(`${JSON.stringify([this.#count++, ...words])}\n`);
    });
  }
}
