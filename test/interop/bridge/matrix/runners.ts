import { MAIN } from '../../../support/cluster.ts';
import { CONSUL } from '../../consul/servers.ts';
import { Drivers } from '../../drivers/driver.ts';
import * as languages from '../../drivers/runners.ts';
import { ETCDCTL, ETCDCTL_NEWEST } from '../../etcd-targets.ts';
import { consulLock, etcdctl, lockstepLock } from './commands.ts';
import { type Acquire, environmentOf, type Stage, shared } from './contender.ts';
import { NODE_LOCKS } from './node-locks.ts';

export interface Runner {
  /** Exists if the library is installed. */
  readonly file: string;
  /** Needs a JVM, a build, or what only `.ci/long` installs. */
  readonly isLong?: true;
  open(stage: Stage, recipe: string): Acquire;
}

const long = (runner: Runner): Runner => ({ ...runner, isLong: true });

const { inDebianPython, inJava, inPhp, inPython, jars } = languages;
const drivers = shared((stage) => new Drivers(stage.signal, environmentOf(stage)));

/** A recipe's `open` returns when it holds the lock. Its calls are `renew` and `release`. */
function driven(
  { file, command }: languages.Runner,
  source = 'matrix',
  how: 'shared' | 'start' = 'shared',
): Runner {
  const open: Runner['open'] = (stage, recipe) => async (name) => {
    const { ask } = await drivers(stage)[how](command).open(`${source} ${recipe} ${name}`);
    return { renew: () => ask('renew'), release: () => ask('release') };
  };
  return { file, open };
}

const venv = (name: string): Runner => driven(inPython(name));

const debianJars = (...names: string[]): string[] =>
  names.map((name) => `/usr/share/java/${name}.jar`);
/** Maven Central does not have them. */
const ZOOKEEPER_RECIPES = debianJars('zookeeper-recipes-lock', 'zookeeper-recipes-election');

const CURATOR = [jars('zookeeper-java/lib'), ...ZOOKEEPER_RECIPES];
const DEBIAN_CURATOR = [
  ...debianJars('curator-recipes', 'curator-framework', 'curator-client', 'guava'),
  ...debianJars('zookeeper', 'zookeeper-jute', 'slf4j-api', 'slf4j-nop'),
  ...ZOOKEEPER_RECIPES,
];
const SPRING = [jars('matrix-java'), jars('java-locks')];

/** An older version runs the class that was compiled with the newer one. */
const jvm = (type: string, classPath: string[], compileWith = classPath): Runner =>
  long(driven(inJava([type], classPath, compileWith), type));

const etcdctlAt = (file = ''): Runner => ({
  file,
  open: (stage, recipe) => etcdctl(stage, file, recipe),
});

export const RUNNERS = {
  node: {
    file: process.execPath,
    open: (stage, recipe) => (name) => NODE_LOCKS[recipe as keyof typeof NODE_LOCKS](stage, name),
  },
  lockstep: { file: MAIN, open: lockstepLock },
  consul: { file: CONSUL, open: consulLock },
  etcdctl: etcdctlAt(ETCDCTL_NEWEST),
  debianEtcdctl: etcdctlAt(ETCDCTL),

  kazoo: venv('kazoo'),
  oldKazoo: venv('kazoo-2.7'),
  etcd3Py: venv('etcd3-py'),
  redisPy: venv('redis-py'),
  redisPyExtras: long(venv('redis-py')),
  pyConsul: long(venv('py-consul')),
  otherPython: long(venv('matrix-py')),
  debianPython: driven(inDebianPython('redis')),
  debianPythonExtras: long(driven(inDebianPython('tooz'))),

  go: long(driven(languages.IN_GO_LONG)),
  debianGo: long(driven(languages.IN_DEBIAN_GO)),
  debianPhp: long(driven(inPhp('/usr/share/php/Malkusch/Lock'), 'matrix', 'start')),

  jetcd: jvm('JetcdLocks', [jars('jetcd')]),
  redisson: jvm('RedissonLocks', [jars('redisson')]),
  spring: jvm('SpringLocks', SPRING),
  oldShedLock: jvm('SpringLocks', [jars('shedlock-5'), ...SPRING], SPRING),
  curator: jvm('ZooKeeperLocks', CURATOR),
  debianCurator: jvm('ZooKeeperLocks', DEBIAN_CURATOR, CURATOR),
} satisfies Record<string, Runner>;
