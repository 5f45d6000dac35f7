// @module-tag release

import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { readNodeTypes } from '../src/migration/restore/node-types.ts';
import { ReplayedTree } from '../src/migration/restore/replayed-tree.ts';
import {
  CONTAINER_OWNER,
  ownerOfTtl,
  type StoredNode,
} from '../src/migration/restore/stored-node.ts';
import { readTransaction } from '../src/migration/restore/transactions.ts';
import { readZooKeeperData } from '../src/migration/restore/zookeeper-data.ts';
import { childrenIndex } from '../src/state/tree.ts';
import { OpCode } from '../src/wire/opcodes.ts';
import { childPath, parentPath } from '../src/wire/paths.ts';
import { ServerWorld } from './server-world.ts';
import { logFile, snapshotFile, type Txn, txn, txnBytes } from './zookeeper-files.ts';

const root = temporaryDirectory(afterAll, 'zookeeper-files-');

function directoryOf(files: Record<string, Buffer>): string {
  const data = mkdtempSync(join(root, 'data-'));
  for (const [name, bytes] of Object.entries(files)) writeFileSync(join(data, name), bytes);
  return data;
}
const read = (files: Record<string, Buffer>, skipDigest = false) =>
  readZooKeeperData({ data: directoryOf(files) }, { skipDigest });

function snapshotAfter(txns: readonly Txn[], firstZxid = 1): Buffer {
  const tree = new ReplayedTree();
  for (const [i, one] of txns.entries()) tree.apply(readTransaction(txnBytes(firstZxid + i, one)));
  return snapshotFile(tree.nodes.values(), tree.sessions);
}

function flipped(bytes: Buffer, at: number): Buffer {
  const copy = Buffer.from(bytes);
  copy[at]! ^= 0x40;
  return copy;
}

const HISTORY = [
  txn.openSession(),
  txn.create('/a', 1),
  txn.create('/a/e', 1, true),
  txn.create('/b', 2),
];
const EMPTY = snapshotAfter([]);
const LOG = logFile(1, HISTORY);
const LAST_RECORD = logFile(1, HISTORY.slice(0, 3)).length;
const ZEROS = Buffer.alloc(300);

