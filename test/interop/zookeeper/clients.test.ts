// @module-tag release

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { SocketClient } from '../../../packages/adapter-zookeeper/test/socket-client.ts';
import { checkLocks, type Operation, tell } from '../../../tools/checker/src/index.ts';
import { Cluster } from '../../support/cluster.ts';
import { JVM_FLAGS } from '../../support/java.ts';
import { type ClientProgram, runPastLeader } from '../../support/programs.ts';
import { isLong } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';
import { until } from '../../support/until.ts';
import { ALL_WORDS } from './all-words.ts';
import { Dialogue } from './dialogue.ts';
import { COMMAND_LINES, JAVA_CLIENTS, NEWEST_KAZOO } from './real-zookeeper.ts';
import { Witness } from './witness.ts';

/**
 * Client libraries in programs of their own language, each against a cluster whose leader is killed
 * half-way: locks exclude, numbers are not lost, sessions and their ephemeral nodes live on. In
 * the long run a witness stands between, and the checker judges those too.
 */

const required = process.env.CI !== undefined;
const program = (name: string): string =>
  fileURLToPath(new URL(`./clients/${name}`, import.meta.url));

const NODE_PROGRAM: ClientProgram = {
  library: 'node-zookeeper-client',
  installed: process.execPath,
  command: [process.execPath, program('node-program.ts')],
};
const PROGRAMS: readonly (ClientProgram & { readonly hasNoLock?: true })[] = [
  {
    library: 'Curator and its recipes',
    installed: join(TOOLS, 'zookeeper-java'),
    command: ['java', ...JVM_FLAGS, '-cp', JAVA_CLIENTS, program('CuratorProgram.java')],
  },
  {
    library: 'kazoo',
    installed: NEWEST_KAZOO,
    command: [NEWEST_KAZOO, program('kazoo_program.py')],
  },
  {
    library: 'go-zookeeper',
    installed: join(TOOLS, 'go-zookeeper'),
    command: [join(TOOLS, 'go-zookeeper')],
  },
  {
    library: 'the C client',
    installed: join(TOOLS, 'zookeeper-c'),
    command: [join(TOOLS, 'zookeeper-c')],
    hasNoLock: true,
  },
  ...(isLong ? [NODE_PROGRAM] : []),
];

/** Programs that keep recipes busy until they are given a line. */
const BUSY_PROGRAMS: readonly ClientProgram[] = [
  {
    library: 'Curator',
    installed: join(TOOLS, 'zookeeper-java'),
    command: ['java', ...JVM_FLAGS, '-cp', JAVA_CLIENTS, program('BusyCurator.java')],
  },
  { library: 'kazoo', installed: NEWEST_KAZOO, command: [NEWEST_KAZOO, program('busy_kazoo.py')] },
];

/** Half of the shortest session here: so long after it was asked for a lock has not expired. */
const CERTAIN_MS = 4000;

/** Of the lines `held NODE CZXID ASKED GOT LEFT`, the times in ns of the program's own clock. */
function historyOf(output: string): Operation[] {
  return [...output.matchAll(/^held (\S+) (\d+) (\d+) (\d+) (\d+)$/gm)].flatMap(
    ([, owner = '', ...numbers]): Operation[] => {
      const [token = 0, asked = 0, got = 0, left = 0] = numbers.map(Number);
      const lock = { client: owner, door: 'zookeeper', key: 'lock' } as const;
      const grant = { owner, queued: true, ttlMs: CERTAIN_MS, result: token };
      return [
        { ...lock, op: 'acquire', ...grant, call: asked, return: got, outcome: 'ok' },
        { ...lock, op: 'release', token, call: left, return: left, outcome: 'unknown' },
      ];
    },
  );
}

