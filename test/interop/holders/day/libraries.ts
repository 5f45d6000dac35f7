// The libraries of the ordinary day, and the programs that are written with each.
//
// A recipe's `open` takes `ID RECIPE ADDRESSES KEY COPY`, where several Redis addresses are Sentinels.
// Its call `step` is one write, lock cycle or new job. `resume` is the same, after a restart of a
// node that the copy may use. The text of a job's event begins with the job's id. A copy reports
// `holds MODE` and `releases` around its work under a lock that the copies share.
import {
  IN_GO,
  IN_GO_LONG,
  IN_NODE,
  IN_PYTHON_CLIENT,
  inJava,
  inPython,
  jars,
  type Runner,
} from '../../drivers/runners.ts';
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

export interface Library extends Runner {
  readonly name: string;
  readonly protocol: Protocol;
  readonly recipes: readonly Recipe[];
  /** The short round leaves it out. */
  readonly isLong?: true;
  /** Its class, in Java. Other languages have the library's name in their file `day`. */
  readonly type?: string;
}

const jvm = (type: string, folder: string) => ({ ...inJava([type], [jars(folder)]), type });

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
  library('clientv3', 'etcd', IN_GO, often('Put'), lock('Mutex'), busy('all'), pipeline('batch')),
  long('jetcd', 'etcd', jvm('JetcdProgram', 'jetcd'), lock('Lock')),
  library('lockstep-client', 'etcd', IN_NODE, lock('withLock'), seldom('lead')),
  long('lockstep-python', 'etcd', IN_PYTHON_CLIENT, lock('lock'), seldom('lead')),
  library(
    'Curator',
    'zookeeper',
    jvm('CuratorProgram', 'zookeeper-java/lib'),
    lock('InterProcessMutex'),
    often('LeaderLatch'),
  ),
  long('kazoo', 'zookeeper', inPython('kazoo'), often('setData'), lock('Lock')),
  long('Redisson-3', 'redis', jvm('RedissonProgram', 'redisson-3'), ...REDISSON),
  long(
    'Redisson-4',
    'redis',
    jvm('RedissonProgram', 'redisson'),
    ...REDISSON,
    seldom('NonReentrantLock'),
    seldom('NonReentrantFairLock'),
  ),
  long('Lettuce', 'redis', jvm('LettuceProgram', 'java-locks'), lock('SET-NX')),
  long('redis-py', 'redis', inPython('redis-py'), often('LPUSH'), lock('Lock')),
  library(
    'ioredis',
    'redis',
    IN_NODE,
    often('INCR'),
    lock('SET-NX'),
    { ...often('LOCK-SHARED'), hasRivals: true, needsLockstep: true },
    pipeline('pipeline'),
    pipeline('half-close'),
    often('send-and-exit'),
  ),
  library('BullMQ', 'redis', IN_NODE, JOBS),
  long('Celery', 'redis', inPython('redis-py', 'celery'), JOBS),
  long('consul-api', 'consul', IN_GO_LONG, often('Put'), lock('Lock')),
  long('lockstep-go', 'etcd', IN_GO, lock('WithLock'), seldom('Lead')),
  long(
    'lockstep-java',
    'etcd',
    jvm('LockstepProgram', 'lockstep-java'),
    lock('withLock'),
    seldom('lead'),
  ),
];
