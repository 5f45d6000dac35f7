// @module-tag search

// The recipe tests that Curator publishes, unchanged, against three members.
// To compare with ZooKeeper, set LOCKSTEP_CURATOR_SERVER=zookeeper.
import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, it, vi } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';
import { JVM_FLAGS } from '../../../support/java.ts';
import { freePorts } from '../../../support/ports.ts';
import { runToHalf } from '../../../support/programs.ts';
import { isLong } from '../../../support/rounds.ts';
import { TOOLS } from '../../../support/tools.ts';
import { javac } from '../../drivers/runners.ts';
import { RealZooKeeper } from '../real-zookeeper.ts';
import { CLASSES, EXCLUDED, PARTS } from './classes.ts';

const LIB = join(TOOLS, 'curator/lib');
const SOURCES = ['TestingServer.java', 'RunClass.java'].map((name) =>
  join(import.meta.dirname, name),
);

const RUNS = CLASSES.flatMap((name) => {
  const parts = PARTS[name] ?? 1;
  return Array.from({ length: parts }, (_, i) => [name, i + 1, parts] as const);
});
const LIMIT = { timeout: 600_000 };

/** As in the server that Curator starts for its tests. */
const SETTINGS = ['tickTime=1000', 'minSessionTimeout=1000', 'maxClientCnxns=0'];
/** Curator's server is new in each test, so it never gets to deleting the empty containers. */
const NO_REAPING = 'znode.container.checkIntervalMs=3600000';
const FAST_REAPING = 'znode.container.checkIntervalMs=50';

interface Servers {
  readonly ports: readonly number[];
  stop(): Promise<unknown>;
}

async function startLockstep(properties: readonly string[], prefix: string): Promise<Servers> {
  const zooCfg = `${prefix}.cfg`;
  writeFileSync(zooCfg, [...SETTINGS, 'extendedTypesEnabled=true', ...properties].join('\n'));
  const cluster = await Cluster.start(3, ['--zoo-cfg', zooCfg], {
    dataDirectory: (name) => `${prefix}-${name}`,
  });
  return { ports: cluster.members.map(({ ports }) => ports.zookeeper), stop: () => cluster.stop() };
}

async function startZooKeeper(properties: readonly string[]): Promise<Servers> {
  const jvmOptions = properties.map((property) => `-D${property}`);
  const server = await RealZooKeeper.start('3.9', '256m', { lines: SETTINGS, jvmOptions });
  return { ports: [Number(server.address.split(':')[1])], stop: () => server.stop() };
}

const start = process.env.LOCKSTEP_CURATOR_SERVER === 'zookeeper' ? startZooKeeper : startLockstep;

// The tests mostly sleep. Each class needs its own JVM, because they set system properties.
// With more JVMs on two cores, tests that race with a timer fail, on ZooKeeper too.
vi.setConfig({ maxConcurrency: 6 });

describe.runIf(isLong && (existsSync(LIB) || process.env.CI !== undefined))(
  "Curator's recipe tests",
  () => {
    let directory: string;
    let usual: Servers;
    let reaping: Servers;
    let passed = 0;

    beforeAll(async () => {
      // Some tests make tens of thousands of writes one after another, so the data stays off the disk.
      directory = mkdtempSync('/dev/shm/lockstep-curator-');
      const [command, ...args] = javac([`${LIB}/*`], directory);
      await promisify(execFile)(command!, [...args, ...SOURCES]);
      usual = await start([NO_REAPING], join(directory, 'usual'));
      reaping = await start([FAST_REAPING], join(directory, 'reaping'));
    }, 120_000);

    afterAll(async () => {
      console.log(`${passed} tests of Curator passed`);
      await Promise.all([usual?.stop(), reaping?.stop()]);
      rmSync(directory, { recursive: true, force: true });
    });

    it.concurrent.for(RUNS)('%s, part %i of %i', LIMIT, async ([name, part, parts], { expect }) => {
      const portOf = ({ ports }: Servers) => ports[(CLASSES.indexOf(name) + part) % ports.length];
      const command = [
        ...['java', ...JVM_FLAGS, '-ea', '-Xmx512m', '-cp', `${directory}:${LIB}/*`],
        `-Dserver.port=${portOf(usual)}`,
        `-Dreaping.port=${portOf(reaping)}`,
        `-Drelay.ports=${await freePorts(4)}`,
        ...['RunClass', `org.apache.curator.framework.recipes.${name}`, `${part}`, `${parts}`],
        ...(EXCLUDED[name] ?? []),
      ];
      const output = await runToHalf(command, () => {});
      const count = output.match(/^SUCCESSFUL /gm)?.length ?? 0;
      passed += count;
      expect(output, output).toMatch(/^All passed\.$/m);
      expect(count).toBeGreaterThan(0);
    });
  },
);
