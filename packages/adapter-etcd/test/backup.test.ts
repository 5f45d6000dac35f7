// @module-tag change

import { createHash } from 'node:crypto';
import { Metadata } from '@grpc/grpc-js';
import { LeaseKind } from '@lockstep/model';
import { createLocalReplica } from '@lockstep/replica';
import {
  createStateMachine,
  FEATURE_LEVEL,
  revisionFloor,
  type StateMachine,
  type StateReader,
} from '@lockstep/state-machine';
import { tenantsOf, usageOf } from '@lockstep/tenants';
import { addTenant, removeTenant, setAuth } from '@lockstep/tenants/testing';
import { afterEach, describe, expect, it } from 'vitest';
import { nodeClock, nodeScheduler } from '../../../apps/lockstep/src/member/node-ports.ts';
import { steppedRevision } from '../../state-machine/src/system/revision-floor.ts';
import { BoltFormatError, BoltReader } from '../src/backup/bolt-reader.ts';
import { BoltWriter, type PageSink } from '../src/backup/bolt-writer.ts';
import { importCommands } from '../src/backup/etcd-import.ts';
import { KeyValue } from '../src/gen/kv.ts';
import type { SnapshotRequest, SnapshotResponse } from '../src/gen/rpc.ts';
import { etcdExtension } from '../src/index.ts';
import { isEtcdAuthEnabled } from '../src/state/auth/keyspaces.ts';
import { ETCD } from '../src/state/keyspace.ts';
import { AUTH, KV, LEASE, MAINTENANCE } from '../src/wire/api.ts';
import { encodeMessage } from '../src/wire/rpc.ts';
import { b, EtcdFixture } from './etcd-fixture.ts';

type Buckets = Record<string, [string | Buffer, string | Buffer][]>;

function writeBolt(buckets: Buckets): Buffer {
  const write = (pages: number, sink: PageSink): number => {
    const writer = new BoltWriter(sink, pages);
    for (const [name, rows] of Object.entries(buckets)) {
      const bucket = writer.bucket(name);
      for (const [key, value] of rows) bucket.add(Buffer.from(key), Buffer.from(value));
      bucket.finish();
    }
    return writer.finish();
  };
  const parts: Buffer[] = [];
  write(
    write(0, () => {}),
    (bytes) => parts.push(bytes()),
  );
  return Buffer.concat(parts);
}

const readerOf = (file: Buffer): BoltReader =>
  new BoltReader((at, length) => file.subarray(at, at + length));

const rowsOf = (file: Buffer, bucket: string): [string, string][] =>
  [...readerOf(file).rows(bucket)].map(([key, value]) => [key.toString(), value.toString()]);

/** The state that a database becomes. */
function imported(file: BoltReader): StateMachine {
  const member = { id: 1, name: 'n1', etcdId: 1n, peerAddress: '127.0.0.1:2380' };
  const stateMachine = createStateMachine({
    extensions: [etcdExtension],
    image: { set: () => {} },
    bootstrap: { clusterId: 1n, members: [member], options: {} },
  });
  const ports = { clock: nodeClock, scheduler: nodeScheduler };
  const replica = createLocalReplica({ stateMachine, ...ports });
  for (const command of importCommands(file, stateMachine)) {
    replica.submit(command);
    replica.step();
  }
  replica.close();
  return stateMachine;
}

