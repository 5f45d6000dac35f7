// The rows of the lock matrix, in the order of the guide's table.
import { POLL_MS, type Protocol } from './contender.ts';
import { RUNNERS as R, type Runner } from './runners.ts';

interface Traits {
  /** Its key or path, where that is not the bridge's default. */
  readonly place?: string;
  /** Its longest pause between two attempts. */
  readonly pollMs?: number;
  /** The library has no way to renew. */
  readonly renews?: false;
  /** It cannot parse kazoo's nodes, in ZooKeeper either, so the others get a second parent. */
  readonly needsOwnParent?: true;
}

export interface Row extends Traits {
  readonly protocol: Protocol;
  readonly library: string;
  readonly version: string;
  readonly lock: string;
  readonly runner: Runner;
  /** The runner's name for the lock. */
  readonly recipe: string;
}

/** Runners by version. A final D marks the version of Debian 12. */
type Versions = Readonly<Record<string, Runner>>;
/** Recipes by the library's name for the lock. */
type Locks = Readonly<Record<string, string>>;

function rowsOf(protocol: Protocol) {
  return (library: string, versions: Versions, locks: Locks, traits: Traits = {}): Row[] =>
    Object.entries(locks).flatMap(([lock, recipe]) =>
      Object.entries(versions).map(([key, runner]) => {
        const version = key.replace(/D$/, ' (Debian)');
        return { protocol, library, version, lock, runner, recipe, ...traits };
      }),
    );
}

const etcd = rowsOf('etcd');
const zookeeper = rowsOf('ZooKeeper');
const redis = rowsOf('Redis');
const consul = rowsOf('Consul');

/** Locks whose recipe is their name after a prefix. */
const named = (prefix: string, names: string): Locks =>
  Object.fromEntries(names.split(' ').map((name) => [name, prefix + name]));

const LOOP = { pollMs: POLL_MS };
const OURS = { current: R.node };
const ETCD3_PY = { '0.12D': R.debianPythonExtras, '0.12': R.etcd3Py };
const ETCD3GW = { '2.0D': R.debianPythonExtras, '2.8': R.otherPython };
const TOOZ_3 = { '3.1D': R.debianPythonExtras };
const TOOZ_9 = { '9.2': R.otherPython };
const CURATOR = { '5.4D': R.debianCurator, '5.9': R.curator };
const KAZOO = { '2.7': R.oldKazoo, '2.8D': R.debianPython, '2.11': R.kazoo };
const SAMUEL = { '2018-01D': R.debianGo, '2019-09': R.go };
const DJANGO = { '5.2D': R.debianPythonExtras, '7.0': R.redisPyExtras };
const REDISSON = { '4.8': R.redisson };
const SHEDLOCK = { ...LOOP, place: 'job-lock:default:NAME' };
const CONSUL_KEY = { ...LOOP, place: 'NAME' };

