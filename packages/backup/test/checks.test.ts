// @module-tag change

import { describe, expect, test, vi } from 'vitest';
import { Archive, gapsOf, type NamedPiece, TargetError } from '../src/index.ts';
import { ArchivedWorld, FULL, running, SHORT_LOG, TestTarget } from './archived-world.ts';

const ONE = { members: 1 };
const MINUTE = 60_000;

const HARMS = {
  deleted: ({ files }: TestTarget, { name }: NamedPiece) => files.delete(name),
  truncated: ({ files }: TestTarget, { name }: NamedPiece) =>
    files.set(name, files.get(name)!.subarray(0, -9)),
  altered: ({ files }: TestTarget, { name }: NamedPiece) =>
    files.set(name, Buffer.concat([files.get(name)!.subarray(0, -9), Buffer.alloc(9)])),
};

const gapsIn = async (target: TestTarget) => gapsOf((await Archive.open(target)).timeline());

/** Everything from the oldest point that the status names restores, up to the last write. */
async function expectSafe(cluster: ArchivedWorld): Promise<void> {
  const { progress, unchecked, behindMs } = cluster.status();
  expect({ unchecked, behindMs }).toEqual({ unchecked: undefined, behindMs: 0 });
  const oldest = cluster.target
    .pieces('snapshot')
    .find(({ name }) => name === progress?.oldest?.name);
  expect(oldest).toBeDefined();
  await cluster.expectComplete(oldest);
}

function restart(cluster: ArchivedWorld): void {
  for (const member of cluster.world.members) cluster.world.kill(member);
  for (const member of cluster.world.members) cluster.start(member);
}

describe('damage is reported and repaired', () => {
  test.each([
    ['deleted', 'log', 0, MINUTE],
    ['deleted', 'log', -1, MINUTE],
    ['deleted', 'snapshot', 0, MINUTE],
    ['truncated', 'log', 0, MINUTE],
    ['truncated', 'snapshot', 0, MINUTE],
    ['altered', 'log', -1, 60 * MINUTE],
    ['altered', 'snapshot', 0, 60 * MINUTE],
  ] as const)('%s %s piece %i within %i ms', async (harm, kind, at, withinMs) => {
    const { cluster, target } = await running(ONE);
    await cluster.run(8000, true);
    await cluster.run(5000);
    HARMS[harm](target, target.pieces(kind).at(at)!);
    for (let ms = 0; ms < withinMs && !cluster.status().progress?.damage; ms += 1000) {
      await cluster.run(1000, false, 500);
    }
    await cluster.run(6000);
    await expectSafe(cluster);
    expect(cluster.said.filter((text) => text.includes('is damaged'))).toHaveLength(1);
    expect(target.timelines).toHaveLength(1);
    restart(cluster);
    await cluster.run(10_000);
    await expectSafe(cluster);
  });

  test('in a cluster that has written nothing since the snapshot', async () => {
    const cluster = new ArchivedWorld(ONE);
    await cluster.run(10_000);
    const { revision } = cluster.world.leader!.replica.state;
    HARMS.truncated(cluster.target, cluster.target.pieces('snapshot').at(-1)!);
    await cluster.run(MINUTE);
    await expectSafe(cluster);
    expect(cluster.world.leader!.replica.state.revision).toBe(revision);
  });

  test('and no member names a point while the repair fails', async () => {
    const { cluster, world, target } = await running();
    await cluster.run(5000);
    const put = vi.spyOn(target, 'put').mockRejectedValue(FULL);
    HARMS.truncated(target, target.pieces('snapshot')[0]!);
    await cluster.run(MINUTE);
    for (const member of world.members) {
      const { progress, behindMs } = cluster.status(member);
      expect(progress).toMatchObject({ end: undefined, oldest: undefined });
      expect(progress!.damage!.reason).toMatch(/snapshot.* has \d+ bytes instead of \d+/);
      expect(behindMs).toBeGreaterThan(MINUTE);
    }
    put.mockRestore();
    await cluster.run(MINUTE + 5000);
    await expectSafe(cluster);
  });

  test('in an older piece within a short retention time, after a call has hung', async () => {
    const settings = { snapshotIntervalMs: 10_000, retentionMs: 6 * MINUTE };
    const { cluster, target } = await running(ONE, () => settings);
    await cluster.run(30_000, true);
    const piece = target.pieces('log')[3]!;
    HARMS.altered(target, piece);
    const { list } = target;
    target.list = () => new Promise(() => {});
    await cluster.run(30_000, false, 500);
    target.list = list;
    await cluster.run(5 * MINUTE, false, 500);
    expect(cluster.said.filter((text) => text.includes(piece.name))).toHaveLength(1);
  });

  test('in an older piece within the retention time, despite restarts', async () => {
    const settings = { snapshotIntervalMs: 10_000, retentionMs: 10 * MINUTE };
    const { cluster, target } = await running(ONE, () => settings);
    await cluster.run(30_000, true);
    const piece = target.pieces('log')[3]!;
    HARMS.altered(target, piece);
    for (let minutes = 0; minutes < 8; minutes++) {
      restart(cluster);
      await cluster.run(MINUTE, false, 500);
    }
    await expectSafe(cluster);
    expect(cluster.said.filter((text) => text.includes(piece.name))).toHaveLength(1);
  });
});

