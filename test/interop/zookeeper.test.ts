// @module-tag release

import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { stripVTControlCharacters } from 'node:util';
import zookeeper from 'node-zookeeper-client';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { openServer } from '../../packages/adapter-zookeeper/test/open-server.ts';
import { interopAddresses } from '../support/interop-cluster.ts';
import { isLong } from '../support/rounds.ts';
import { type Comparison, compareRuns, summaryOf } from './zookeeper/differences.ts';
import { runProgram } from './zookeeper/program.ts';
import {
  COMMAND_LINES,
  hasJavaClients,
  hasKazoo,
  hasZooKeeper,
  NEWEST_KAZOO,
  PYTHON,
  RealZooKeeper,
  ZKCLI_39,
} from './zookeeper/real-zookeeper.ts';
import { runRandom, runScript } from './zookeeper/script.ts';
import type { Operation } from './zookeeper/transcript.ts';

/** Where installed clients are missing these tests are skipped, but never on CI. */
const skipUnless = (present: boolean) => !present && process.env.CI === undefined;

const addresses = await interopAddresses('zookeeper');

/** Names the nodes of this run, so that it may be repeated on one cluster. */
const TAG = `interop-${Date.now().toString(36)}`;

describe.each(['3.8', '3.9'] as const)('beside ZooKeeper %s', (version) => {
  const isMissing = skipUnless(hasZooKeeper[version]);
  let real: RealZooKeeper;

  beforeAll(async () => {
    if (!isMissing) real = await RealZooKeeper.start(version);
  });

  afterAll(() => real?.stop());

  /** Runs the same beside the real server and on the members, which may be in use already. */
  async function compare(
    run: (address: string, root: string) => Promise<Operation[]>,
    members = addresses,
  ) {
    const theirs = await run(real.address, `/${TAG}`);
    const runs: Comparison[] = [];
    for (const [at, address] of members.entries()) {
      // The short run divides the members between the two versions.
      if (!isLong && members.length > 1 && (at === 0) !== (version === '3.8')) continue;
      const root = `/${TAG}-${version}-${at}`;
      const ours = (await run(address, root)).map(({ request, answers }) => ({
        request,
        answers: answers.map((line) => line.replaceAll(root, `/${TAG}`)),
      }));
      runs.push(compareRuns(version, theirs, ours));
    }
    console.log(summaryOf(version, runs));
    expect(runs.flatMap(({ differences }) => differences)).toEqual([]);
  }

  test.skipIf(isMissing)('the same requests get the same answers and events in order', () =>
    compare((address, root) => runScript(address, `${root}-script`)),
  );

  // The version that is imitated where they differ.
  test.skipIf(isMissing || version !== '3.9').each(isLong ? [1, 2, 3] : [1])(
    'so do random ones (seed %i)',
    (seed) =>
      compare(
        (address, root) => runRandom(address, `${root}-${seed}`, seed, 500),
        isLong ? addresses : addresses.slice(-1),
      ),
  );
});

/** Places in `addresses`: the long run takes each member in turn. */
const IN_TURN = isLong ? [...addresses.keys()] : [0];

const KAZOOS = [
  { name: 'the newest, at all members', python: NEWEST_KAZOO, at: undefined },
  ...(isLong
    ? [
        { name: "Debian's, at all members", python: PYTHON, at: undefined },
        ...IN_TURN.map((at) => ({ name: `at member ${at}`, python: NEWEST_KAZOO, at })),
      ]
    : []),
];

describe.each(KAZOOS)('kazoo, $name', ({ python, at }) => {
  const isMissing = skipUnless(python === PYTHON ? hasKazoo : existsSync(python));
  test.skipIf(isMissing)('locks, elections, barriers, queues and watchers work', async () => {
    const recipes = fileURLToPath(new URL('./zookeeper/recipes.py', import.meta.url));
    const hosts = at === undefined ? addresses.join(',') : addresses[at]!;
    const run = await runProgram(python, [recipes, hosts, TAG]);
    expect(run.output.trim().split('\n'), run.errors).toEqual([
      ...['basics', 'transactions', 'permissions', 'watches', 'lock'],
      ...['dead holder', 'election', 'barrier', 'queues', 'reattach'],
    ]);
    expect(run.code, run.errors).toBe(0);
  });
});

