// Redis locks that are tried once, for a given time. A recipe's `open` takes the address. Its calls are
// `acquire NAME MS`, `extend NAME MS` and `release NAME`.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isLong } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';
import { type Caller, Driver } from '../drivers/driver.ts';
import * as languages from '../drivers/runners.ts';

/** A client or lock library, and the driver that lets a test speak to it. */
export interface LockLibrary extends languages.Runner {
  readonly name: string;
  /** The words between `open` and the address. */
  readonly recipe: string;
  /** The key in which it keeps a lock. */
  keyOf(lock: string): string;
  /** False when it has no way to extend a lock. */
  readonly extends: boolean;
}

interface Traits {
  /** In its driver. The default is its name. */
  readonly recipe?: string;
  /** What stands before a lock's name in its key. */
  readonly prefix?: string;
  readonly extends?: false;
  /** Not every change waits for it. */
  readonly long?: true;
}

/** Has redis-py. */
export const PYTHON = languages.python('redis-py');
export const REDISSON = join(TOOLS, 'redisson');

const jvm = (type: string, folder: string) => languages.inJava([type], [languages.jars(folder)]);

const libraries = [
  ...programs(languages.IN_NODE, 'ioredis', { ioredis: { recipe: 'SET-NX' } }),
  ...programs(languages.IN_NODE, 'node-redis', { 'node-redis': { recipe: 'SET-NX' } }),
  ...programs(languages.inPython('redis-py'), 'with_redis', { 'redis-py': { recipe: 'Lock' } }),
  ...programs(jvm('WithJedis', 'java-locks'), 'WithJedis', { Jedis: { long: true } }),
  ...programs(jvm('WithLettuce', 'java-locks'), 'WithLettuce', { Lettuce: { long: true } }),
  ...programs(languages.IN_NODE, 'leases', {
    redlock: {},
    'redlock 5': {},
    'redis-semaphore': { prefix: 'mutex:' },
  }),
  ...programs(languages.inPython('redis-py'), 'leases', {
    'python-redis-lock': { prefix: 'lock:' },
    'django-redis': { prefix: ':1:', long: true },
    'redlock-py': { extends: false, long: true },
    pottery: { prefix: 'redlock:', long: true },
  }),
  ...programs(languages.IN_GO, 'leases', {
    'go-redis': {},
    redsync: {},
    redislock: {},
    rueidislock: { prefix: 'rueidislock:0:' },
  }),
  ...programs(jvm('RedissonLeases', 'redisson'), 'RedissonLeases', { Redisson: {} }),
  ...programs(jvm('RedisLeases', 'java-locks'), 'RedisLeases', {
    Spring: { prefix: 'spring:', long: true },
    ShedLock: { prefix: 'job-lock:test:', long: true },
  }),
  ...programs(languages.IN_RUBY, 'leases', { 'redis-rb': { long: true } }),
  ...programs(languages.inPhp('/usr/share/php/Symfony/Component/Lock'), 'leases', {
    Symfony: { long: true },
    Laravel: { extends: false, long: true },
  }),
];

function programs(
  runner: languages.Runner,
  source: string,
  named: Readonly<Record<string, Traits>>,
): (LockLibrary & { readonly long: boolean })[] {
  return Object.entries(named).map(([name, traits]) => ({
    ...runner,
    long: traits.long ?? false,
    name,
    recipe: `${source} ${traits.recipe ?? name.replace(' ', '-')}`,
    keyOf: (lock) => (traits.prefix ?? '') + lock,
    extends: traits.extends ?? true,
  }));
}

/** Those to test: in CI all, elsewhere what is installed. */
export const LOCK_LIBRARIES: readonly LockLibrary[] = libraries.filter(
  ({ long, file }) => (isLong || !long) && (process.env.CI !== undefined || existsSync(file)),
);

/** One client in a process of its own. */
export class LockClient extends Driver {
  readonly #caller: Caller = this.attach();

  static async start(library: LockLibrary, ...addresses: string[]): Promise<LockClient> {
    const client = new LockClient(library.command);
    const answer = await client.ask(`open ${library.recipe} ${addresses}`);
    if (answer === 'yes') return client;
    client.kill();
    throw new Error(`${library.name}: ${answer}`);
  }

  /** Resolves to `yes`, `no`, or `error` and what went wrong. */
  ask(call: string): Promise<string> {
    return this.#caller.ask(call).then(
      (isDone) => (isDone ? 'yes' : 'no'),
      ({ message }) => `error ${message}`,
    );
  }
}