describe("etcd's last revision", () => {
  const revisionKey = (revision: bigint, mark = '') => {
    const key = Buffer.from(`${'\0'.repeat(8)}_${'\0'.repeat(8)}${mark}`);
    key.writeBigUInt64BE(revision);
    return key;
  };
  /** No live key has it: it belongs to a deletion, or to a compaction that removed that too. */
  const filesAt = (revision: bigint) => {
    const deletion = Buffer.from(
      encodeMessage(KeyValue, { ...KeyValue.decode(b('')), key: b('k') }),
    );
    return [
      writeBolt({ key: [[revisionKey(revision, 't'), deletion]] }),
      writeBolt({ meta: [['scheduledCompactRev', revisionKey(revision)]] }),
      writeBolt({ meta: [['finishedCompactRev', revisionKey(revision)]] }),
    ].map(readerOf);
  };

  it.each([77, 2 ** 40, 2 ** 52])('is passed after a restore, whatever the clock: %d', (last) => {
    for (const file of filesAt(BigInt(last))) {
      const state = imported(file);
      expect(state.revision).toBe(last);
      const revision = steppedRevision(state.revision, { floorFollows: true });
      for (const nowMs of [0, Date.UTC(2030, 0), Date.UTC(2099, 0)]) {
        expect(revisionFloor({ revision, wall: 0 }, nowMs).revision).toBeGreaterThan(last);
      }
    }
  });

  it.each([2n ** 53n - 1n, 2n ** 53n + 1n, 2n ** 62n])('is refused if too high: %d', (last) => {
    for (const file of filesAt(last)) expect(() => imported(file)).toThrow('cannot be represented');
  });

  it.each([
    { createRevision: 7, modRevision: 2 ** 53 - 1 },
    { createRevision: 2 ** 50, modRevision: 7 },
    { createRevision: -1, modRevision: 7 },
    { createRevision: 7, modRevision: 7, version: 2 ** 53 - 1 },
    { createRevision: 7, modRevision: 7, version: -1 },
  ])('is refused if a key contradicts it: %j', (revisions) => {
    const value = encodeMessage(KeyValue, { ...KeyValue.decode(b('')), key: b('k'), ...revisions });
    const file = readerOf(writeBolt({ key: [[revisionKey(7n), Buffer.from(value)]] }));
    expect(() => imported(file)).toThrow('the snapshot is damaged');
  });

  it('is refused if the auth revision has no room to grow', () => {
    const revision = Buffer.from('001fffffffffffff', 'hex');
    const file = readerOf(writeBolt({ auth: [[b('authRevision'), revision]], key: [] }));
    expect(() => imported(file)).toThrow('the auth revision is 9007199254740991');
  });
});

describe('a bbolt file', () => {
  it('gives back what was written, through several levels and over large values', () => {
    const many = Array.from({ length: 30_000 }, (_, i): [string, string] => [
      String(i).padStart(20, '0'),
      i % 1000 === 0 ? 'x'.repeat(10_000 + i) : `value ${i}`,
    ]);
    const file = writeBolt({ many, none: [], one: [['k', '']] });
    expect(file.length % 4096).toBe(0);
    expect(rowsOf(file, 'many')).toEqual(many);
    expect(rowsOf(file, 'none')).toEqual([]);
    expect(rowsOf(file, 'one')).toEqual([['k', '']]);
    expect(rowsOf(file, 'absent')).toEqual([]);
  });

  it('has these very bytes', () => {
    const file = writeBolt({ b: [['k', 'v']] });
    const hex = (page: number, from: number, length: number): string =>
      file.toString('hex', page * 4096 + from, page * 4096 + from + length);
    expect(file.length).toBe(5 * 4096);
    // Magic, version, page size, flags; top bucket at page 4; free list at 2; 5 pages; transaction.
    const meta = `edda0ced02000000001000000000000004${'00'.repeat(15)}02${'00'.repeat(7)}05`;
    expect(hex(0, 0, 16)).toBe('00000000000000000400000000000000');
    expect(hex(0, 16, 41)).toBe(meta);
    expect(hex(1, 16 + 48, 8)).toBe('0100000000000000');
    expect(hex(2, 0, 16)).toBe('02000000000000001000000000000000');
    const element = '00000000100000000100000001000000';
    expect(hex(3, 0, 34)).toBe(`03000000000000000200010000000000${element}6b76`);
    const bucket = '01000000100000000100000010000000';
    expect(hex(4, 16, 33)).toBe(`${bucket}6203${'00'.repeat(15)}`);
    expect(createHash('sha256').update(file).digest('hex').slice(0, 16)).toBe('c2da8dc049252583');
  });

  it('that is damaged is refused', () => {
    const file = writeBolt({ b: Array.from({ length: 500 }, (_, i) => [`k${1000 + i}`, 'v']) });
    expect(() => readerOf(Buffer.alloc(20_000, 7))).toThrow(BoltFormatError);
    expect(() => rowsOf(file.subarray(0, 3 * 4096), 'b')).toThrow(BoltFormatError);
    for (let at = 3 * 4096; at < file.length; at += 4096) {
      const damaged = Buffer.from(file);
      damaged.fill(0xff, at, at + 64);
      expect(() => rowsOf(damaged, 'b')).toThrow(BoltFormatError);
    }
  });
});

