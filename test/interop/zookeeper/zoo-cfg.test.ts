import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, describe, expect, it } from 'vitest';
import { initialClusterOf } from '../../../apps/lockstep/src/member/initial-cluster.ts';
import { readServeSettings } from '../../../apps/lockstep/src/settings/sources.ts';
import { configText } from '../../../packages/adapter-zookeeper/src/state/cluster-config.ts';
import { createStateMachine } from '../../../packages/state-machine/src/index.ts';
import { isLong } from '../../support/rounds.ts';
import { hasJavaClients, JAVA_CLIENTS } from './real-zookeeper.ts';

const READER = fileURLToPath(new URL('clients/ConfigReader.java', import.meta.url));
const OTHERS = 'server.2=127.0.0.2:2888:3888\nserver.3=127.0.0.3:2888:3888';
const OWN = 'server.1=127.0.0.1:2888:3888';
const PORT = 'clientPort=2181';

interface Files {
  readonly cfg: string;
  readonly myid?: string | undefined;
  readonly dynamic?: string;
}

const ownLines = ['127.0.0.1', 'localhost', '0.0.0.0', '[0:0:0:0:0:0:0:1]'].flatMap((host) =>
  ['', ':participant', ':observer', ':OBSERVER', ':Participant ', ':'].flatMap((role) =>
    ['', ';', ';2181', ';+2181', ';0.0.0.0:2181', ';localhost:2181', ';2181;'].map(
      (client) => `server.1=${host}:2888:3888${role}${client}`,
    ),
  ),
);

const settingLines = [
  ...['', 'tickTime=+500', 'tickTime=0500', 'tickTime : 700', 'tickTime 900\t'],
  ...['minSessionTimeout=-1', 'maxSessionTimeout=-1\ntickTime=100', 'maxSessionTimeout=90000'],
  ...['minSessionTimeout=0', 'minSessionTimeout=-5', 'maxClientCnxns=-5', 'maxClientCnxns=0'],
  ...['quorumListenOnAllIPs=true', 'quorumListenOnAllIPs=TRUE', 'quorumListenOnAllIPs=false'],
  ...['clientPortAddress=127.0.0.1', 'clientPortAddress=', 'clientPortAddress=0.0.0.0'],
  ...['clientPortAddress=[0:0:0:0:0:0:0:1]', 'clientPortAddress=0:0:0:0:0:0:0:1', 'clientPort=0'],
  ...['zookeeper.clientPort=1', 'zookeeper.dataDir=/elsewhere', 'peerType=observer'],
  ...['jute.maxbuffer=4M', 'jute.maxbuffer=0x200000', 'globalOutstandingLimit=many', 'maxCnxns='],
  ...['admin.serverPort=none', 'znode.container.checkIntervalMs=1m', 'skipACL=maybe'],
  ...['ssl.clientAuth=WANT', 'ssl.keyStore.location=/unused.jks', 'oraclePath=/oracle'],
  ...['secureClientPort=2281', 'secureClientPort=2281\nsecureClientPortAddress=127.0.0.1'],
];

const FILES: Files[] = [
  ...ownLines.flatMap((line) => [
    { cfg: `${PORT}\n${line}\n${OTHERS}` },
    { cfg: PORT, dynamic: `${line}\n${OTHERS}` },
  ]),
  ...settingLines.flatMap((line) => [
    { cfg: `${PORT}\n${line}` },
    { cfg: `${PORT}\n${line}\n${OWN}\n${OTHERS}` },
  ]),
  ...['0', '007', '+4', '-7', '255', '9223372036854775807'].flatMap((id) =>
    [id, `${BigInt(id)}\r\n`, `0${BigInt(id)}\nsecond line\n`.replace('0-', '-0')].map((myid) => ({
      cfg: `${PORT}\nserver.${id}=127.0.0.1:2888:3888\n${OTHERS}`,
      myid,
    })),
  ),
  { cfg: `${OWN};2182\n${OTHERS}` },
  { cfg: `${PORT}\nclientPortAddress=0.0.0.0\n${OWN};127.0.0.1:2181\n${OTHERS}` },
  { cfg: 'secureClientPort=2281' },
  { cfg: `secureClientPort=2281\n${OWN}\n${OTHERS}` },
  { cfg: `${PORT}\n${OWN}`, myid: undefined },
  { cfg: `${PORT}\n${OWN}`, myid: '5' },
  { cfg: `${OWN};2182` },
  { cfg: `${PORT}\nserver.1=0.0.0.0:2888:3888` },
  { cfg: `${PORT}\nstandaloneEnabled=false\n${OWN}` },
  { cfg: `${PORT}\nstandaloneEnabled=false\n${OWN}\nserver.2=127.0.0.2:2888:3888:observer` },
  { cfg: `${PORT}\n${OWN}\n${OTHERS}\nserver.2=127.0.0.9:2888:3888` },
  { cfg: `${PORT}\nserver.1:127.0.0.1\\:2888\\:3888\n${OTHERS}` },
];