describe("ZooKeeper's log", () => {
  it('may be cut off anywhere in its last record, with or without zeros after that', async () => {
    for (let end = LAST_RECORD; end <= LOG.length; end++) {
      for (const tail of [Buffer.alloc(0), ZEROS]) {
        const log = Buffer.concat([LOG.subarray(0, end), tail]);
        const { lastZxid, warnings } = await read({ 'snapshot.0': EMPTY, 'log.1': log });
        expect(lastZxid).toBe(end === LOG.length ? 4 : 3);
        expect(warnings.length).toBe(end > LAST_RECORD + 4 && end < LOG.length ? 1 : 0);
      }
    }
  });

  it('never loses a transaction silently to a damaged byte', async () => {
    for (let at = 16; at < LOG.length; at++) {
      const log = Buffer.concat([flipped(LOG, at), ZEROS]);
      const outcome = await read({ 'snapshot.0': EMPTY, 'log.1': log }).then(
        ({ lastZxid }) => `zxid ${lastZxid}`,
        (error: Error) => error.message,
      );
      expect(outcome, `byte ${at}`).toMatch(/log\.1 is damaged: the record at byte|^zxid 4$/);
    }
  });

  it.each([Buffer.alloc(0), ZEROS, LOG.subarray(0, 16)])(
    'may end in an unused file',
    async (last) => {
      expect((await read({ 'snapshot.0': EMPTY, 'log.1': LOG, 'log.5': last })).lastZxid).toBe(4);
    },
  );

  it('continues in a later epoch, but not after a missing file', async () => {
    const after = (zxid: number) =>
      read({
        'snapshot.0': EMPTY,
        'log.1': LOG,
        [`log.${zxid.toString(16)}`]: logFile(zxid, [txn.delete('/b')]),
      });
    expect((await after(0x3_0000_0001)).lastZxid).toBe(0x3_0000_0001);
    await expect(after(7)).rejects.toThrow('transactions between 0x4 and 0x7 are missing');
    await expect(after(0x3_0000_0002)).rejects.toThrow('are missing');
  });

  it('must be there, unless the user says where it would be', async () => {
    const data = directoryOf({ 'snapshot.4': snapshotAfter(HISTORY) });
    await expect(readZooKeeperData({ data })).rejects.toThrow('--source-log-dir');
    expect((await readZooKeeperData({ data, log: data })).nodes).toBe(7);
    const log = directoryOf({ 'log.5': logFile(5, [txn.delete('/b')]) });
    expect((await readZooKeeperData({ data, log })).nodes).toBe(6);
    await expect(readZooKeeperData({ data: log })).rejects.toThrow('not its dataLogDir');
  });

  it('must reach as far as the snapshot', async () => {
    const files = { 'snapshot.1': snapshotAfter(HISTORY), 'log.1': LOG.subarray(0, LAST_RECORD) };
    await expect(read(files)).rejects.toThrow('has changes up to 0x4, but the log ends at 0x3');
  });

  it('ends a session in each of its three forms', async () => {
    const bare: Txn = [OpCode.CloseSession, () => undefined];
    const listed: Txn = [OpCode.CloseSession, (f) => f.strings(['/a/e'])];
    for (const close of [bare, listed, txn.withDigest(bare, 5n), txn.withDigest(listed, 5n)]) {
      const data = await read({ 'log.1': logFile(1, [...HISTORY, close]) }, true);
      expect(data).toMatchObject({ sessions: 0, nodes: 6, warnings: [] });
    }
  });

  it('is refused if the tree does not match its digest', async () => {
    const files = { 'log.1': logFile(1, [txn.withDigest(txn.create('/a', 1), 5n)]) };
    await expect(read(files)).rejects.toThrow('does not match the digest');
    expect(await read(files, true)).toMatchObject({ nodes: 5, verified: false });
  });

  it('names the charset as a possible cause of a mismatch, if a name is not ASCII', async () => {
    const create = txn.create(Buffer.from('/größe').toString('latin1'), 1);
    const hashedAs = (stored: Txn) => {
      const tree = new ReplayedTree();
      tree.apply(readTransaction(txnBytes(1, stored)));
      return { 'log.1': logFile(1, [txn.withDigest(create, tree.digest())]) };
    };
    expect(await read(hashedAs(create))).toMatchObject({ verified: true });
    const inAscii = hashedAs(txn.create('/gr??e', 1));
    await expect(read(inAscii)).rejects.toThrow(/größe.*charset.*--skip-hash-check/);
    expect(await read(inAscii, true)).toMatchObject({ nodes: 5, verified: false });
  });

  it('is refused in an epoch that revisions cannot continue', async () => {
    const files = { 'snapshot.0': EMPTY, 'log.7fffffff00000001': logFile(1, []) };
    await expect(read(files)).rejects.toThrow('epoch 2147483647 cannot be represented');
  });

  it('is refused if only a record is in such an epoch', async () => {
    const files = { 'snapshot.0': EMPTY, 'log.1': logFile(2 ** 52 + 1, [txn.openSession()]) };
    await expect(read(files)).rejects.toThrow('epoch 1048576 cannot be represented');
  });

  it('gives no node types for a source that is further on', async () => {
    const data = directoryOf({ 'log.1': LOG });
    await expect(readNodeTypes({ data }, 5)).rejects.toThrow('end at zxid 0x4');
  });
});