describe('an unreadable file', () => {
  test('is repaired if the newest point needs it, and expires', async () => {
    const settings = { readWithinMs: MINUTE, retentionMs: 2 * MINUTE, snapshotIntervalMs: MINUTE };
    const { cluster, target } = await running(ONE, () => settings);
    const { name } = target.pieces('snapshot')[0]!;
    target.unreadable.add(name);
    await cluster.run(50_000, false, 500);
    expect(cluster.status().progress!.damage?.reason).toContain('EIO');
    await expectSafe(cluster);
    await cluster.run(4 * MINUTE, false, 500);
    expect(cluster.status().failures).toBe(0);
    expect(target.files.has(name)).toBe(false);
  });

  test('moves the oldest point if it is older', async () => {
    const settings = { snapshotIntervalMs: 10_000, retentionMs: 4 * MINUTE };
    const { cluster, target } = await running(ONE, () => settings);
    await cluster.run(20_000, true, 500);
    target.unreadable.add(target.pieces('log')[0]!.name);
    await cluster.run(3 * MINUTE, false, 500);
    await expectSafe(cluster);
  });

  test.each(['writer', 'snapshot/', '/'])('like %s does not stop a restart', async (part) => {
    const { cluster, target } = await running(ONE);
    for (const name of target.files.keys()) if (name.includes(part)) target.unreadable.add(name);
    restart(cluster);
    await cluster.run(10_000, true, 500);
    await cluster.run(MINUTE, false, 500);
    await expectSafe(cluster);
  });

  test('is no damage while no file can be read', async () => {
    const { cluster, target } = await running(ONE, () => ({ readWithinMs: MINUTE }));
    vi.spyOn(target.unreadable, 'has').mockReturnValue(true);
    await cluster.run(2 * MINUTE, false, 500);
    expect(cluster.status()).toMatchObject({
      unchecked: 'overdue',
      progress: { damage: undefined },
    });
  });

  test('is no damage while the target says that it is busy', async () => {
    const { cluster, target } = await running(ONE, () => ({ readWithinMs: MINUTE }));
    target.unreadableAs = 'busy';
    target.unreadable.add(target.pieces('snapshot')[0]!.name);
    await cluster.run(2 * MINUTE, false, 500);
    expect(cluster.status()).toMatchObject({
      unchecked: 'overdue',
      progress: { damage: undefined },
    });
  });

  test('is damage to a restore only if another can be read', async () => {
    const { target } = await running(ONE);
    const archive = await Archive.open(target);
    const { snapshots, logs } = archive.timeline();
    for (const { name } of logs) target.unreadable.add(name);
    expect(await archive.summary(logs[0]!)).toBeUndefined();
    expect(archive.describeDamage(logs[0]!.name)).toContain('EIO');
    expect((await archive.confirmHighest()).unconfirmed).toBe(logs.at(-1));
    target.unreadable.add(snapshots[0]!.name);
    await expect(archive.snapshot(snapshots[0]!)).rejects.toThrow('EIO');
  });
});

