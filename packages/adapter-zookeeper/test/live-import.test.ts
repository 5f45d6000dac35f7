// @module-tag release

import { connect, createServer } from 'node:net';
import { BinaryWriter } from '@lockstep/model';
import {
  encodeAdvanceRevision,
  encodeRaiseFeatureLevel,
  FEATURE_LEVEL,
} from '@lockstep/state-machine';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { digestIdentity } from '../src/local/authentication.ts';
import { type CopyOptions, copyTree } from '../src/migration/import/live-copy.ts';
import { SourceConnection } from '../src/migration/import/source-connection.ts';
import { type ImportTarget, ReplicaImportTarget } from '../src/migration/import/target.ts';
import { OPEN_ACL } from '../src/state/acl.ts';
import { type ImportedNode, writeImportedNode } from '../src/state/imported-node.ts';
import { childrenIndex, findNode, nodeCount } from '../src/state/tree.ts';
import { ErrorCode } from '../src/wire/errors.ts';
import { EventType, OpCode } from '../src/wire/opcodes.ts';
import { body } from './frames.ts';
import { type OpenServer, openServer } from './open-server.ts';
import { SocketClient } from './socket-client.ts';
import { connectTo, dumpTree } from './tree-dump.ts';

const OWNER = 'ann:secret';
const OWNED = { perms: 31, scheme: 'digest', id: digestIdentity(Buffer.from(OWNER)) };
const READABLE = { perms: 1, scheme: 'world', id: 'anyone' };

let from: OpenServer;
let to: OpenServer;
let writer: Awaited<ReturnType<typeof connectTo>>;
let target: ReplicaImportTarget;

beforeEach(async () => {
  const patient = { sessionTimeoutMaxMs: 600_000 };
  [from, to] = [await openServer(patient), await openServer(patient)];
  for (const server of [from, to]) await submit(server, encodeRaiseFeatureLevel(FEATURE_LEVEL));
  writer = await connectTo(from.address, OWNER);
  target = new ReplicaImportTarget(to.replica);
});
afterEach(() => Promise.all([from.close(), to.close()]));

async function copy(
  options: Partial<CopyOptions> & { digest?: string } = {},
  into: ImportTarget = target,
) {
  const source = new SourceConnection(connect(Number(from.address.split(':')[1]), '127.0.0.1'));
  await source.open(options.digest, 60_000);
  source.hasMultiRead = await source.tryMultiRead();
  return copyTree(source, into, { replace: false, ...options }).finally(() => source.close());
}

/** The target, with something else happening after each batch of nodes. */
const meddling = (meddle: (batch: Uint8Array) => Promise<unknown>): ImportTarget =>
  Object.assign(new ReplicaImportTarget(to.replica), {
    addNodes: (batch: Uint8Array) => target.addNodes(batch).then(() => meddle(batch)),
  });

const createMany = async (paths: string[]) => {
  const creates = paths.map((path) => [OpCode.Create, body.create(path, path)] as const);
  await writer.must(OpCode.Multi, body.multi(...creates));
};

const submit = ({ replica }: OpenServer, command: Uint8Array) =>
  new Promise((applied, failed) => replica.submit(command, { applied, failed }));
const raiseSource = (zxid: number) => submit(from, encodeAdvanceRevision(zxid));