describe('a bbolt file whose pages name others again and again', () => {
  const PAGE = 4096;
  const many = Array.from({ length: 30_000 }, (_, i): [string, string] => [`${100_000 + i}`, 'v']);
  const isLeaf = (file: Buffer, page: number): boolean => file.readUInt16LE(page * PAGE + 8) === 2;

  /** A branch of `many` and the leaves below it, by their numbers. */
  const pagesOf = (file: Buffer): [branch: number, leaves: number[]] => {
    const first = [...file.keys()].find((page) => file.readUInt16LE(page * PAGE + 8) === 1)!;
    const elements = file.readUInt16LE(first * PAGE + 10);
    const leaf = (_: unknown, i: number) => file.readUInt32LE(first * PAGE + 16 + i * 16 + 8);
    return [first, Array.from({ length: elements }, leaf)];
  };

  it('is given up after as many pages as it has', () => {
    const file = writeBolt({ many });
    const [branch, leaves] = pagesOf(file);
    // Twenty branches, each of whose elements lead to the next one, and a leaf without rows.
    const chain = [branch, ...leaves.slice(0, 20)];
    const end = leaves[20]!;
    expect(isLeaf(file, end)).toBe(true);
    file.writeUInt16LE(0, end * PAGE + 10);
    for (const [level, page] of chain.entries()) {
      file.copy(file, page * PAGE + 8, branch * PAGE + 8, (branch + 1) * PAGE);
      const next = chain[level + 1] ?? end;
      for (let i = 0; i < leaves.length; i++) {
        file.writeUInt32LE(next, page * PAGE + 16 + i * 16 + 8);
      }
    }
    expect(() => rowsOf(file, 'many')).toThrow('its pages form a cycle');
  });

  it('is refused when a page is in it twice', () => {
    const file = writeBolt({ many });
    const [branch, [first]] = pagesOf(file);
    file.writeUInt32LE(first!, branch * PAGE + 16 + 16 + 8);
    expect(() => rowsOf(file, 'many')).toThrow('its keys are not in order');
  });
});

