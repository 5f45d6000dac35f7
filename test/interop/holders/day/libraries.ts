// The libraries of the ordinary day, and the programs that are written with each.
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { PYTHON, pythonWithClient } from '../../../support/python-client.ts';
import { TOOLS } from '../../../support/tools.ts';
import { compileJava, here, jars, java, python } from '../../bridge/programs.ts';
import type { Protocol } from '../contender.ts';
import type { Way } from '../ways.ts';

export interface Recipe {
  readonly name: string;
  /** The mean time between two steps of one copy. */
  readonly restMs: number;
  /** Each copy adds jobs, and has a worker. */
  readonly hasJobs?: true;
  /** The copies share a lock, so the others show whether a failed step has left it taken. */
  readonly hasRivals?: true;
  /** Such steps take turns. Together they would overload a small machine. */
  readonly isHeavy?: true;
  /** All copies connect in this way, if the run has it. */
  readonly way?: Way;
  /** It uses a command that the original lacks. */
  readonly needsLockstep?: true;
}

export interface Library {
  readonly name: string;
  readonly protocol: Protocol;
  readonly recipes: readonly Recipe[];
  /** Exists if the library is installed. */
  readonly file: string;
  /** The short round leaves it out. */
  readonly isLong?: true;
  /** The driver's command line. What it has to compile goes into `directory`. */
  command(directory: string): string[] | Promise<string[]>;
}

type Runner = Pick<Library, 'file' | 'command'>;

const SOURCES = '../holders/day/drivers';

const run = (file: string, ...args: string[]): Runner => ({ file, command: () => [file, ...args] });
const inNode = run(process.execPath, here(`${SOURCES}/node.mjs`));
const inGo = (program: string): Runner => run(join(TOOLS, program));
const inPython = (environment: string, folder = environment): Runner => ({
  file: join(TOOLS, folder),
  command: () => [
    ...['env', `PYTHONPATH=${join(TOOLS, folder)}`, 'PYTHONDONTWRITEBYTECODE=1'],
    ...[python(environment), here(`${SOURCES}/programs.py`)],
  ],
});
const pythonClient: Runner = {
  file: PYTHON,
  command: () => [...pythonWithClient(), here(`${SOURCES}/programs.py`)],
};
const inJava = (type: string, folder: string): Runner => ({
  file: join(TOOLS, folder),
  async command(directory) {
    const classes = join(directory, folder);
    mkdirSync(classes, { recursive: true });
    const sources = ['Program', type].map((name) => `${SOURCES}/java/${name}.java`);
    await compileJava(sources, [jars(folder)], classes);
    return [...java([classes, jars(folder)], 'Program'), type];
  },
});

const often = (name: string): Recipe => ({ name, restMs: 700 });
const seldom = (name: string): Recipe => ({ name, restMs: 6000 });
const lock = (name: string): Recipe => ({ ...seldom(name), hasRivals: true });
const pipeline = (name: string): Recipe => ({ name, restMs: 20_000, isHeavy: true });
/**
 * Each copy holds its own lock for 300, 700 and 50 ms in turn. In this way of connecting, its calls
 * go to different nodes. The long hold spans the start of a pause, so that the short one can be
 * granted during the pause and released at the paused node.
 */
const busy = (way: Way): Recipe => ({ name: 'busy-lock', restMs: 10, way });
const JOBS: Recipe = { name: 'jobs', restMs: 1000, hasJobs: true };
const REDISSON = [
  ...['Lock', 'FairLock', 'SpinLock', 'FencedLock', 'MultiLock', 'ReadWriteLock'].map(seldom),
  ...['Semaphore', 'PermitExpirableSemaphore', 'CountDownLatch'].map(seldom),
  { name: 'renewal', restMs: 1000 },
  busy('balancer'),
];

const library = (
  name: string,
  protocol: Protocol,
  runner: Runner,
  ...recipes: Recipe[]
): Library => ({ name, protocol, recipes, ...runner });
const long = (...args: Parameters<typeof library>): Library => ({
  ...library(...args),
  isLong: true,
});

export const LIBRARIES: readonly Library[] = [
  library(
    'clientv3',
    'etcd',
    inGo('day-etcd'),
    often('Put'),
    lock('Mutex'),
    busy('all'),
    pipeline('batch'),
  ),
  long('jetcd', 'etcd', inJava('JetcdProgram', 'jetcd'), lock('Lock')),
  library('lockstep-client', 'etcd', inNode, lock('withLock'), seldom('lead')),
  long('lockstep-python', 'etcd', pythonClient, lock('lock'), seldom('lead')),
  library(
    'Curator',
    'zookeeper',
    inJava('CuratorProgram', 'zookeeper-java/lib'),
    lock('InterProcessMutex'),
    often('LeaderLatch'),
  ),
  long('kazoo', 'zookeeper', inPython('kazoo'), often('setData'), lock('Lock')),
  long('Redisson-3', 'redis', inJava('RedissonProgram', 'redisson-3'), ...REDISSON),
  long(
    'Redisson-4',
    'redis',
    inJava('RedissonProgram', 'redisson'),
    ...REDISSON,
    seldom('NonReentrantLock'),
    seldom('NonReentrantFairLock'),
  ),
  long('Lettuce', 'redis', inJava('LettuceProgram', 'java-locks'), lock('SET-NX')),
  long('redis-py', 'redis', inPython('redis-py'), often('LPUSH'), lock('Lock')),
  library(
    'ioredis',
    'redis',
    inNode,
    often('INCR'),
    lock('SET-NX'),
    { ...often('LOCK-SHARED'), hasRivals: true, needsLockstep: true },
    pipeline('pipeline'),
    pipeline('half-close'),
    often('send-and-exit'),
  ),
  library('BullMQ', 'redis', inNode, JOBS),
  long('Celery', 'redis', inPython('redis-py', 'celery'), JOBS),
  long('consul-api', 'consul', inGo('day-consul'), often('Put'), lock('Lock')),
];
