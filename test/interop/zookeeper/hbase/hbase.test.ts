// @module-tag search

import type { ChildProcess } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Cluster } from '../../../support/cluster.ts';
import { freePorts } from '../../../support/ports.ts';
import { spawnTied } from '../../../support/processes.ts';
import { runPastLeader } from '../../../support/programs.ts';
import { isLong } from '../../../support/rounds.ts';
import { TOOLS } from '../../../support/tools.ts';
import { Witness } from '../witness.ts';

const JARS = join(TOOLS, 'hbase', 'lib');
const PROGRAM = fileURLToPath(new URL('./HBaseProgram.java', import.meta.url));
/** What HBase reaches into, and newer virtual machines close. */
const OPENED = ['java.lang', 'java.nio', 'sun.nio.ch', 'java.util.concurrent'].map(
  (name) => `--add-opens=java.base/${name}=ALL-UNNAMED`,
);
const SERVERS = ['master.HMaster', 'regionserver.HRegionServer'];

describe.runIf(isLong && (existsSync(JARS) || process.env.CI !== undefined))('HBase 2.5', () => {
  const directory = mkdtempSync(join(tmpdir(), 'hbase-'));
  const classPath = `${directory}:${join(JARS, '*')}`;
  const witness = new Witness();
  let cluster: Cluster;
  let servers: ChildProcess[] = [];

  /** Files of its own instead of a distributed file system. */
  async function configure(): Promise<void> {
    const members = witness.addresses;
    const [masterPort, regionPort] = await freePorts(2);
    const settings = {
      'hbase.rootdir': `file://${directory}/data`,
      'hbase.tmp.dir': `${directory}/tmp`,
      'hbase.cluster.distributed': true,
      'hbase.unsafe.stream.capability.enforce': false,
      'hbase.wal.provider': 'filesystem',
      'hbase.zookeeper.quorum': members.join(','),
      'hbase.master.port': masterPort,
      'hbase.regionserver.port': regionPort,
      'hbase.master.info.port': -1,
      'hbase.regionserver.info.port': -1,
      'hbase.master.hostname': '127.0.0.1',
      'hbase.regionserver.hostname': '127.0.0.1',
    };
    const properties = Object.entries(settings).map(
      ([name, value]) => `<property><name>${name}</name><value>${value}</value></property>`,
    );
    const text = `<configuration>${properties.join('\n')}</configuration>`;
    writeFileSync(join(directory, 'hbase-site.xml'), text);
  }

  beforeAll(async () => {
    cluster = await witness.startCluster();
    await configure();
    servers = SERVERS.map((name) => {
      const command = ['-cp', classPath, `org.apache.hadoop.hbase.${name}`, 'start'];
      return spawnTied('java', ['-Xmx384m', ...OPENED, ...command], { stdio: 'ignore' });
    });
  });
  afterAll(async () => {
    const gone = servers.map((server) => new Promise((resolve) => server.once('exit', resolve)));
    for (const server of servers) server.kill('SIGKILL');
    await Promise.all(gone);
    witness.close();
    await cluster?.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  it('goes on when the leader here is killed', async () => {
    const command = ['java', '-cp', classPath, PROGRAM, '2000'];
    const said = await runPastLeader(cluster, await cluster.leader(), command);
    expect(said).toBe('half\nok\n');
    expect(servers.map(({ exitCode }) => exitCode)).toEqual([null, null]);
    await witness.judge('HBase');
    witness.transcript.show('HBase', {
      'active master': [/\/hbase\/master( |$)/, /ephemeral/],
      'region servers': [/\/hbase\/rs/, /ephemeral/, /watch/],
    });
  }, 600_000);
});