describe('Snapshot', () => {
  let fixture: EtcdFixture;
  afterEach(() => fixture.close());

  const snapshot = async (metadata = new Metadata()): Promise<SnapshotResponse[]> => {
    const { rpc } = { rpc: MAINTENANCE.snapshot };
    const stream = fixture.client.makeServerStreamRequest(
      rpc.path,
      (message: SnapshotRequest) => encodeMessage(rpc.request, message),
      (bytes: Buffer) => rpc.response.decode(bytes),
      {},
      metadata,
    );
    const responses: SnapshotResponse[] = [];
    for await (const response of stream) responses.push(response as SnapshotResponse);
    return responses;
  };

  it('keeps logins wanted, and keys on their leases, also in the store it becomes', async () => {
    fixture = await EtcdFixture.open({ settings: { bcryptCost: 4 } });
    await fixture.call(LEASE.grant, { ID: 7n, TTL: 100 });
    await fixture.call(KV.put, { key: b('a'), value: b('1'), lease: 7n });
    await fixture.call(AUTH.userAdd, { name: 'root', password: 'r' });
    await fixture.call(AUTH.userGrantRole, { user: 'root', role: 'root' });
    await fixture.call(AUTH.enable);
    const { token } = await fixture.call(AUTH.authenticate, { name: 'root', password: 'r' });
    const metadata = new Metadata();
    metadata.set('token', token);
    const blobs = (await snapshot(metadata)).slice(0, -1).map(({ blob }) => blob);
    const state = imported(readerOf(Buffer.concat(blobs)));
    expect(isEtcdAuthEnabled(state)).toBe(true);
    const lease = state.leaseById(LeaseKind.Etcd, 7n);
    expect(lease?.keyCount).toBe(1);
    expect(state.get(ETCD, 'a')?.lease).toBe(lease?.handle);
  });

  it('keeps the tenants, their leases and the requirement to log in', async () => {
    fixture = await EtcdFixture.open({ featureLevel: FEATURE_LEVEL, settings: { bcryptCost: 4 } });
    await addTenant(fixture.replica, 'gone');
    const pay = await addTenant(fixture.replica, 'pay', { quotaBytes: 1 << 20 });
    await removeTenant(fixture.replica, 'gone');
    const metadata = new Metadata();
    metadata.set('token', pay.secret);
    await fixture.call(LEASE.grant, { ID: -7n, TTL: 100 }, metadata);
    await fixture.call(LEASE.grant, { ID: 8n, TTL: 100 });
    await fixture.call(KV.put, { key: b('pay/a'), value: b('1'), lease: -7n }, metadata);
    await fixture.call(AUTH.userAdd, { name: 'root', password: 'r' });
    await fixture.call(AUTH.userGrantRole, { user: 'root', role: 'root' });
    await fixture.call(AUTH.enable);
    await setAuth(fixture.replica, true);
    metadata.set(
      'token',
      (await fixture.call(AUTH.authenticate, { name: 'root', password: 'r' })).token,
    );
    const blobs = (await snapshot(metadata)).slice(0, -1).map(({ blob }) => blob);
    const state = imported(readerOf(Buffer.concat(blobs)));
    const describe = (one: StateReader) => ({
      settings: { ...tenantsOf(one).settings, count: undefined },
      tenants: tenantsOf(one)
        .all()
        .map((tenant) => [tenant.record, usageOf(one, tenant)]),
      owners: [-7n, 8n].map((id) => one.leaseById(LeaseKind.Etcd, id)!.tenant),
    });
    expect(describe(state)).toEqual(describe(fixture.replica.state));
    expect(describe(state)).toMatchObject({ settings: { auth: 'enabled' }, owners: [pay.id, 0] });
  });

  it('holds every version, leases, members and the present revision', async () => {
    fixture = await EtcdFixture.open();
    await fixture.call(LEASE.grant, { ID: 7n, TTL: 100 });
    await fixture.call(KV.put, { key: b('a'), value: b('1') });
    await fixture.call(KV.put, { key: b('a'), value: b('2'), lease: 7n });
    await fixture.call(KV.put, { key: b('big'), value: Buffer.alloc(100_000, 1) });
    await fixture.call(KV.deleteRange, { key: b('a') });
    const responses = await snapshot();
    const last = responses.pop()!;
    const file = Buffer.concat(responses.map(({ blob }) => blob));
    expect(last.blob.equals(createHash('sha256').update(file).digest())).toBe(true);
    let left = file.length;
    for (const { blob, remainingBytes } of responses) {
      left -= blob.length;
      expect(remainingBytes).toBe(left);
    }
    const reader = readerOf(file);
    const versions = [...reader.rows('key')].map(([key, value]) => {
      const { modRevision, version, lease, ...kv } = KeyValue.decode(value);
      const place = `${key.readBigUInt64BE()}${key.toString('latin1', 17)}`;
      return [place, kv.key.toString(), kv.value.length, modRevision, version, lease];
    });
    expect(versions).toEqual([
      ['2', 'a', 1, 2, 1, 0n],
      ['3', 'a', 1, 3, 2, 7n],
      ['4', 'big', 100_000, 4, 1, 0n],
      ['5t', 'a', 0, 0, 0, 0n],
    ]);
    expect([...reader.rows('lease')].map(([key]) => key.readBigInt64BE())).toEqual([7n]);
    const [[id, member] = []] = [...reader.rows('members')];
    expect(id?.toString()).toBe('feed');
    expect(JSON.parse(member!.toString())).toMatchObject({ id: 0xfeed, name: 'n1' });
  });
});
