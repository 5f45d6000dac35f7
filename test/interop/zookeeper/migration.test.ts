// @module-tag release

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { digestIdentity } from '../../../packages/adapter-zookeeper/src/local/authentication.ts';
import { readNodeTypes } from '../../../packages/adapter-zookeeper/src/migration/restore/node-types.ts';
import { readZooKeeperData } from '../../../packages/adapter-zookeeper/src/migration/restore/zookeeper-data.ts';
import { ErrorCode } from '../../../packages/adapter-zookeeper/src/wire/errors.ts';
import { OpCode } from '../../../packages/adapter-zookeeper/src/wire/opcodes.ts';
import { body, readStat, requestFrame } from '../../../packages/adapter-zookeeper/test/frames.ts';
import { SocketClient } from '../../../packages/adapter-zookeeper/test/socket-client.ts';
import { connectTo, dumpTree } from '../../../packages/adapter-zookeeper/test/tree-dump.ts';
import { TestAuthority } from '../../support/certificates.ts';
import { Cluster, MAIN } from '../../support/cluster.ts';
import { freePort } from '../../support/ports.ts';
import { startRestored } from '../../support/restore.ts';
import { isLong, rounds } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';
import { runProgram } from './program.ts';
import { hasZooKeeper, RealZooKeeper } from './real-zookeeper.ts';

/** A real ZooKeeper's tree moves to Lockstep, live and from its files, and is compared by node. */

const isThere = hasZooKeeper['3.9'] || process.env.CI !== undefined;
const OWNER = 'ann:pass:wörd';
const OWNED = { perms: 31, scheme: 'digest', id: digestIdentity(Buffer.from(OWNER)) };
const READABLE = { perms: 1, scheme: 'world', id: 'anyone' };
const LOGIN = ['--source-user', 'ann', '--source-password', 'pass:wörd'];
const DAY_MS = 86_400_000;
const SESSION_MS = 600_000;
const UMLAUT = '/app/größe';

const SERVERS = [
  ['3.9', 'snappy'],
  ['3.9', 'gz'],
  ['3.9', ''],
  ['3.8.4', 'gz'],
  ['3.7.2', 'snappy'],
  ['3.6.4', ''],
  ['3.5.10', ''],
].slice(0, rounds(1, 7)) as [string, string][];

const lockstep = (...args: string[]) => runProgram(process.execPath, [MAIN, ...args]);

/** Every kind of node and transaction, with enough writes for several fuzzy snapshots. */
async function fill(address: string) {
  const { client, must, create, close } = await connectTo(address, OWNER, SESSION_MS);
  await create('/app', 'x'.repeat(70_000));
  await create(UMLAUT, null, 0, [OWNED, { ...READABLE, scheme: 'ip', id: '10.0.0.0/8' }]);
  await must(OpCode.SetAcl, body.setAcl('/app', [OWNED, READABLE]));
  await must(OpCode.SetData, body.setData('/', 'root'));
  await must(OpCode.CreateContainer, body.create('/container', '', 4));
  await create('/container/child');
  await must(OpCode.CreateTtl, body.createTtl('/ttl', DAY_MS));
  await create('/zookeeper/quota/queue');
  await create('/zookeeper/quota/queue/zookeeper_limits', 'count=100000,bytes=-1');
  await create('/queue');
  await create('/zookeeper/quota/queue/zookeeper_stats', 'count=0,bytes=0');
  const writes = Array.from({ length: rounds(150, 1500) }, (_, i) => [
    requestFrame(1, OpCode.Create2, body.create('/queue/n-', `item ${i}`, 2)),
    requestFrame(1, OpCode.SetData, body.setData('/queue', `head ${i}`)),
    requestFrame(
      1,
      OpCode.Create,
      body.create(`/app/${i % 7}`, '', 0, [{ ...OWNED, perms: 31 + 32 * i }]),
    ),
    requestFrame(1, OpCode.Delete, body.version(`/app/${i % 5}`)),
  ]).flat();
  client.socket.write(Buffer.concat(writes));
  await client.messages(writes.length);
  const createInMulti = (path: string) => [OpCode.Create, body.create(path)] as const;
  await must(
    OpCode.Multi,
    body.multi(
      createInMulti('/multi'),
      [OpCode.CreateContainer, body.create('/multi/container', '', 4)],
      [OpCode.SetData, body.setData('/multi', 'set')],
      [OpCode.Check, body.version('/multi', 1)],
      [OpCode.Delete, body.version('/queue/n-0000000000')],
    ),
  );
  await client.ask(OpCode.Multi, body.multi(createInMulti('/failed'), createInMulti('/multi')));
  await create('/locks');
  await create('/locks/ended-', '', 3);
  await close();
}

