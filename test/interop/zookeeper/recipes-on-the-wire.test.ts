// @module-tag search

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { openServer } from '../../../packages/adapter-zookeeper/test/open-server.ts';
import { JVM_FLAGS } from '../../support/java.ts';
import { isLong } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';
import { runProgram } from './program.ts';
import { JAVA_CLIENTS, NEWEST_KAZOO, ZKCLI_39 } from './real-zookeeper.ts';
import { WireTap } from './wire-tap.ts';
import { type Recipes, WireTranscript } from './wire-transcript.ts';

/** The libraries' recipes; those of Kafka, HBase, Solr, ClickHouse and Patroni are in their tests. */

const file = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

const CURATOR: Recipes = {
  'ensemble tracker': [/ \/zookeeper\/config/, /GetData \S+ watch/],
  mutex: [/ \/lock/, /CreateContainer/, /Create2 \S+_c_UUID-lock- ephemeral sequential/, /Delete/],
  'mutex among three': [/ \/mutex/, /GetChildren2/],
  'read-write lock': [/ \/shared/, /__READ__ ephemeral/, /__WRIT__ ephemeral/],
  semaphore: [/ \/semaphore/, /lease- ephemeral/],
  'several locks': [/ \/(first|second)/],
  'leader latch': [/ \/latch/, /latch- ephemeral sequential/],
  'leader selector': [/ \/selector/, /lock- ephemeral sequential/],
  cache: [/ \/cache/, /AddWatch/, /event: changed/, /CheckWatches/],
  'older caches': [/ \/older/, /GetChildren2 \S+ watch/],
  counters: [/ \/(number|count)/, /SetData \S+ version/],
  barrier: [/ \/gate/, /Exists \S+ watch/],
  'double barrier': [/ \/barrier/, /ready/],
  'persistent node': [/ \/node/, /ephemeral/],
  'node with a TTL': [/ \/ttl/, /CreateTtl/],
  group: [/ \/group/, /event: deleted/],
  transaction: [/ \/t\b/, /Multi \[Create.*Check.*Delete/],
  queue: [/ \/queue/, /sequential/],
  'simple queue': [/ \/simple/, /sequential/],
  'service discovery': [/ \/services/, /ephemeral/],
};

const KAZOO: Recipes = {
  ensure_path: [/ \/a\b/, /Exists/, /Create \/a\/b\/c/],
  include_data: [/ \/node/, /Create2/],
  transaction: [/ \/t\b/, /Multi/],
  permissions: [/^Auth| \/secret/, /Auth/, /← -102/],
  'DataWatch and ChildrenWatch': [/ \/watched/, /event: changed/, /event: children changed/],
  lock: [/ \/lock/, /UUID__lock__ ephemeral sequential/, /GetChildren/, /Delete/],
  'lock whose holder leaves': [/ \/lease/],
  election: [/ \/election/, /__lock__ ephemeral sequential/],
  barrier: [/ \/barrier/],
  'double barrier': [/ \/double/, /ready/],
  queue: [/ \/queue/, /sequential/],
  counter: [/ \/counter/, /SetData \S+ version/],
  semaphore: [/ \/semaphore/, /ephemeral/],
  party: [/ \/party/, /ephemeral/],
};

/** Each with a request that it is made of. */
const COMMANDS: Readonly<Record<string, RegExp>> = {
  'create /cli x': /Create \/cli$/,
  'create -s -e /cli/s- x': /Create \/cli\/s- ephemeral sequential/,
  'create -c /cli/box': /CreateContainer/,
  'create -t 100000 /cli/ttl': /CreateTtl/,
  'ls /': /GetChildren2? \/$/,
  'ls -R /cli': /GetChildren2? \/cli\/box/,
  'get -w /cli': /GetData \/cli watch/,
  'stat /cli': /Exists \/cli$/,
  'addauth digest bob:pw': /Auth/,
  'setAcl /cli/ttl auth::cdrwa': /SetAcl/,
  whoami: /WhoAmI/,
  'sync /cli': /Sync/,
  'getEphemerals /cli': /GetEphemerals/,
  'getAllChildrenNumber /cli': /GetAllChildrenNumber/,
  'addWatch /cli/w': /AddWatch/,
  'removewatches /cli/w -a': /RemoveWatches/,
  config: /GetData \/zookeeper\/config/,
  'reconfig -remove 9': /Reconfig/,
  'setquota -n 100 /cli/box': /Create \/zookeeper\/quota\/cli\/box\/zookeeper_limits/,
  'deleteall /cli': /Multi \[Delete/,
  quit: /CloseSession/,
};

const PROGRAMS: readonly [library: string, command: string[], recipes: Recipes][] = [
  [
    'Curator',
    ['java', ...JVM_FLAGS, '-cp', JAVA_CLIENTS, file('./clients/CuratorProgram.java')],
    CURATOR,
  ],
  ['kazoo', [NEWEST_KAZOO, file('./recipes.py')], KAZOO],
  [
    'go-zookeeper',
    [join(TOOLS, 'go-zookeeper')],
    { lock: [/ \/lock/, /_c_UUID-lock- ephemeral sequential/] },
  ],
  [
    'the C client',
    [join(TOOLS, 'zookeeper-c')],
    { 'compare and set': [/./, /SetData \/ version 0/, /event: changed/] },
  ],
  [
    'node-zookeeper-client',
    [process.execPath, file('./clients/node-program.ts')],
    { lock: [/ \/lock/, /ephemeral sequential/] },
  ],
];

async function transcriptOf(commandOf: (address: string) => string[], input = '') {
  const adapter = await openServer();
  const transcript = new WireTranscript();
  const tap = await WireTap.open(transcript);
  tap.target = Number(adapter.address.split(':')[1]);
  const [program = '', ...args] = commandOf(tap.address);
  const { code, errors } = await runProgram(program, args, input);
  tap.close();
  await adapter.close();
  expect(code, errors).toBe(0);
  return transcript;
}

/** The C client's program is installed last. */
const runs = isLong && (existsSync(join(TOOLS, 'zookeeper-c')) || process.env.CI !== undefined);

it.runIf(runs).each(PROGRAMS)(
  "%s's recipes as they go over the wire",
  async (library, command, recipes) => {
    const transcript = await transcriptOf((address) => [...command, address, '1']);
    transcript.show(library, recipes);
  },
  300_000,
);

it.runIf(runs)("zkCli's commands as they go over the wire", async () => {
  const input = `${Object.keys(COMMANDS).join('\n')}\n`;
  const transcript = await transcriptOf((address) => [...ZKCLI_39, '-server', address], input);
  transcript.show('zkCli', { commands: [/./, ...Object.values(COMMANDS)] }, 200);
});
