import type { ChildProcess } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface, type Interface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { JVM_FLAGS } from '../../support/java.ts';
import { spawnTied } from '../../support/processes.ts';
import { isLong } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';

const program = (name: string) => fileURLToPath(new URL(`./locks/${name}`, import.meta.url));

/** A client or lock library, and the program that lets a test speak to it. */
export interface LockLibrary {
  readonly name: string;
  /** Words before the address. */
  readonly command: readonly [string, ...string[]];
  /** Is there when the library is installed. */
  readonly file: string;
  /** The key in which it keeps a lock. */
  keyOf(lock: string): string;
  /** False when it has no way to extend a lock. */
  readonly extends: boolean;
}

interface Traits {
  /** What stands before a lock's name in its key. */
  readonly prefix?: string;
  readonly extends?: false;
  /** Not every change waits for it. */
  readonly long?: true;
}

/** Has redis-py. */
export const PYTHON = join(TOOLS, 'redis-py', 'bin', 'python');
const GO = join(TOOLS, 'go-redis-locks');
export const REDISSON = join(TOOLS, 'redisson');
const JAVA = join(TOOLS, 'java-locks');

const libraries = [
  ...programs([process.execPath, program('node_locks.mjs')], process.execPath, {
    ioredis: {},
    'node-redis': {},
    redlock: {},
    'redlock 5': {},
    'redis-semaphore': { prefix: 'mutex:' },
  }),
  ...programs([PYTHON, program('python_locks.py')], PYTHON, {
    'redis-py': {},
    'python-redis-lock': { prefix: 'lock:' },
    'django-redis': { prefix: ':1:', long: true },
    'redlock-py': { extends: false, long: true },
    pottery: { prefix: 'redlock:', long: true },
  }),
  ...programs([GO], GO, {
    'go-redis': {},
    redsync: {},
    redislock: {},
    rueidislock: { prefix: 'rueidislock:0:' },
  }),
  ...programs(
    ['java', ...JVM_FLAGS, '-cp', join(REDISSON, '*'), program('redisson/Locks.java')],
    REDISSON,
    {
      Redisson: {},
    },
  ),
  ...programs(
    ['java', ...JVM_FLAGS, '-cp', join(JAVA, '*'), program('java/JavaLocks.java')],
    JAVA,
    {
      Jedis: { long: true },
      Lettuce: { long: true },
      Spring: { prefix: 'spring:', long: true },
      ShedLock: { prefix: 'job-lock:test:', long: true },
    },
  ),
  ...programs(
    ['ruby', program('ruby_locks.rb')],
    '/usr/share/rubygems-integration/all/gems/redis-4.8.0',
    {
      'redis-rb': { long: true },
    },
  ),
  ...programs(['php', program('php/locks.php')], '/usr/share/php/Symfony/Component/Lock', {
    Symfony: { long: true },
    Laravel: { extends: false, long: true },
  }),
];

function programs(
  command: readonly [string, ...string[]],
  file: string,
  named: Readonly<Record<string, Traits>>,
): (LockLibrary & { readonly long: boolean })[] {
  return Object.entries(named).map(([name, traits]) => ({
    long: traits.long ?? false,
    name,
    file,
    // All but one of these programs speak for several libraries.
    command: name === 'Redisson' ? command : [...command, name],
    keyOf: (lock) => (traits.prefix ?? '') + lock,
    extends: traits.extends ?? true,
  }));
}

/** Those to test: in CI all, elsewhere what is installed. */
export const LOCK_LIBRARIES: readonly LockLibrary[] = libraries.filter(
  ({ long, file }) => (isLong || !long) && (process.env.CI !== undefined || existsSync(file)),
);

const ANSWER = /^(ready|yes|no|error .*)$/;

/** One client process, asked line by line. */
export class LockClient {
  readonly #process: ChildProcess;
  readonly #lines: Interface;
  readonly #answers: string[] = [];
  readonly #waiting: ((answer: string) => void)[] = [];

  private constructor({ command }: LockLibrary, addresses: readonly string[]) {
    const [file, ...words] = command;
    const stdio = ['pipe', 'pipe', 'ignore'] as const;
    const child = spawnTied(file, [...words, ...addresses], { stdio: [...stdio] });
    this.#process = child;
    this.#lines = createInterface({ input: child.stdout! });
    this.#lines.on('line', (line) => {
      // A virtual machine prints its own warnings there too.
      if (!ANSWER.test(line)) return;
      const next = this.#waiting.shift();
      if (next === undefined) this.#answers.push(line);
      else next(line);
    });
    this.#lines.on('close', () => {
      for (const waiting of this.#waiting.splice(0)) waiting('ended');
    });
  }

  static async start(library: LockLibrary, ...addresses: string[]): Promise<LockClient> {
    const client = new LockClient(library, addresses);
    const answer = await client.#next();
    if (answer !== 'ready') throw new Error(`${library.name}: ${answer}`);
    return client;
  }

  #next(): Promise<string> {
    const answer = this.#answers.shift();
    if (answer !== undefined) return Promise.resolve(answer);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** `acquire NAME MS`, `extend NAME MS`, `release NAME`: `yes`, `no`, or what went wrong. */
  ask(line: string): Promise<string> {
    this.#process.stdin!.write(`${line}\n`);
    return this.#next();
  }

  /** Ends it at once, as a crash would. */
  kill(): void {
    this.#process.kill('SIGKILL');
  }
}
