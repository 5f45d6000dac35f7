// What runs each version of a library. `.ci/install-clients` installs them.
import { join } from 'node:path';
import { MAIN } from '../../../support/cluster.ts';
import { TOOLS } from '../../../support/tools.ts';
import { CONSUL } from '../../consul/servers.ts';
import { ETCDCTL, ETCDCTL_NEWEST } from '../../etcd-targets.ts';
import { compileJava, here, jars, java, python } from '../programs.ts';
import { consulLock, etcdctl, lockstepLock } from './commands.ts';
import { type Acquire, type Stage, shared } from './contender.ts';
import { Driver, start } from './driver.ts';
import { NODE_LOCKS } from './node-locks.ts';

export interface Runner {
  /** Exists if the library is installed. */
  readonly file: string;
  /** Needs a JVM, a build, or what only `.ci/long` installs. */
  readonly isLong?: true;
  open(stage: Stage, recipe: string): Acquire;
}

const long = (runner: Runner): Runner => ({ ...runner, isLong: true });

/** One process for all rows of this runner, started by the first. */
function driven(file: string, command: (stage: Stage) => Promise<string[]> | string[]): Runner {
  const driver = shared(async (stage) => new Driver(start(stage, await command(stage))));
  const open: Runner['open'] = (stage, recipe) => async (name) =>
    (await driver(stage)).acquire(recipe, name);
  return { file, open };
}

const LOCKS_PY = here('matrix/drivers/locks.py');
const DEBIAN_PYTHON = '/usr/lib/python3/dist-packages';
const venv = (name: string): Runner => driven(python(name), () => [python(name), LOCKS_PY]);
const debianPython = driven(`${DEBIAN_PYTHON}/redis`, () => ['/usr/bin/python3', LOCKS_PY]);
const redisPy = venv('redis-py');

const built = (file: string): Runner => long(driven(file, () => [file]));

const debianJars = (...names: string[]): string[] =>
  names.map((name) => `/usr/share/java/${name}.jar`);
/** Maven Central does not have them. */
const ZOOKEEPER_RECIPES = debianJars('zookeeper-recipes-lock', 'zookeeper-recipes-election');

const compiled = shared(({ directory }) => {
  const sources = ['Driver', 'ZooKeeperLocks', 'RedissonLocks', 'SpringLocks', 'JetcdLocks'];
  const folders = ['zookeeper-java/lib', 'redisson', 'matrix-java', 'java-locks', 'jetcd'];
  const files = sources.map((name) => `matrix/drivers/java/${name}.java`);
  return compileJava(files, [...folders.map(jars), ...ZOOKEEPER_RECIPES], directory);
});

function jvm(main: string, ...classPath: string[]): Runner {
  async function command(stage: Stage): Promise<string[]> {
    await compiled(stage);
    return java([stage.directory, ...classPath], main);
  }
  return long(driven(classPath[0]!.replace(/\*$/, ''), command));
}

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
  redisPy,
  redisPyExtras: long(redisPy),
  pyConsul: long(venv('py-consul')),
  otherPython: long(venv('matrix-py')),
  debianPython,
  debianPythonExtras: long({ ...debianPython, file: `${DEBIAN_PYTHON}/tooz` }),

  go: built(join(TOOLS, 'go-matrix')),
  debianGo: built(join(TOOLS, 'go-matrix-debian')),
  debianPhp: long({
    file: '/usr/share/php/Malkusch/Lock',
    open: (stage, recipe) => (name) =>
      new Driver(start(stage, ['php', here('matrix/drivers/locks.php')])).acquire(recipe, name),
  }),

  jetcd: jvm('JetcdLocks', jars('jetcd')),
  redisson: jvm('RedissonLocks', jars('redisson')),
  spring: jvm('SpringLocks', jars('matrix-java'), jars('java-locks')),
  oldShedLock: jvm('SpringLocks', jars('shedlock-5'), jars('matrix-java'), jars('java-locks')),
  curator: jvm('ZooKeeperLocks', jars('zookeeper-java/lib'), ...ZOOKEEPER_RECIPES),
  debianCurator: jvm(
    'ZooKeeperLocks',
    ...debianJars('curator-recipes', 'curator-framework', 'curator-client', 'guava'),
    ...debianJars('zookeeper', 'zookeeper-jute', 'slf4j-api', 'slf4j-nop'),
    ...ZOOKEEPER_RECIPES,
  ),
} satisfies Record<string, Runner>;
