// The libraries that work under faults, each with one driver. `open FILE RECIPE ADDRESSES KEY` makes
// a client. A Redis client's addresses may begin with `sentinel/`, `replica/` or `cluster/`.
//
//   acquire KEY MS MODE   `no` if the lock stays taken. MS is the lease of a Redis lock, and MODE
//                         is `exclusive` or `shared`.
//   extend KEY MS         `no` if the client does not hold this Redis lock.
//   release KEY           `no` if the lock was lost. It can be repeated after an error.
//   token KEY             reports `token N`, unless the lock was lost.
//   step, resume          one piece of a recipe that is no lock; `resume` follows a restart.
//   produce QUEUE JOBS BYTES   pipelines `SET QUEUE:N payload` and `RPUSH QUEUE N` for each job.
//   read KEY, close
//   abandon KEY           sends the release behind a long pipeline, and gives up.
//   settle KEY            waits for such pipelines. Its error says `hole` if one skipped a command.
//
// A client also reports `disconnect`, `lost-hold`, `left-taken`, `wrong-data`, `error`, and the
// events of jobs. Retries are the library's defaults, and so are the times that `Limits` leaves out.
import { existsSync } from 'node:fs';
import { createInterface } from 'node:readline';
import type { Protocol } from '../../../tools/checker/src/index.ts';
import { pass, until } from '../../support/until.ts';
import { type Caller, type Driver, Drivers, type Listener } from './driver.ts';
import * as languages from './runners.ts';

export interface Limits {
  /** Of one request, and of one wait for the lock. */
  readonly LIMIT_MS?: number;
  /** The same for Redisson, Lettuce and ioredis, which time out without a sign on the wire. */
  readonly SILENT_LIMIT_MS?: number;
  /** Of a lease or session. */
  readonly LEASE_MS?: number;
}

interface Library extends languages.Runner {
  readonly protocol: Protocol;
  /** The driver's file or class. */
  readonly source: string;
  /** A Java library shares one JVM with the others, which gets this on its class path. */
  readonly classPath?: string;
}

const { IN_GO, IN_GO_LONG, IN_NODE, IN_PYTHON_CLIENT, inJava, inPython, jars } = languages;
const of = (protocol: Protocol, source: string, runner: languages.Runner): Library => ({
  ...runner,
  protocol,
  source,
});
const java = (protocol: Protocol, source: string, folder: string): Library => ({
  ...of(protocol, source, inJava([source], [jars(folder)])),
  classPath: jars(folder),
});

/** The JVM's class path has this order, so Redisson comes first: it needs the newest Netty. */
export const LIBRARIES = {
  Redisson: java('redis', 'WithRedisson', 'redisson'),
  'Redisson-3': of('redis', 'WithRedisson', inJava(['WithRedisson'], [jars('redisson-3')])),
  Lettuce: java('redis', 'WithLettuce', 'java-locks'),
  Jedis: java('redis', 'WithJedis', 'java-locks'),
  'redis-py': of('redis', 'with_redis', inPython('redis-py')),
  Celery: of('redis', 'with_celery', inPython('redis-py', 'celery')),
  ioredis: of('redis', 'ioredis', IN_NODE),
  BullMQ: of('redis', 'bullmq', IN_NODE),
  'node-redis': of('redis', 'node-redis', IN_NODE),
  redlock: of('redis', 'leases', IN_NODE),
  'go-redis': of('redis', 'leases', IN_GO),
  rueidis: of('redis', 'leases', IN_GO),
  clientv3: of('etcd', 'clientv3', IN_GO),
  jetcd: java('etcd', 'WithJetcd', 'jetcd'),
  'lockstep-client': of('etcd', 'lockstep', IN_NODE),
  'lockstep-python': of('etcd', 'with_lockstep', IN_PYTHON_CLIENT),
  'lockstep-go': of('etcd', 'lockstep', IN_GO),
  Curator: java('zookeeper', 'WithCurator', 'zookeeper-java/lib'),
  kazoo: of('zookeeper', 'with_kazoo', inPython('kazoo')),
  'go-zookeeper': of('zookeeper', 'zookeeper', IN_GO_LONG),
  'consul-api': of('consul', 'consul', IN_GO_LONG),
  'lockstep-java': java('etcd', 'WithLockstep', 'lockstep-java'),
} satisfies Record<string, Library>;

export type LibraryName = keyof typeof LIBRARIES;

/** One recipe of a library. Each workload adds what it needs to know. */
export interface Worker {
  readonly library: LibraryName;
  readonly recipe: string;
}

export const nameOf = ({ library, recipe }: Worker): string => `${library} ${recipe}`;
export const protocolOf = ({ library }: Worker): Protocol => LIBRARIES[library].protocol;

/** The first words of the request that makes a client. */
export const opening = ({ library, recipe }: Worker): string =>
  `open ${LIBRARIES[library].source} ${recipe}`;

const START_MS = 240_000;

/** The drivers of one run. Each starts when it is first needed, and ends with the signal. */
export class Clients {
  readonly #drivers: Drivers;
  readonly #jvm: readonly string[];
  readonly #followed = new Set<Driver>();
  readonly #log: (library: string, line: string) => void;

  /** `log` gets what a driver prints beside its answers, under the name of its first library. */
  constructor(
    signal: AbortSignal,
    workers: readonly Worker[],
    limits: Limits = {},
    log: (library: string, line: string) => void = () => undefined,
  ) {
    const env = Object.entries(limits).map(([name, ms]) => [name, String(ms)]);
    const used = Object.entries(LIBRARIES).flatMap(([name, library]) =>
      library.classPath && workers.some((worker) => worker.library === name) ? library : [],
    );
    const classPath = new Set(used.map((library) => library.classPath!));
    const types = used.map(({ source }) => source);
    this.#jvm = inJava(types, [...classPath]).command;
    this.#drivers = new Drivers(signal, Object.fromEntries(env));
    this.#log = log;
  }

  driverOf({ library }: Worker): Driver {
    const { file, command, classPath } = LIBRARIES[library];
    if (!existsSync(file)) throw new Error(`${library} is missing; run .ci/install-clients long`);
    const driver = this.#drivers.shared(classPath === undefined ? command : this.#jvm);
    if (this.#followed.has(driver)) return driver;
    this.#followed.add(driver);
    for (const stream of [driver.process.stdout!, driver.process.stderr!]) {
      createInterface(stream).on('line', (line) => {
        if (!/^\d+ (ok|no|error|saw)\b/.test(line)) this.#log(library, line);
      });
    }
    return driver;
  }

  /** It tries again, because a library's time limits also apply while it loads its code. */
  async open(worker: Worker, addresses: string, key: string, listener?: Listener): Promise<Caller> {
    const driver = this.driverOf(worker);
    const caller = driver.attach(listener);
    const { promise: late, reject } = Promise.withResolvers<never>();
    let failure = 'no answer';
    const describe = (): string => `${nameOf(worker)} cannot connect: ${failure}`;
    const attempt = (): Promise<boolean> =>
      caller.ask(`${opening(worker)} ${addresses} ${key}`).catch(async (error: Error) => {
        failure = error.message;
        if (driver.hasEnded) throw new Error(describe());
        this.#log(worker.library, describe());
        await pass(2000);
        return false;
      });
    const timer = setTimeout(() => reject(new Error(describe())), START_MS);
    await Promise.race([until(attempt, START_MS, describe), late]).finally(() =>
      clearTimeout(timer),
    );
    return caller;
  }
}