describe("ZooKeeper's snapshot", () => {
  const newest = snapshotAfter(HISTORY.slice(0, 3));

  it('gives way to an older one if any byte is damaged or missing', async () => {
    const { fingerprint } = await read({ 'snapshot.3': newest, 'log.1': LOG });
    const packed = gzipSync(newest);
    const damaged: [string, Buffer][] = [
      ['snapshot.3.gz', packed.subarray(0, 60)],
      ['snapshot.3.gz', flipped(packed, 60)],
      ['snapshot.3.gz', Buffer.alloc(0)],
      ['snapshot.3.snappy', newest],
    ];
    for (let at = 0; at < newest.length; at += 7) {
      damaged.push(['snapshot.3', flipped(newest, at)], ['snapshot.3', newest.subarray(0, at)]);
    }
    for (const [name, bytes] of damaged) {
      const data = await read({ 'snapshot.0': EMPTY, [name]: bytes, 'log.1': LOG });
      expect(data).toMatchObject({ fingerprint, transactions: 4 });
      expect(data.warnings).toEqual([expect.stringContaining('Skipped the damaged snapshot')]);
    }
    const intact = await read({ 'snapshot.3.gz': packed, 'log.1': LOG });
    expect(intact).toMatchObject({ fingerprint, transactions: 1 });
  });

  it('cannot be replaced by a log that lacks its contents', async () => {
    const files = { 'snapshot.0': EMPTY, 'snapshot.9': newest.subarray(0, 50), 'log.1': LOG };
    await expect(read(files)).rejects.toThrow(
      'snapshot.9 is damaged, and the log cannot replace it',
    );
  });

  it('loses the ephemerals of sessions that it does not list', async () => {
    const data = await read({ 'log.1': logFile(1, HISTORY.slice(1)) });
    expect(data).toMatchObject({ nodes: 6, warnings: [expect.stringContaining('had ended: 1')] });
  });

  it('gives the same tree however writes were interleaved with it', async () => {
    let seed = 1;
    const draw = (below: number) => {
      seed = (seed * 48_271) % 0x7fff_ffff;
      return seed % below;
    };
    for (let round = 0; round < 60; round++) {
      const live = new ReplayedTree();
      const txns: Txn[] = [];
      const childrenOf = (path: string) =>
        [...live.nodes.keys()].filter((one) => one !== '/' && parentPath(one) === path);
      const write = () => {
        const paths = [...live.nodes.keys()].filter((path) => !path.startsWith('/zookeeper'));
        const node = live.nodes.get(paths[draw(paths.length)]!)!;
        const child = childPath(node.path, 'ab'[draw(2)]!);
        const isLeaf = childrenOf(node.path).length === 0;
        if (isLeaf && draw(2) === 0) txns.push(txn.delete(node.path));
        else if (!live.nodes.has(child)) txns.push(txn.create(child, node.creates + 1));
        else txns.push(txn.setData(node.path, `v${txns.length}`, node.version + 1));
        live.apply(readTransaction(txnBytes(txns.length, txns.at(-1)!)));
      };
      for (let i = 0; i < 15; i++) write();
      const name = `snapshot.${txns.length.toString(16)}`;
      const saved: StoredNode[] = [];
      const save = (path: string) => {
        for (let writes = draw(8); writes > 0; writes--) write();
        const node = live.nodes.get(path);
        if (node === undefined) return;
        // The table of ACLs is written first, so it may lack that of a newer node.
        saved.push({ ...node, acl: node.czxid > 15 ? undefined : node.acl });
        childrenOf(path).forEach(save);
      };
      save('/');
      const log = logFile(1, txns);
      const fuzzy = await read({ [name]: snapshotFile(saved, live.sessions), 'log.1': log });
      expect(fuzzy.fingerprint, `round ${round}`).toBe((await read({ 'log.1': log })).fingerprint);
    }
  });
});

describe('a restored tree', () => {
  it('reaps its containers, and its TTL nodes when the rest of their time has passed', async () => {
    const source = new ReplayedTree();
    const plain = source.nodes.get('/')!;
    source.addNode({ ...plain, path: '/emptied', owner: CONTAINER_OWNER, creates: 1 });
    source.addNode({ ...plain, path: '/ttl', owner: ownerOfTtl(1_000_000n), mtime: 100_000 });
    source.addNode({ ...plain, path: '/newest', mtime: 900_000 });
    const data = directoryOf({ 'snapshot.9': snapshotFile(source.nodes.values(), new Map()) });
    const world = new ServerWorld();
    for (const command of (await readZooKeeperData({ data, log: data })).commands) {
      world.replica.submit(command);
      world.settle();
    }
    const namesAfter = (ms: number) => {
      world.time.advance(ms);
      return childrenIndex(world.machine).list('/');
    };
    expect(namesAfter(0)).toEqual(['emptied', 'newest', 'ttl', 'zookeeper']);
    expect(namesAfter(190_000)).toEqual(['newest', 'ttl', 'zookeeper']);
    expect(namesAfter(80_000)).toEqual(['newest', 'zookeeper']);
  });
});
