// The libraries, and the processes that run them. A driver reads the lines
// `ID open LIBRARY ADDRESSES` and `ID CALL NAME`, where CALL is a method of `Contender`. It answers
// each with `ID ok` or `ID error TEXT`. An ID is one contender.
import { setMaxListeners } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { spawnTied } from '../../support/processes.ts';
import { PYTHON, pythonWithClient } from '../../support/python-client.ts';
import { TOOLS } from '../../support/tools.ts';
import { Driver } from '../bridge/matrix/driver.ts';
import { compileJava, here, jars, java, python } from '../bridge/programs.ts';
import { clientEnvironment } from '../consul/servers.ts';
import { LEASE_MS, LIMIT_MS, type Open, type Protocol } from './contender.ts';
import { ioredis, lockstepClient } from './drivers/node.ts';

export interface Library {
  readonly name: string;
  readonly protocol: Protocol;
  /** Exists if the library is installed. */
  readonly file: string;
  /** Only `.ci/long` installs it. */
  readonly isLong?: true;
  /** Its contenders have `abandon` and `settle`. */
  readonly hasPipelines?: true;
  readonly java?: { readonly type: string; readonly folder: string };
  driver(drivers: Drivers): Open | Promise<Open>;
}

type Runner = Omit<Library, 'name' | 'protocol'>;

const SOURCES = '../holders/drivers';

const inGo = (program: string): Runner => ({
  file: join(TOOLS, program),
  driver: (drivers) => drivers.run([join(TOOLS, program)], program),
});
const inPython = (name: string, program = name): Runner => ({
  file: python(name),
  driver: (drivers) => drivers.run([python(name), here(`${SOURCES}/contenders.py`)], program),
});
const pythonClient: Runner = {
  file: PYTHON,
  driver: (drivers) =>
    drivers.run([...pythonWithClient(), here(`${SOURCES}/contenders.py`)], 'lockstep-python'),
};
const inJava = (type: string, folder: string): Runner => ({
  file: join(TOOLS, folder),
  java: { type, folder },
  driver: async (drivers) => drivers.run(await drivers.jvm(), type),
});
const inNode = (driver: (signal: AbortSignal, silentLimitMs: number) => Open): Runner => ({
  file: process.execPath,
  driver: ({ signal, silentLimitMs }) => driver(signal, silentLimitMs),
});

/** The JVM's class path has this order, so Redisson comes first: it needs the newest Netty. */
export const LIBRARIES: readonly Library[] = [
  { name: 'Redisson', protocol: 'redis', ...inJava('WithRedisson', 'redisson') },
  { name: 'Lettuce', protocol: 'redis', ...inJava('WithLettuce', 'java-locks'), isLong: true },
  { name: 'redis-py', protocol: 'redis', ...inPython('redis-py') },
  {
    name: 'redis-py-pipeline',
    protocol: 'redis',
    ...inPython('redis-py', 'pipeline'),
    hasPipelines: true,
  },
  { name: 'ioredis', protocol: 'redis', ...inNode(ioredis) },
  { name: 'clientv3', protocol: 'etcd', ...inGo('holders-etcd'), hasPipelines: true },
  { name: 'jetcd', protocol: 'etcd', ...inJava('WithJetcd', 'jetcd') },
  { name: 'lockstep-client', protocol: 'etcd', ...inNode(lockstepClient) },
  { name: 'lockstep-python', protocol: 'etcd', ...pythonClient },
  { name: 'Curator', protocol: 'zookeeper', ...inJava('WithCurator', 'zookeeper-java/lib') },
  { name: 'kazoo', protocol: 'zookeeper', ...inPython('kazoo') },
  { name: 'consul-api', protocol: 'consul', ...inGo('holders-consul'), isLong: true },
];

/** Starts each driver once, for all clusters. */
export class Drivers {
  readonly #libraries: readonly Library[];
  readonly #running = new Map<string, Driver>();
  readonly #classes = mkdtempSync(join(tmpdir(), 'lockstep-holders-'));
  readonly #end = new AbortController();
  readonly signal: AbortSignal = this.#end.signal;
  readonly silentLimitMs: number;
  #compiled: Promise<void> | undefined;
  #contenders = 0;

  constructor(libraries: readonly Library[], silentLimitMs: number) {
    this.silentLimitMs = silentLimitMs;
    this.#libraries = libraries;
    setMaxListeners(0, this.signal);
  }

  /** The command of the one JVM. */
  async jvm(): Promise<string[]> {
    const parts = this.#libraries.flatMap((library) => library.java ?? []);
    const classPath = parts.map(({ folder }) => jars(folder));
    const types = ['Contender', ...parts.map(({ type }) => type)];
    const sources = types.map((type) => `${SOURCES}/java/${type}.java`);
    this.#compiled ??= compileJava(sources, classPath, this.#classes);
    await this.#compiled;
    return java([this.#classes, ...classPath], 'Contender');
  }

  run([program = '', ...args]: readonly string[], library: string): Open {
    const driver = this.#running.get(program) ?? this.#start(program, args);
    this.#running.set(program, driver);
    return async (addresses) => {
      const id = String(++this.#contenders);
      await driver.ask(id, `open ${library} ${addresses.join()}`);
      return {
        acquire: (name) => driver.ask(id, `acquire ${name}`),
        release: (name) => driver.ask(id, `release ${name}`),
        abandon: (name) => driver.ask(id, `abandon ${name}`),
        settle: (name) => driver.ask(id, `settle ${name}`),
      };
    };
  }

  stop(): void {
    this.#end.abort();
    rmSync(this.#classes, { recursive: true, force: true });
  }

  #start(program: string, args: readonly string[]): Driver {
    const env = {
      ...clientEnvironment(),
      LIMIT_MS: `${LIMIT_MS}`,
      SILENT_LIMIT_MS: `${this.silentLimitMs}`,
      LEASE_MS: `${LEASE_MS}`,
    };
    const child = spawnTied(program, args, { env });
    this.signal.addEventListener('abort', () => child.kill('SIGKILL'));
    child.stdin!.on('error', () => undefined);
    return new Driver(child);
  }
}