describe('a live import', () => {
  it('copies wide, deep and large nodes, also when every batch arrives twice', async () => {
    const parents = Array.from({ length: 1100 }, (_, i) => `/p${i}`);
    await createMany([...parents, ...parents.map((path) => `${path}/c`)]);
    await createMany(Array.from({ length: 40 }, (_, i) => '/d'.repeat(i + 1)));
    for (const name of 'abcdef') await writer.create(`/d/large-${name}`, name.repeat(900_000));
    await writer.create('/null', null, 0, [OWNED]);
    await writer.must(OpCode.SetData, body.setData('/', 'r'.repeat(600)));
    await writer.must(OpCode.SetAcl, body.setAcl('/p1', [OWNED, READABLE]));
    await writer.must(OpCode.Delete, body.version('/p2/c'));
    const report = await copy(
      { digest: OWNER },
      meddling((batch) => target.addNodes(batch)),
    );
    expect(report).toMatchObject({ isComplete: true, nodes: nodeCount(from.replica.state) });
    expect(await dumpTree(to.address, OWNER)).toEqual(await dumpTree(from.address, OWNER));
  });

  it('skips ephemerals, keeps sequence numbers and counts quotas without them', async () => {
    await createMany(['/q', '/zookeeper/quota/q', '/zookeeper/quota/q/zookeeper_limits']);
    await writer.create('/zookeeper/quota/q/zookeeper_stats');
    await writer.create('/q/n-', 'kept', 2);
    await writer.create('/q/n-', 'ephemeral', 3);
    expect(await copy()).toMatchObject({
      isComplete: true,
      ephemerals: { count: 1, examples: ['/q/n-0000000001'] },
    });
    const tree = await dumpTree(to.address);
    expect(tree['/q']!.stat).toMatchObject({ numChildren: 1, cversion: 3 });
    expect(tree['/zookeeper/quota/q/zookeeper_stats']!.data).toBe('count=2,bytes=6');
    expect(await (await connectTo(to.address)).create('/q/n-', '', 2)).toBe('/q/n-0000000002');
  });

  it('names the nodes that it may not read, and copies no hidden ACL', async () => {
    await writer.create('/private', '', 0, [OWNED]);
    await writer.create('/public', '', 0, [OWNED, READABLE]);
    await createMany(['/private/child', '/public/child', '/open']);
    expect(await copy()).toMatchObject({
      isComplete: false,
      verified: true,
      unreadable: { examples: ['/private'] },
      maskedAcls: { examples: ['/public'] },
    });
    expect(childrenIndex(to.replica.state).list('/')).toEqual(['open', 'zookeeper']);
  });

  it.each([
    ['data', ['/a'], () => writer.must(OpCode.SetData, body.setData('/a', 'new'))],
    ['a new node', ['/a', '/a/c'], () => writer.create('/a/c')],
    ['a deletion', ['/a'], () => writer.must(OpCode.Delete, body.version('/a/b'))],
    ['an ACL', [], () => writer.must(OpCode.SetAcl, body.setAcl('/a/b', [READABLE]))],
  ])('reports a change at the source: %s', async (_, examples, change) => {
    await createMany(['/a', '/a/b']);
    const report = await copy({}, meddling(change));
    expect(report).toMatchObject({ isComplete: false, sourceChanged: true, changed: { examples } });
  });

  it('takes a new session at the source for no change', async () => {
    await createMany(['/a']);
    const report = await copy(
      {},
      meddling(() => connectTo(from.address)),
    );
    expect(report).toMatchObject({ isComplete: true, sourceZxid: from.replica.state.revision - 1 });
  });

  it('notices a write to the cluster', async () => {
    await createMany(['/a']);
    const { must } = await connectTo(to.address);
    const report = await copy(
      {},
      meddling(() => must(OpCode.SetData, body.setData('/a', '/b'))),
    );
    expect(report).toMatchObject({ isComplete: false, verified: false });
  });

  it('replaces a tree only when asked to, and not while sessions are open', async () => {
    await createMany(['/new']);
    const user = await connectTo(to.address);
    await user.create('/old');
    await expect(copy()).rejects.toThrow('not empty (znodes: 1); pass --replace');
    await expect(copy({ replace: true })).rejects.toThrow('open ZooKeeper sessions (1)');
    expect(findNode(to.replica.state, '/old')).toBeDefined();
    await user.close();
    expect((await copy({ replace: true })).isComplete).toBe(true);
    expect(await dumpTree(to.address)).toEqual(await dumpTree(from.address));
  });

  it('fires the watches of a client that is already there', async () => {
    await createMany(['/a']);
    const { client } = await connectTo(to.address);
    await client.ask(OpCode.Exists, body.read('/a', true));
    await copy();
    expect(await client.message()).toMatchObject({ type: EventType.Created, path: '/a' });
  });

  it('makes containers and TTL nodes reapable, but not a later node at their path', async () => {
    await createMany(['/container', '/ttl', '/later']);
    const { czxid } = findNode(from.replica.state, '/ttl')!;
    const types = new Map([
      ['/container', { czxid, ttlMs: 0 }],
      ['/ttl', { czxid, ttlMs: 5000 }],
      ['/later', { czxid: czxid - 1, ttlMs: 0 }],
    ]);
    const report = await copy({ readTypes: async () => types });
    expect(report).toMatchObject({ isComplete: true, containers: 1, ttlNodes: 1 });
    expect([...childrenIndex(to.replica.state).reapable()].sort()).toEqual(['/container', '/ttl']);
    expect(findNode(to.replica.state, '/ttl')!.ttlMs).toBe(5000);
  });

  it('continues above the highest zxid, for a client that saw later elections too', async () => {
    const zxid = 2 ** 52 - 100;
    await raiseSource(zxid);
    await writer.create('/a');
    await copy();
    const client = await SocketClient.dial(to.address);
    await client.handshake({ lastZxidSeen: zxid + 3 * 2 ** 32 });
    const { reply } = await client.ask(OpCode.Create, body.create('/b'));
    expect(reply).toMatchObject({ error: ErrorCode.Ok, zxid: to.replica.state.revision });
    expect((await dumpTree(to.address))['/a']!.stat.czxid).toBe(zxid + 1);
  });

  it('refuses a zxid that leaves no room, before it writes', async () => {
    await raiseSource(2 ** 52);
    const { revision } = to.replica.state;
    await expect(copy()).rejects.toThrow('a zxid of epoch 1048576 cannot be represented');
    expect(to.replica.state.revision).toBe(revision);
  });

  it('says that another kind of server is no ZooKeeper', async () => {
    const server = createServer((socket) => socket.resume().end('HTTP/1.1 400 Bad Request\r\n'));
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const { port } = server.address() as { port: number };
    const opening = new SourceConnection(connect(port, '127.0.0.1')).open(undefined, 60_000);
    await expect(opening).rejects.toThrow("does not answer like ZooKeeper's client port");
    server.close();
  });
});

