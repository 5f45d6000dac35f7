// Settings that ZooKeeper got as JVM options, and that a migration by zoo.cfg alone would lose.
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { decodeText } from '@lockstep/listener';

export type Environment = Readonly<Record<string, string | undefined>>;

export interface JvmOption {
  /** The variable, or the file and line. */
  readonly origin: string;
  /** Without the prefix `zookeeper.`. The value is left out: it may be a secret. */
  readonly key: string;
  readonly isTrue: boolean;
}

/** Variables read by the JVM and by the start scripts of ZooKeeper, Kafka and Debian. */
const VARIABLES = [
  ...['SERVER_JVMFLAGS', 'JVMFLAGS', 'KAFKA_OPTS', 'EXTRA_ARGS', 'JAVA_OPTS'],
  ...['JAVA_TOOL_OPTIONS', 'JDK_JAVA_OPTIONS', '_JAVA_OPTIONS'],
];
const SCRIPTS = ['java.env', 'zookeeper-env.sh', 'environment'];
const DEBIAN = { directory: '/etc/zookeeper/', script: '/etc/default/zookeeper' };
const FILE_BYTES_MAX = 1024 * 1024;

const OPTION = /(?<![\w-])-D(?:zookeeper\.)?([\w.]+)(=["']?true\b)?/g;

const optionsIn = (text: string, origin: string): JvmOption[] =>
  [...text.matchAll(OPTION)].map(([, key, on]) => ({
    origin,
    key: key!,
    isTrue: on !== undefined,
  }));

/** The `-D` options in the environment and in the scripts beside zoo.cfg, which are not run. */
export function findJvmOptions(zooCfg: string, environment: Environment): JvmOption[] {
  const scripts = SCRIPTS.map((name) => join(dirname(zooCfg), name));
  if (resolve(zooCfg).startsWith(DEBIAN.directory)) scripts.push(DEBIAN.script);
  return [
    ...VARIABLES.flatMap((origin) => optionsIn(environment[origin] ?? '', origin)),
    ...scripts.flatMap(optionsInScript),
  ];
}

function optionsInScript(path: string): JvmOption[] {
  let variable = '';
  return peek(path)
    .split(/\r\n?|\n/)
    .flatMap((whole, at) => {
      const line = whole.replace(/(^|\s)#.*/, '');
      variable = /^\s*(?:export\s+)?(\w+)\+?=/.exec(line)?.[1] ?? variable;
      if (variable.includes('CLIENT')) return [];
      return optionsIn(line, `${path}:${at + 1}`);
    });
}

/** Files beside zoo.cfg that look like a ZooKeeper server's JAAS file. */
export function findJaasFiles(zooCfg: string): string[] {
  try {
    return readdirSync(dirname(zooCfg))
      .filter((name) => /jaas/i.test(name))
      .map((name) => join(dirname(zooCfg), name))
      .filter((path) => /(^|[\s;])Server\s*\{/.test(peek(path)));
  } catch {
    return [];
  }
}

/** The operator did not name these files, so an unreadable one is not an error. */
function peek(path: string): string {
  try {
    const found = statSync(path);
    const isText = found.isFile() && found.size <= FILE_BYTES_MAX;
    return isText ? decodeText(readFileSync(path)) : '';
  } catch {
    return '';
  }
}