describe.each(COMMAND_LINES)('zkCli $version', ({ isThere, command: [program = '', ...first] }) => {
  test.skipIf(skipUnless(isThere)).each(IN_TURN)('its commands work at member %i', async (at) => {
    const commands = [
      'create /cli data',
      'create -s /cli/s- x',
      'create -e /cli/e x',
      'create -c /cli/box',
      'create -t 100000 /cli/ttl',
      'ls /cli',
      'ls -R /cli',
      'get /cli',
      'set /cli newer',
      'get -w /cli',
      'set /cli newest',
      'stat /cli',
      'getAcl /cli',
      'addauth digest bob:pw',
      'setAcl /cli/e auth::cdrwa',
      'getAcl /cli/e',
      'whoami',
      'sync /cli',
      'getEphemerals /cli',
      'getAllChildrenNumber /cli',
      'addWatch /cli/w',
      'create /cli/w x',
      'removewatches /cli/w -a',
      'delete /cli/none',
      'setquota -n 100 /cli/box',
      'listquota /cli/box',
      'delquota -n /cli/box',
      'config',
      'deleteall /cli',
      'ls /cli',
      'quit',
    ];
    const args = [...first, '-server', addresses[at]!];
    const run = await runProgram(program, args, `${commands.join('\n')}\n`);
    // The newer one emphasises errors.
    const output = stripVTControlCharacters(run.output + run.errors);
    for (const expected of [
      'Created /cli\n',
      'Created /cli/s-0000000000\n',
      'Created /cli/e\n',
      '[box, e, s-0000000000, ttl]\n',
      'newer\n',
      'type:NodeDataChanged path:/cli',
      'dataVersion = 2\n',
      "'world,'anyone\n: cdrwa\n",
      "'digest,'bob:",
      'Sync is OK\n',
      '[/cli/e]\n',
      'type:NodeCreated path:/cli/w',
      'Node does not exist: /cli/none\n',
      'Node does not exist: /cli\n',
    ]) {
      expect(output).toContain(expected);
    }
  });
});

describe.skipIf(skipUnless(hasJavaClients))('SASL as the Java client speaks it', () => {
  test('a user of the JAAS file has what is his', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'jaas-'));
    const jaas = join(directory, 'jaas.conf');
    const login = 'org.apache.zookeeper.server.auth.DigestLoginModule required';
    writeFileSync(jaas, `Client {\n  ${login}\n  username="bob"\n  password="secret";\n};\n`);
    const saslUsers = new Map([['bob', 'secret']]);
    const secured = await openServer({ authentication: { saslUsers } });
    const [java = '', ...main] = ZKCLI_39;
    // The client gets only the options that the manual names.
    const page = new URL('../../docs/compatibility/zookeeper.md', import.meta.url);
    const documented = readFileSync(page, 'utf8').match(/-Dzookeeper\.[\w.-]+=\w+/g) ?? [];
    const flags = [...documented, `-Djava.security.auth.login.config=${jaas}`];
    const args = [...flags, ...main, '-server', secured.address];
    const commands = ['create /mine x sasl:bob:cdrwa', 'get /mine', 'whoami', 'quit'];
    const { output } = await runProgram(java, args, `${commands.join('\n')}\n`);
    await secured.close();
    rmSync(directory, { recursive: true });
    expect(output).toContain('state:SaslAuthenticated');
    expect(output).toContain('\nx\n');
    expect(output).toContain('sasl: bob\n');
  });
});

describe('node-zookeeper-client', () => {
  test('its handshake without readOnly and its first xid of 0 are understood', async () => {
    const client = zookeeper.createClient(addresses.join(','), { sessionTimeout: 8000 });
    await new Promise<void>((resolve) => {
      client.once('connected', () => resolve());
      client.connect();
    });
    const path = await new Promise<string>((resolve, reject) => {
      const { EPHEMERAL_SEQUENTIAL } = zookeeper.CreateMode;
      const data = Buffer.from('data');
      client.create('/nzc-', data, EPHEMERAL_SEQUENTIAL, (error, created) => {
        if (error) reject(error);
        else resolve(created);
      });
    });
    expect(path).toMatch(/^\/nzc-\d{10}$/);
    const event = new Promise<string>((resolve) => {
      client.getData(
        path,
        (seen) => resolve(seen.getName()),
        () => client.setData(path, Buffer.from('newer'), () => {}),
      );
    });
    expect(await event).toBe('NODE_DATA_CHANGED');
    await new Promise<void>((resolve) => {
      client.once('disconnected', () => resolve());
      client.close();
    });
  });
});