describe('a batch of nodes', () => {
  const batchOf = (...nodes: Partial<ImportedNode>[]) => {
    const bytes = new BinaryWriter(256);
    const stat = { czxid: 0, mzxid: 0, pzxid: 0, ctime: 0, mtime: 0, version: 0, aversion: 0 };
    const plain = { ...stat, path: '/a', data: '', acl: OPEN_ACL, creates: 0, owner: 0n };
    for (const node of nodes) writeImportedNode(bytes, { ...plain, ...node });
    return bytes.take();
  };

  it.each([
    ['its path is not valid', batchOf({ path: '/a//b' })],
    ['it is ephemeral', batchOf({ owner: 7n })],
    ['cannot be represented', batchOf({ mzxid: 2 ** 52 })],
    ['malformed', batchOf({}).subarray(0, 9)],
    ['at most 2000 records', batchOf(...Array.from({ length: 2001 }, () => ({})))],
  ])('never enters the log if %s', async (why, batch) => {
    const { appliedIndex } = to.replica.status();
    await expect(target.addNodes(batch)).rejects.toThrow(why);
    expect(to.replica.status().appliedIndex).toBe(appliedIndex);
  });

  it('is refused whole if one node does not fit into the tree', async () => {
    const user = await connectTo(to.address);
    await user.create('/taken');
    await user.create('/ephemeral', '', 1);
    for (const path of ['/taken', '/ephemeral/child', '/missing/child']) {
      await expect(target.addNodes(batchOf({}, { path }))).rejects.toThrow(`cannot import ${path}`);
    }
    expect(findNode(to.replica.state, '/a')).toBeUndefined();
  });
});