// biome-ignore format: one library on a line
export const ROWS: readonly Row[] = [
  etcd('@lockstep/client', OURS, named('client/', 'lock campaign semaphore')),
  etcd('etcdctl', { '3.4D': R.debianEtcdctl, '3.7': R.etcdctl }, named('', 'lock elect')),
  etcd('clientv3', { '3.7': R.go }, named('clientv3/', 'Mutex Election')),
  etcd('clientv3', { '3.7': R.go }, named('clientv3/', 'RWMutex.Lock RWMutex.RLock')),
  etcd('jetcd', { '0.8': R.jetcd }, named('', 'Lock Election')),
  etcd('etcd3 for Node.js', { '1.1': R.node }, named('etcd3/', 'election'),
    { place: 'election/NAME' }),
  etcd('etcd3 for Node.js', { '1.1': R.node }, named('etcd3/', 'lock'), LOOP),
  etcd('python-etcd3', ETCD3_PY, { lock: 'python-etcd3' }, { place: '/locks/NAME' }),
  etcd('etcd3gw', ETCD3GW, { lock: 'etcd3gw' }, { ...LOOP, place: '/locks/NAME' }),
  etcd('tooz with etcd3', TOOZ_3, { get_lock: 'tooz/etcd3' }, { place: '/locks/NAME' }),
  etcd('tooz with etcd3gw', TOOZ_9, { get_lock: 'tooz/etcd3gw' }, { place: '/tooz/locksNAME' }),

  zookeeper('Curator', CURATOR, named('', 'InterProcessMutex InterProcessMultiLock')),
  zookeeper('Curator', CURATOR, named('', 'readLock writeLock LeaderLatch LeaderSelector')),
  zookeeper('Curator', CURATOR, named('', 'InterProcessSemaphoreMutex InterProcessSemaphoreV2')),
  zookeeper('kazoo', KAZOO, named('kazoo/', 'Lock WriteLock Election ReadLock Semaphore')),
  zookeeper('tooz with kazoo', { ...TOOZ_3, ...TOOZ_9 }, { get_lock: 'tooz/zookeeper' },
    { place: '/tooz/locks/NAME' }),
  zookeeper('go-zookeeper/zk', { '1.0': R.go }, { Lock: 'go-zookeeper' }),
  zookeeper('samuel/go-zookeeper', SAMUEL, { Lock: 'samuel' }, { needsOwnParent: true }),
  zookeeper("ZooKeeper's recipes", { '3.8D': R.debianCurator },
    named('', 'WriteLock LeaderElectionSupport')),

  redis('lockstep', { current: R.lockstep }, named('', 'lock')),
  redis('Redis commands', OURS, { 'SET NX PX': 'setNx' }, LOOP),
  redis('Redis commands', OURS,
    { 'LOCK ACQUIRE': 'lockAcquire', 'LOCK ACQUIRE SHARED': 'lockAcquireShared' }),
  redis('redis-py', { '4.3D': R.debianPython, '8.2': R.redisPy }, { lock: 'redis-py' },
    { pollMs: 100 }),
  redis('django-redis', DJANGO, { lock: 'django-redis' }, { place: ':1:NAME', pollMs: 100 }),
  redis('python-redis-lock', { '4.0': R.redisPy }, { Lock: 'python-redis-lock' },
    { place: 'lock:NAME' }),
  redis('redlock-py', { '1.0': R.redisPyExtras }, { lock: 'redlock-py' },
    { renews: false, pollMs: 200 }),
  redis('pottery', { '3.0': R.redisPyExtras }, { Redlock: 'pottery' },
    { place: 'redlock:NAME', pollMs: 200 }),
  redis('aioredlock', { '0.7': R.otherPython }, { lock: 'aioredlock' }, { pollMs: 300 }),
  redis('tooz with Redis', TOOZ_3, { get_lock: 'tooz/redis' },
    { place: "b'_tooz'_b'NAME'_lock", pollMs: 100 }),
  redis('tooz with Redis', TOOZ_9, { get_lock: 'tooz/redis' },
    { place: '_tooz_NAME_lock', pollMs: 100 }),
  redis('portalocker', { '2.2D': R.debianPythonExtras, '4.5': R.redisPy },
    { RedisLock: 'portalocker' }),
  redis('redlock for Node.js', { '4.2': R.node }, { Redlock: 'redlock4' }, { pollMs: 300 }),
  redis('redlock for Node.js', { '5.0': R.node }, { Redlock: 'redlock5' }, { pollMs: 300 }),
  redis('redis-semaphore', { '6.0': R.node }, named('redis-semaphore/', 'Mutex'),
    { place: 'mutex:NAME', pollMs: 10 }),
  redis('redis-semaphore', { '6.0': R.node }, named('redis-semaphore/', 'Semaphore'),
    { place: 'semaphore:NAME', pollMs: 10 }),
  redis('redsync', { '4.18': R.go }, { Mutex: 'redsync' }, { pollMs: 250 }),
  redis('bsm/redislock', { '0.10': R.go }, { Obtain: 'redislock' }, LOOP),
  redis('rueidislock', { '1.0': R.go },
    { 'KeyMajority: 1': 'rueidislock/1', 'KeyMajority: 2': 'rueidislock/2' },
    { place: 'rueidislock:0:NAME' }),
  redis('Redisson', REDISSON, named('', 'getLock getFencedLock getMultiLock')),
  redis('Redisson', REDISSON, named('', 'getSpinLock'), { pollMs: 128 }),
  redis('Redisson', REDISSON, named('', 'getFairLock readLock writeLock')),
  redis('Redisson', REDISSON, named('', 'getSemaphore getPermitExpirableSemaphore')),
  redis('Spring Integration', { '7.0': R.spring }, named('', 'SPIN_LOCK PUB_SUB_LOCK'),
    { place: 'REGISTRY:NAME', pollMs: 100 }),
  redis('ShedLock', { '5.16': R.oldShedLock, '7.10': R.spring },
    { RedisLockProvider: 'ShedLock' }, SHEDLOCK),
  redis('ShedLock', { '7.10': R.spring }, { 'safeUpdate(true)': 'ShedLock/safeUpdate' }, SHEDLOCK),
  redis('lock4j', { '2.2': R.spring }, { RedisTemplateLockExecutor: 'lock4j' }, LOOP),
  redis('JetCache', { '2.7': R.spring }, { tryLock: 'JetCache' }, { ...LOOP, renews: false }),
  redis('Symfony Lock', { '5.4D': R.debianPhp }, named('Symfony/', 'acquire acquireRead'),
    { pollMs: 110 }),
  redis('Laravel', { '8.83D': R.debianPhp }, { 'Cache::lock': 'Laravel' },
    { renews: false, pollMs: 250 }),
  redis('php-lock', { '2.2D': R.debianPhp }, { PHPRedisMutex: 'php-lock' },
    { place: 'lock_NAME', renews: false, pollMs: 500 }),

  consul('consul', { '1.7': R.consul }, { lock: 'lock', 'lock -n 2': 'lock -n 2' }),
  consul('api for Go', { '1.34': R.go }, named('consul/', 'Lock'), { place: 'NAME' }),
  consul('api for Go', { '1.34': R.go }, named('consul/', 'Semaphore')),
  consul('py-consul', { '1.8': R.pyConsul }, { acquire: 'consul' }, CONSUL_KEY),
  consul('python-consul', { '0.7D': R.debianPythonExtras }, { acquire: 'consul' }, CONSUL_KEY),
  consul('consul for Node.js', { '2.0': R.node }, { acquire: 'consul' }, CONSUL_KEY),
].flat();
