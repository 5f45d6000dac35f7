// @module-tag release

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster } from '../../support/cluster.ts';
import { JVM_FLAGS } from '../../support/java.ts';
import { type ClientProgram, runPastLeader } from '../../support/programs.ts';
import { isLong } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';
import { ETCDCTL, ETCDCTL_NEWEST } from '../etcd-targets.ts';

/**
 * Client libraries as people use them, in programs of their own language, each against a cluster
 * whose leader is killed half-way: locks exclude, watches miss nothing, leases live on.
 */

const required = process.env.CI !== undefined;
const program = (name: string): string =>
  fileURLToPath(new URL(`./clients/${name}`, import.meta.url));

interface EtcdProgram extends ClientProgram {
  /** The library knows one endpoint: that of a member that stays. */
  readonly single?: boolean;
  /** In place of the usual number, where each round starts processes. */
  readonly rounds?: number;
}

const etcdctl = (release: string, path = ''): EtcdProgram => ({
  library: `etcdctl ${release}`,
  installed: path,
  command: [process.execPath, program('etcdctl.mjs'), path],
  rounds: 10,
});

const python = join(TOOLS, 'etcd3-py', 'bin', 'python');
const PROGRAMS: readonly EtcdProgram[] = [
  {
    library: 'Go clientv3',
    installed: join(TOOLS, 'etcd-clientv3'),
    command: [join(TOOLS, 'etcd-clientv3')],
  },
  {
    library: 'python-etcd3',
    installed: python,
    command: [python, program('etcd3_program.py')],
    single: true,
  },
  {
    library: 'jetcd',
    installed: join(TOOLS, 'jetcd'),
    command: ['java', ...JVM_FLAGS, '-cp', join(TOOLS, 'jetcd', '*'), program('JetcdProgram.java')],
  },
  {
    library: 'npm etcd3',
    installed: process.execPath,
    command: [process.execPath, program('npm-etcd3.mjs')],
  },
  ...(isLong ? [etcdctl('3.4', ETCDCTL), etcdctl('newest', ETCDCTL_NEWEST)] : []),
];

describe('a program whose leader is killed half-way', () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.start();
  });
  afterAll(() => cluster?.stop());

  for (const { library, installed, command, single, rounds = isLong ? 500 : 15 } of PROGRAMS) {
    it.runIf(existsSync(installed) || required)(
      `goes on: ${library}`,
      async () => {
        const leader = await cluster.leader();
        const members = single
          ? cluster.members.filter((member) => member !== leader).slice(0, 1)
          : cluster.members;
        const endpoints = members.map(({ ports }) => `127.0.0.1:${ports.etcd}`).join(',');
        const commandLine = [...command, endpoints, `${rounds}`];
        const output = await runPastLeader(cluster, leader, commandLine);
        // A virtual machine prints its own warnings there too.
        expect(output).toMatch(/^half\n(.*\n)*ok\n$/m);
      },
      isLong ? 600_000 : 240_000,
    );
  }
});