test('a target that cuts every snapshot gets few repairs, and none counts as safe', async () => {
  const { cluster, target } = await running(ONE);
  HARMS.truncated(target, target.pieces('snapshot')[0]!);
  const set = target.files.set.bind(target.files);
  target.files.set = (name, bytes) =>
    set(name, /snapshot\//.test(name) ? bytes.subarray(0, 9) : bytes);
  await cluster.run(30_000);
  for (let step = 0; step < 600; step++) {
    await cluster.run(500, false, 500);
    expect(cluster.status().progress!.end).toBeUndefined();
  }
  expect(target.pieces('snapshot').length).toBeLessThan(8);
  target.files.set = set;
  await cluster.run(4 * MINUTE, false, 500);
  await expectSafe(cluster);
});

test('the first listing after a restart is overdue after a minute', async () => {
  const { cluster, target } = await running({ ...ONE, wal: true });
  restart(cluster);
  const list = target.list.bind(target);
  target.list = (prefix) =>
    prefix.endsWith('notes/') && cluster.status().progress ? Promise.reject(FULL) : list(prefix);
  await cluster.run(70_000, false, 500);
  expect(cluster.status().unchecked).toBe('overdue');
});

test('a target that cannot be listed or read does not count as checked', async () => {
  const settings = { readWithinMs: 2 * MINUTE, snapshotIntervalMs: 30_000 };
  const { cluster, target } = await running(ONE, () => settings);
  await cluster.run(5000);
  target.failure = FULL;
  await cluster.run(MINUTE);
  expect(cluster.status().unchecked).toBe('overdue');
  target.failure = undefined;
  await cluster.run(10_000);
  await expectSafe(cluster);
  vi.spyOn(target, 'get').mockImplementation(() => {
    throw FULL;
  });
  await cluster.run(2 * MINUTE, true, 500);
  expect(cluster.status()).toMatchObject({ unchecked: 'overdue', failure: FULL.message });
});

test.each(['put', 'list'] as const)(
  'a restart does not hide how long %s has failed',
  async (call) => {
    const { cluster, target } = await running({ ...ONE, wal: true });
    for (const one of new Set(['put', call] as const))
      vi.spyOn(target, one).mockRejectedValue(FULL);
    await cluster.run(91_000, true, 500);
    restart(cluster);
    await cluster.run(2600);
    expect(cluster.status().behindMs).toBeGreaterThan(91_000);
    expect(cluster.status().behindMs).toBeLessThan(102_000);
  },
);

describe('a gap that ends at a snapshot', () => {
  test('is a loss if its piece was deleted', async () => {
    const { cluster, target } = await running(ONE, () => ({ snapshotIntervalMs: 10_000 }));
    await cluster.run(4000, true);
    await cluster.run(6000);
    const { last } = target.pieces('snapshot')[1]!;
    HARMS.deleted(target, target.pieces('log').find((piece) => piece.last >= last)!);
    expect(await gapsIn(target)).toMatchObject([{ isLost: true }]);
    await cluster.run(MINUTE);
    await expectSafe(cluster);
  });

  test('is none if 0.4.0, which writes no notes, left it after a rollback', async () => {
    const { cluster, target } = await running({ ...SHORT_LOG, ...ONE });
    const earlier = new Set(target.files.keys());
    target.failure = FULL;
    await cluster.run(50_000, true);
    target.failure = undefined;
    await cluster.run(MINUTE, false, 500);
    for (const name of target.files.keys()) {
      if (name.includes('notes/') && !earlier.has(name)) target.files.delete(name);
    }
    expect(await gapsIn(target)).toMatchObject([{ isLost: false }]);
  });

  test.each([false, true])('is none if no member kept it (restart: %s)', async (restarts) => {
    const { cluster, target } = await running({ ...SHORT_LOG, ...ONE });
    const lastStored = target.pieces('log').at(-1)!;
    target.failure = FULL;
    await cluster.run(50_000, true);
    if (restarts) restart(cluster);
    target.failure = undefined;
    await cluster.run(MINUTE);
    expect(await gapsIn(target)).toMatchObject([{ isLost: false }]);
    await expectSafe(cluster);
    expect(cluster.status().progress!.damage).toBeUndefined();
    HARMS.deleted(target, lastStored);
    expect(await gapsIn(target)).toMatchObject([{ isLost: true }]);
  });
});

test.each(['stopped', 'running'])('a copy of a %s cluster gets its own folder', async (kind) => {
  // The same seed and steps give the same disk.
  const [{ cluster: original, target }, { cluster: copy }] = [
    await running(ONE),
    await running(ONE),
  ];
  for (const one of [original, copy]) await one.run(5000);
  copy.target = target;
  copy.world.kill(copy.world.members[0]!);
  copy.world.time.advance(77);
  copy.start(copy.world.members[0]!);
  if (kind === 'stopped') restart(original);
  for (let step = 0; step < 600; step++) {
    await original.run(100, step < 100);
    await copy.run(100, step < 200);
  }
  for (const one of [original, copy]) await expectSafe(one);
  expect(copy.status().progress!.timeline).not.toBe(original.status().progress!.timeline);
  for (const one of [original, copy]) {
    restart(one);
    await one.run(10_000);
    await expectSafe(one);
  }
  expect(target.timelines).toHaveLength(kind === 'stopped' ? 2 : 3);
});

test('a member whose target never answers is replaced, says why, and comes back', async () => {
  const shared = new TestTarget();
  const views = [1, 2, 3].map(() => Object.assign(new TestTarget(), { files: shared.files }));
  const { cluster, world } = await running({}, ({ id }) => ({ target: views[id - 1]! }), shared);
  const { id } = world.leader!;
  views[id - 1]!.hangs = true;
  await cluster.run(9000, true);
  await cluster.run(6000);
  expect(cluster.status().uploader).not.toBe(id);
  await expectSafe(cluster);
  await cluster.run(35_000);
  expect(cluster.status().failure).toMatch(/cannot write .*log.*: no progress for 40 s/);
  views[id - 1]!.hangs = false;
  await cluster.run(90_000, false, 500);
  expect(cluster.status()).toMatchObject({ uploader: id, failure: undefined });
});

describe('when deletes are refused, retention', () => {
  const settings = { snapshotIntervalMs: 10_000, retentionMs: 20_000 };
  const LOCKED = new TargetError('denied', 'delete it', 'it is locked');

  test('deletes the rest, and leaves nothing that looks lost', async () => {
    const { cluster, target } = await running(ONE, () => settings);
    const held = [target.pieces('snapshot')[0]!.name, target.pieces('log')[0]!.name];
    const remove = vi.spyOn(target, 'delete').mockImplementation(async (name) => {
      if (held.includes(name)) throw LOCKED;
      target.files.delete(name);
    });
    await cluster.run(80_000, true, 500);
    await cluster.run(5000);
    expect(target.pieces('snapshot').length).toBeLessThan(7);
    expect(await gapsIn(target)).toMatchObject([{ isLost: false }]);
    expect(cluster.status().failure).toMatch(/expired pieces stay.*locked.*--backup-retention/);
    expect(cluster.status().progress!.damage).toBeUndefined();
    await expectSafe(cluster);
    remove.mockRestore();
    await cluster.run(2 * MINUTE, false, 500);
    expect(held.filter((name) => target.files.has(name))).toEqual([]);
    expect(cluster.status().failure).toBeUndefined();
  });

  test('does not ask for every expired piece', async () => {
    const { cluster, target } = await running(ONE, () => ({
      ...settings,
      snapshotIntervalMs: 200_000,
    }));
    const remove = vi.spyOn(target, 'delete').mockRejectedValue(LOCKED);
    await cluster.run(500_000, true, 1000);
    await cluster.run(5000);
    expect(remove.mock.calls.length).toBeGreaterThan(1);
    expect(remove.mock.calls.length).toBeLessThan(20);
    await expectSafe(cluster);
  });
});

test('a first snapshot whose reply was lost does not count as the start of a lost log', async () => {
  const target = new TestTarget();
  const put = target.put.bind(target);
  vi.spyOn(target, 'put').mockImplementation(async (name, ...rest) => {
    const isFirst = name.includes('/snapshot/') && target.pieces('snapshot').length === 0;
    const isNew = await put(name, ...rest);
    if (isFirst) throw new TargetError('unreachable', `put ${name}`, 'no reply');
    return isNew;
  });
  const cluster = new ArchivedWorld(ONE, undefined, target);
  await cluster.run(20_000, true);
  await cluster.run(2 * MINUTE, false, 500);
  expect(target.pieces('snapshot')).toHaveLength(2);
  expect((await gapsIn(target)).filter(({ isLost }) => isLost)).toEqual([]);
  expect(cluster.said.filter((text) => /damaged|gap/.test(text))).toEqual([]);
  await expectSafe(cluster);
});