describe.runIf(isLong && (hasJavaClients || process.env.CI))("ZooKeeper's own parser", () => {
  const root = mkdtempSync(join(tmpdir(), 'zoo-cfg-'));
  afterAll(() => rmSync(root, { recursive: true }));

  function write(files: Files, i: number): string {
    const { cfg, myid, dynamic } = { myid: '1\n', ...files };
    const directory = join(root, String(i));
    mkdirSync(directory);
    const lines = [`dataDir=${directory}`, 'initLimit=5', 'syncLimit=2', cfg];
    if (myid !== undefined) writeFileSync(join(directory, 'myid'), myid);
    if (dynamic !== undefined) {
      writeFileSync(join(directory, 'dynamic.100000000'), dynamic);
      lines.push(`dynamicConfigFile=${directory}/dynamic.100000000`);
    }
    writeFileSync(join(directory, 'zoo.cfg'), lines.join('\n'));
    return join(directory, 'zoo.cfg');
  }

  /** The facts that ConfigReader prints, and the `/zookeeper/config` of a member so started. */
  function ours(path: string): { facts: string; node: string } {
    const { settings, zoo } = readServeSettings({ 'zoo-cfg': path }, {});
    const { tickMs = 2000, sessionTimeoutMinMs, sessionTimeoutMaxMs, ensemble } = zoo!.server;
    const bootstrap = { ...initialClusterOf(settings), options: {} };
    const state = createStateMachine({ extensions: [], image: { set() {} }, bootstrap });
    const node = configText(state, ensemble);
    const listensEverywhere = settings['listen-peer'].startsWith('0.0.0.0');
    const facts = [
      `data=${settings['data-dir'].replace(/\/lockstep$/, '')}`,
      `client=${settings['listen-zookeeper']}`,
      `secure=${settings['listen-zookeeper-tls']}`,
      `tick=${tickMs}`,
      `sessions=${sessionTimeoutMinMs ?? tickMs * 2}-${sessionTimeoutMaxMs ?? tickMs * 20}`,
      `myid=${node === '' ? 'none' : BigInt(settings.name.slice(1))}`,
      `everywhere=${listensEverywhere && !/=0\.0\.0\.0/.test(settings['initial-cluster'])}`,
      `servers=${serverLines(node)}`,
    ];
    return { facts: facts.join(' '), node };
  }

  const serverLines = (node: string) => node.split('\n').slice(0, -1).sort().join();

  it('reads every file as Lockstep does, and Curator accepts what Lockstep publishes', () => {
    const paths = FILES.map(write);
    const read = paths.map((path) => {
      try {
        return ours(path);
      } catch (error) {
        return { facts: String(error), node: '' };
      }
    });
    const nodes = [...new Set(read.map(({ node }) => node))].filter((node) => node !== '');
    const nodePaths = nodes.map((node, i) => {
      writeFileSync(join(root, `node-${i}`), node);
      return join(root, `node-${i}`);
    });
    const java = ['-XX:TieredStopAtLevel=1', '-cp', JAVA_CLIENTS, READER, ...paths, ...nodePaths];
    const theirs = execFileSync('java', java, { encoding: 'utf8' }).split('\n');
    // A standalone server has no peer port to compare.
    const comparable = (facts: string) => facts.replace(/none everywhere=\w+/, 'none');
    const differences = FILES.map((files, i) => ({
      files,
      ours: read[i]!.facts,
      theirs: theirs[i]!,
    })).filter((one) => comparable(one.ours) !== comparable(one.theirs));
    expect(differences).toEqual([]);
    const published = theirs.slice(paths.length, -1);
    expect(published.map((line) => line.split(' ')[0])).toEqual(nodes.map(serverLines));
    const followed = published.map((line) => line.split(' ')[1] !== '');
    expect(followed).toEqual(nodes.map((node) => node.includes(';')));
  });
});
