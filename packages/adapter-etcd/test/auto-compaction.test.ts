import { BinaryWriter, type Clock, writeCommandHead } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import {
  encodeAdvanceRevision,
  encodeRaiseFeatureLevel,
  encodeSetOption,
  type HistoryReference,
} from '@lockstep/state-machine';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { PutRequest } from '../src/gen/rpc.ts';
import { AutoCompaction, ETCD, ProcedureId, writeCompact, writePut } from '../src/index.ts';
import { b, EtcdFixture } from './etcd-fixture.ts';

/** A clock whose one timer runs, and whose time passes, when the test says so. */
function stepClock() {
  const timers: { delayMs: number; callback: () => void }[] = [];
  let nowMs = 0;
  const clock: Clock = {
    monotonicMs: () => nowMs,
    wallMs: () => 0,
    setTimer(delayMs, callback) {
      const timer = { delayMs, callback };
      timers.push(timer);
      return { cancel: () => void timers.splice(timers.indexOf(timer), 1) };
    },
  };
  const pass = (ms = 0): void => {
    nowMs += ms;
    timers.shift()?.callback();
  };
  return { clock, timers, pass };
}

function putCommand(value: string): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(), ProcedureId.Put, 1);
  writePut(writer, { ...PutRequest.decode(new Uint8Array(0)), key: b('k'), value: b(value) });
  return writer.take();
}

describe('auto-compaction', () => {
  let server: EtcdFixture;
  beforeEach(async () => {
    server = await EtcdFixture.open();
  });
  afterEach(() => server.close());

  const submit = (command: Uint8Array) =>
    new Promise<void>((resolve, reject) =>
      server.replica.submit(command, { applied: () => resolve(), failed: reject }),
    );
  const settled = () => submit(encodeSetOption('lock-barging', 'no'));
  const compacted = () => server.replica.state.compactedRevision(ETCD);

  /** Puts with another protocol's revisions in between; returns the revisions of the puts. */
  async function putAll(count: number): Promise<number[]> {
    const revisions: number[] = [];
    for (let i = 0; i < count; i++) {
      await submit(encodeAdvanceRevision(server.replica.state.revision + 10));
      await submit(putCommand(`${i}`));
      revisions.push(server.replica.state.revision);
    }
    return revisions;
  }

  it('keeps the last revisions that changed an etcd key, whatever other protocols wrote', async () => {
    const { clock, timers, pass } = stepClock();
    const compaction = new AutoCompaction({ replica: server.replica, clock });
    await submit(encodeSetOption('etcd-auto-compaction-revisions', 100));
    const revisions = await putAll(100);
    pass();
    await settled();
    expect(compacted()).toBe(0);
    revisions.push(...(await putAll(1)));
    pass();
    await settled();
    expect(compacted()).toBe(revisions[1]);
    revisions.push(...(await putAll(30)));
    pass();
    await settled();
    expect(compacted()).toBe(revisions[31]);
    expect(timers.map(({ delayMs }) => delayMs)).toEqual([5000]);
    compaction.close(() => undefined);
    expect(timers).toEqual([]);
  });

  it('keeps a burst for the grace time, unless space is short', async () => {
    await server.close();
    server = await EtcdFixture.open({ featureLevel: 2 });
    await submit(encodeRaiseFeatureLevel(2));
    const { clock, pass } = stepClock();
    new AutoCompaction({ replica: server.replica, clock, graceMs: 300_000 });
    const after = async (ms: number): Promise<number> => {
      pass(ms);
      await settled();
      return compacted();
    };
    await submit(encodeSetOption('etcd-auto-compaction-revisions', 10));
    const first = await putAll(50);
    expect([await after(5000), await after(299_000), await after(1000)]).toEqual([0, 0, first[40]]);
    const second = await putAll(50);
    expect(await after(5000)).toBe(first[49]);
    await submit(encodeSetOption('quota-backend-bytes', 2 * server.replica.state.liveBytes));
    expect(await after(5000)).toBe(second[40]);
  });

  it('drops what is older than the period, and nothing younger', async () => {
    await server.close();
    server = await EtcdFixture.open({ featureLevel: 2 });
    await submit(encodeRaiseFeatureLevel(2));
    const { clock, pass } = stepClock();
    const compaction = new AutoCompaction({ replica: server.replica, clock });
    await submit(encodeSetOption('etcd-auto-compaction-revisions', 0));
    await submit(encodeSetOption('etcd-auto-compaction-period', 60_000));
    const seen: number[] = [];
    for (let second = 0; second < 120; second += 6) {
      seen.push((await putAll(1))[0]!);
      pass(6000);
      await settled();
      // Seen first six seconds after it began.
      const old = seen[seen.length - 11];
      expect(compacted()).toBe(old ?? 0);
    }
    compaction.close(() => undefined);
  });

  it('takes nothing away from a read of history that has begun', async () => {
    const { replica } = server;
    const [first = 0, last = 0] = await putAll(2);
    const references: HistoryReference[] = [];
    replica.state.rangeAt(ETCD, 'k', undefined, first, (reference) => {
      references.push(reference);
      return true;
    });
    const writer = writeCommandHead(new BinaryWriter(), ProcedureId.Compact, 1);
    writeCompact(writer, last);
    const removed = submit(writer.take());
    const found = await new Promise((resolve) =>
      replica.readHistory(references, (error, records) =>
        resolve(error?.code ?? records.map(({ modRevision }) => modRevision)),
      ),
    );
    await removed;
    expect(compacted()).toBe(last);
    expect(found).toEqual([first]);
  });

  it('is off at 0, and left to the leader', async () => {
    const { clock, pass } = stepClock();
    await submit(encodeSetOption('etcd-auto-compaction-revisions', 0));
    await putAll(3);
    new AutoCompaction({ replica: server.replica, clock });
    pass();
    await settled();
    expect(compacted()).toBe(0);
    await submit(encodeSetOption('etcd-auto-compaction-revisions', 1));
    const follower: Replica = Object.create(server.replica, {
      status: { value: () => ({ ...server.replica.status(), role: 'follower' }) },
      state: { value: server.replica.state },
      serving: { value: true },
      submit: { value: () => expect.unreachable('a follower proposed') },
    });
    const other = stepClock();
    new AutoCompaction({ replica: follower, clock: other.clock });
    other.pass();
    pass();
    await settled();
    expect(compacted()).toBeGreaterThan(0);
  });
});
