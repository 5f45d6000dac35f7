// The programs of the ordinary day. Each runs in three copies.
import type { LibraryName, Worker } from '../../../interop/drivers/libraries.ts';
import type { Way } from '../../ways.ts';

export interface Program extends Worker {
  /** In reports. The default is the recipe's name. */
  readonly name?: string;
  /** The mean time between two steps of one copy. */
  readonly restMs: number;
  /** A step takes a lock, and holds it for one of these times. Otherwise the driver has `step`. */
  readonly holdsMs?: readonly number[];
  /** Each copy has a key of its own, which ends with the copy's number. */
  readonly hasOwnKey?: true;
  /** Two holds of three are shared. */
  readonly hasReaders?: true;
  /** Each copy adds jobs, and has a worker. */
  readonly hasJobs?: true;
  /** Such steps take turns. Together they would overload a small machine. */
  readonly isHeavy?: true;
  /** All copies connect in this way, if the run has it. */
  readonly way?: Way;
  /** It uses a command that the original lacks. */
  readonly needsLockstep?: true;
}

type Recipe = Omit<Program, 'library'>;

const often = (recipe: string): Recipe => ({ recipe, restMs: 700 });
const seldom = (recipe: string): Recipe => ({ recipe, restMs: 6000 });
const lock = (recipe: string): Recipe => ({ ...seldom(recipe), holdsMs: [50] });
const heavy = (recipe: string): Recipe => ({ recipe, restMs: 20_000, isHeavy: true });
/**
 * In this way of connecting, a copy's calls go to different nodes. The long hold spans the start of
 * a pause, so that the short one can be granted during the pause and released at the paused node.
 * The lengths are drawn: a client takes the nodes in turn, so in a fixed order each length would
 * always meet the same node, and each pause would find the copy at the same point.
 */
const busy = (recipe: string, way: Way): Recipe => {
  return { name: 'busy-lock', recipe, restMs: 10, holdsMs: [300, 700, 50], hasOwnKey: true, way };
};
const JOBS: Recipe = { recipe: 'jobs', restMs: 1000, hasJobs: true };
const OWN_CLIENT = [lock('lock'), seldom('lead')];

const REDISSON: readonly Recipe[] = [
  ...['Lock', 'FairLock', 'SpinLock', 'FencedLock', 'MultiLock'].map(lock),
  { ...lock('ReadWriteLock'), hasReaders: true },
  ...['Semaphore', 'PermitExpirableSemaphore', 'CountDownLatch'].map(seldom),
  { recipe: 'renewal', restMs: 1000, hasOwnKey: true },
  busy('Lock', 'balancer'),
];

const RECIPES: Partial<Record<LibraryName, readonly Recipe[]>> = {
  clientv3: [
    often('Put'),
    lock('Mutex'),
    busy('Mutex', 'all'),
    { ...heavy('batch'), holdsMs: [0], hasOwnKey: true },
  ],
  jetcd: [lock('Lock')],
  'lockstep-client': OWN_CLIENT,
  'lockstep-python': OWN_CLIENT,
  Curator: [lock('InterProcessMutex'), often('LeaderLatch')],
  kazoo: [often('setData'), lock('Lock')],
  'Redisson-3': REDISSON,
  Redisson: [...REDISSON, lock('NonReentrantLock'), lock('NonReentrantFairLock')],
  Lettuce: [lock('SET-NX')],
  'redis-py': [often('LPUSH'), lock('Lock')],
  ioredis: [
    often('INCR'),
    lock('SET-NX'),
    { ...lock('LOCK'), restMs: 700, hasReaders: true, needsLockstep: true },
    heavy('pipeline'),
    heavy('half-close'),
    often('send-and-exit'),
  ],
  BullMQ: [JOBS],
  Celery: [JOBS],
  'consul-api': [often('Put'), lock('Lock')],
  'lockstep-go': OWN_CLIENT,
  'lockstep-java': OWN_CLIENT,
};

export const PROGRAMS: readonly Program[] = Object.entries(RECIPES).flatMap(([library, recipes]) =>
  recipes.map((recipe) => ({ ...recipe, library: library as LibraryName })),
);

/** The copies contend for one lock. */
export const hasRivals = ({ holdsMs, hasOwnKey }: Program): boolean => !!holdsMs && !hasOwnKey;