describe.runIf(isThere).each(SERVERS)('moving from ZooKeeper %s %s', (version, compression) => {
  let real: RealZooKeeper;
  let data: string;
  const clusters: Cluster[] = [];

  beforeAll(async () => {
    const jars = version === '3.9' ? undefined : join(TOOLS, `zookeeper-${version}/*`);
    const lines = [`snapCount=${rounds(200, 1000)}`, 'preAllocSize=256'];
    lines.push(`maxSessionTimeout=${SESSION_MS}`, `snapshot.compression.method=${compression}`);
    real = await RealZooKeeper.start('3.9', '256m', { jars, lines });
    expect(await SocketClient.word(real.address, 'srvr')).toContain(`version: ${version}`);
    data = join(real.directory, 'data');
    await fill(real.address);
  });
  afterAll(() => Promise.all([real, ...clusters].map((server) => server?.stop())));

  it('imports the live tree', async () => {
    const cluster = await Cluster.start(1);
    clusters.push(cluster);
    const { ports } = cluster.members[0]!;
    const command = ['import', 'zookeeper', real.address, '--admin', `127.0.0.1:${ports.admin}`];
    const anonymous = await lockstep(...command);
    expect(anonymous.code, anonymous.errors).toBe(1);
    expect(anonymous.output).toContain('the ACL is hidden (1): /app\n');
    expect(anonymous.output).toContain('Pass --source-data-dir to keep their types');

    const more = [...LOGIN, '--replace', '--source-data-dir', data, '-o', 'json'];
    const { code, output, errors } = await lockstep(...command, ...more);
    expect(code, output + errors).toBe(0);
    const report = JSON.parse(output);
    expect(report).toMatchObject({ complete: true, containers: 2, ttlNodes: 1 });
    expect(report.revision).toBeGreaterThan(Number(report.sourceZxid));
    const theirs = await dumpTree(real.address, OWNER);
    expect(Object.keys(theirs)).toHaveLength(report.nodes - 1);
    expect(await dumpTree(`127.0.0.1:${ports.zookeeper}`, OWNER)).toEqual(theirs);
    expect(cluster.members[0]!.output).toContain('replace znodes');
    await cluster.stop();
  });

  it('restores the stopped server, and a client keeps its session and its lock', async () => {
    const holder = await connectTo(real.address, OWNER, SESSION_MS);
    const lock = await holder.create('/locks/held-', '', 3);
    const theirs = await dumpTree(real.address, OWNER);
    const lastZxidSeen = (await holder.must(OpCode.Exists, body.read('/'))).zxid;
    await real.halt();
    const cluster = await startRestored(1, data);
    clusters.push(cluster);
    const address = `127.0.0.1:${cluster.members[0]!.ports.zookeeper}`;
    expect(await dumpTree(address, OWNER)).toEqual(theirs);

    const client = await SocketClient.dial(address);
    const { sessionId, password } = holder.session;
    expect(await client.handshake({ sessionId, password, lastZxidSeen })).toMatchObject({
      sessionId,
    });
    const { reply } = await client.ask(OpCode.Create2, body.create('/locks/next-', '', 2));
    expect(reply.body.string()).toBe('/locks/next-0000000002');
    expect(readStat(reply.body).czxid).toBeGreaterThan(lastZxidSeen);
    await client.ask(OpCode.CloseSession);
    const other = await connectTo(address);
    expect((await other.client.ask(OpCode.Exists, body.read(lock))).reply.error).toBe(
      ErrorCode.NoNode,
    );
  });

  it('reaches the same state from each of its snapshots', async () => {
    const types = await readNodeTypes({ data }, 1);
    expect(Object.fromEntries([...types].map(([path, { ttlMs }]) => [path, ttlMs]))).toEqual({
      '/container': 0,
      '/multi/container': 0,
      '/ttl': DAY_MS,
    });
    const snapshots = readdirSync(join(data, 'version-2')).filter((name) => /^snap/.test(name));
    expect(snapshots.length).toBeGreaterThan(2);
    const fingerprints = new Set<string>();
    for (const _ of snapshots) {
      const { fingerprint, snapshot, verified } = await readZooKeeperData({ data });
      fingerprints.add(fingerprint);
      expect(verified).toBe(version !== '3.5.10');
      if (snapshot === undefined) break;
      expect(snapshot.endsWith(compression)).toBe(true);
      const bytes = readFileSync(snapshot);
      writeFileSync(snapshot, bytes.subarray(0, bytes.length >> 1));
    }
    expect(fingerprints.size).toBe(1);
  });
});

describe.runIf(isLong && isThere)('a ZooKeeper that requires TLS', () => {
  it('is imported with a client certificate', async () => {
    const authority = new TestAuthority();
    const [server, client] = [await authority.issueLocal('zk'), await authority.issueLocal('me')];
    const store = join(authority.directory, 'store.pem');
    writeFileSync(store, [server.key, server.cert].map((file) => readFileSync(file)).join('\n'));
    const port = await freePort();
    const lines = [`secureClientPort=${port}`, 'secureClientPortAddress=127.0.0.1'];
    lines.push('serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory');
    lines.push(`ssl.keyStore.location=${store}`, `ssl.trustStore.location=${authority.ca}`);
    const real = await RealZooKeeper.start('3.9', '256m', { lines });
    const cluster = await Cluster.start(1);
    try {
      await (await connectTo(real.address)).create('/a');
      const admin = `127.0.0.1:${cluster.members[0]!.ports.admin}`;
      const run = (...flags: string[]) =>
        lockstep('import', 'zookeeper', `127.0.0.1:${port}`, '--admin', admin, ...flags);
      const ca = ['--source-cacert', authority.ca];
      expect((await run()).errors).toContain('--source-tls');
      expect((await run('--source-tls')).errors).toContain('--source-cacert');
      expect((await run(...ca)).errors).toContain('--source-cert');
      const { output } = await run(...ca, '--source-cert', client.cert, '--source-key', client.key);
      expect(output).toMatch(/^Imported 5 znodes.*Verified/s);
    } finally {
      await Promise.all([real.stop(), cluster.stop()]);
      authority.remove();
    }
  });
});