describe('a program whose leader is killed half-way', () => {
  const witness = isLong ? new Witness() : undefined;
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await (witness?.startCluster() ?? Cluster.start(3, ALL_WORDS));
  });
  afterAll(() => {
    witness?.close();
    return cluster?.stop();
  });

  const members = () =>
    witness?.addresses ?? cluster.members.map(({ ports }) => `127.0.0.1:${ports.zookeeper}`);

  for (const { library, installed, command, hasNoLock } of PROGRAMS) {
    it.runIf(existsSync(installed) || required)(
      `goes on: ${library}`,
      async () => {
        const leader = await cluster.leader();
        const commandLine = [...command, members().join(','), isLong ? '500' : '15'];
        const output = await runPastLeader(cluster, leader, commandLine);
        // A virtual machine prints its own warnings there too.
        expect(output).toMatch(/^half\n(.*\n)*ok\n$/m);
        await witness?.judge(library);
        if (hasNoLock) return;
        const verdict = checkLocks(historyOf(output));
        console.log(`${library}, ${tell(verdict).join('\n')}`);
        expect(verdict.violations).toEqual([]);
        expect(verdict.judged).toBeGreaterThan(0);
      },
      isLong ? 600_000 : 240_000,
    );
  }

  it.runIf(isLong && (existsSync(NEWEST_KAZOO) || required))(
    "goes on: kazoo's recipes",
    async () => {
      const args = [program('../recipes.py'), members().join(','), 'killed', 'pause'];
      const recipes = new Dialogue([NEWEST_KAZOO, ...args]);
      await recipes.hear(/^half$/m);
      const leader = await cluster.leader();
      await leader.stop('SIGKILL');
      await cluster.leader();
      const code = await recipes.end('go on');
      leader.start();
      await cluster.allHealthy();
      expect(code, recipes.output).toBe(0);
      await witness?.judge("kazoo's recipes");
    },
  );

  for (const { library, installed, command } of BUSY_PROGRAMS) {
    it.runIf(isLong && (existsSync(installed) || required))(
      `goes on with recipes in use through the election: ${library}`,
      async () => {
        const leader = await cluster.leader();
        const first = members()[cluster.members.indexOf(leader)]!;
        const recipes = new Dialogue([...command, ...new Set([first, ...members()])]);
        await recipes.hear(/^half$/m);
        await leader.stop('SIGKILL');
        await cluster.leader();
        const code = await recipes.end('finish');
        leader.start();
        await cluster.allHealthy();
        expect(code, recipes.output).toBe(0);
        console.log(`${library}, ${await recipes.hear(/^ok.*/m)}`);
        await witness?.judge(`${library}'s recipes in use`);
      },
      600_000,
    );
  }

  for (const { version, isThere, command } of COMMAND_LINES) {
    it.runIf(isLong && (isThere || required))(`goes on: zkCli ${version}`, async () => {
      // It knows the leader alone, so that it is certain to lose its connection.
      const leader = await cluster.leader();
      const server = ['-server', members()[cluster.members.indexOf(leader)]!, '-timeout', '40000'];
      const cli = new Dialogue([...command, ...server]);
      const [node, connected] = [`/cli-${version}`, /state:SyncConnected type:None/];
      const owner = () => cli.ask(`stat -w ${node}`, /ephemeralOwner = \w+\n|does not exist/);
      await cli.hear(connected);
      await cli.ask(`create -e ${node} before`, /Created /);
      const before = await owner();
      const killedAt = cli.output.length;
      await leader.stop('SIGKILL');
      await cluster.leader();
      leader.start();
      await cluster.allHealthy();
      await cli.hear(connected, killedAt);
      await cli.ask(`set ${node} after`, /type:NodeDataChanged/);
      expect(await owner()).toBe(before);
      expect(await cli.end('quit'), cli.output).toBe(0);
      await witness?.judge(`zkCli ${version}`);
    });
  }

  it.runIf(isLong)('leaves no ephemeral node behind, and the members alike', async () => {
    for (const address of members()) {
      let dump = '';
      const isClean = async (): Promise<boolean> => {
        dump = await SocketClient.word(address, 'dump');
        return dump.includes('Sessions with Ephemerals (0):');
      };
      await until(isClean, 60_000, () => dump);
    }
    expect(new Set(await cluster.stateHashes()).size).toBe(1);
  });
});
