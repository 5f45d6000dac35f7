// @module-tag change

import { FEATURE_LEVEL } from '@lockstep/model';
import { describe, expect, test, vi } from 'vitest';
import type { ArchiverOptions } from '../src/archiver/archive-state.ts';
import { readSummary } from '../src/format/index.ts';
import { ArchivedWorld, FULL, running, SHORT_LOG, TestTarget } from './archived-world.ts';

const keyed = (key: string): Partial<ArchiverOptions> => ({
  encryption: { recipients: [key], cipher: (bytes) => bytes },
});

describe('the backup continues', () => {
  test('through leader kills, at most 10 s behind and without a gap', async () => {
    const { cluster, world, target } = await running({ ...SHORT_LOG, wal: false });
    const revisions: number[] = [];
    let killed = world.leader!;
    for (let second = 0; second < 28; second++) {
      if (second % 7 === 0) {
        killed = world.leader!;
        world.kill(killed);
      }
      if (second % 7 === 4) cluster.start(killed);
      await cluster.run(1000, true);
      revisions.push(Math.max(...world.members.map(({ replica }) => replica.state.revision)));
      expect(target.pieces('log').at(-1)?.revision ?? 0).toBeGreaterThanOrEqual(
        revisions.at(-10) ?? 0,
      );
    }
    await cluster.run(10_000);
    await cluster.expectComplete();
    expect(target.pieces('snapshot')).toHaveLength(1);
  });

  test.each([1, 3])('after all %i members lose power while the target is down', async (members) => {
    const { cluster, world, target } = await running({ ...SHORT_LOG, members });
    target.failure = FULL;
    await cluster.run(10_000, true);
    for (const member of world.members) world.powerLoss(member);
    for (const member of world.members) cluster.start(member);
    await cluster.run(4000, true);
    target.failure = undefined;
    await cluster.run(10_000);
    await cluster.expectComplete();
    expect(target.pieces('snapshot')).toHaveLength(1);
  });

  test('with a snapshot after a rise of the level, although all members restart first', async () => {
    const levels = () => ({ heldLevel: FEATURE_LEVEL - 1 });
    const { cluster, world, target } = await running({ levels });
    const restartAll = async () => {
      for (const member of world.members) world.kill(member);
      for (const member of world.members) cluster.start(member);
      await cluster.run(10_000);
    };
    await restartAll();
    expect(target.pieces('snapshot')).toHaveLength(1);
    target.failure = FULL;
    world.leader!.replica.finalizeLevel(() => {});
    await cluster.run(3000);
    // The members must load the new level, and not replay the rise in front of their archivers.
    await restartAll();
    target.failure = undefined;
    await restartAll();
    expect(target.pieces('snapshot')).toHaveLength(2);
    await restartAll();
    expect(target.pieces('snapshot')).toHaveLength(2);
  });

  test('from the last member, without a quorum', async () => {
    const { cluster, world } = await running();
    await cluster.run(1000, true);
    for (const member of [world.leader!, world.followers()[0]!]) world.kill(member);
    await cluster.run(9000);
    await cluster.expectComplete();
  });

  test('from a follower when only the leader cannot write, or runs no backup', async () => {
    const { cluster, world, target } = await running({}, ({ id }) => {
      if (id === 1) return undefined;
      const own = Object.assign(new TestTarget(), { failure: FULL });
      return id === 2 ? { target: own } : {};
    });
    for (const id of [1, 2]) {
      world.leader!.replica.transferLeadership(id, () => {});
      await cluster.run(5000, true);
      await cluster.run(9000);
      expect(world.leader!.id).toBe(id);
      await cluster.expectComplete();
    }
    expect(cluster.status()).toMatchObject({ uploader: 3, failure: FULL.message, silent: [1] });
    expect(target.timelines).toHaveLength(1);
  });

  test('up to the last write when the member stops in order', async () => {
    const { cluster, world } = await running({ members: 1 });
    await cluster.run(300, true);
    await cluster.archivers.get(world.leader!)!.close();
    await cluster.expectComplete();
  });

  test('in a new timeline after the target was emptied', async () => {
    const { cluster, world, target } = await running();
    const [before] = target.timelines;
    target.files.clear();
    await cluster.run(320_000, false, 500);
    await cluster.expectComplete();
    expect(target.timelines).not.toContain(before);
    for (const member of world.members) expect(cluster.status(member).differs).toBeUndefined();
  });
});

describe('a target that is', () => {
  test('full for long costs a bounded log, and then a snapshot', async () => {
    const { cluster, world, target } = await running(SHORT_LOG);
    target.failure = FULL;
    const sizes: number[] = [];
    for (let round = 0; round < 80; round++) {
      await cluster.run(1000, true);
      sizes.push(Math.max(...world.members.map(({ replica }) => replica.status().logBytes)));
    }
    expect(Math.max(...sizes.slice(40))).toBeLessThan(1.5 * Math.max(...sizes.slice(0, 30)));
    expect(cluster.status()).toMatchObject({ failure: FULL.message });
    expect(cluster.status().behindMs).toBeGreaterThan(79_000);
    target.failure = undefined;
    await cluster.run(10_000, true);
    await cluster.run(10_000);
    expect(target.pieces('snapshot')).toHaveLength(2);
    await cluster.expectComplete(target.pieces('snapshot')[1]);
    expect(cluster.said.join()).toContain('The backup has a gap');
    for (const member of world.members) {
      expect(cluster.status(member)).toMatchObject({ failure: undefined, behindMs: 0 });
    }
  });

  test('hanging gets one request from each member, and delays no write', async () => {
    const { cluster, world, target } = await running();
    target.hangs = true;
    const { puts } = target;
    await cluster.run(30_000, true);
    expect(target.puts).toBe(puts + 3);
    expect(world.leader!.answers.length).toBe(360);
    expect(cluster.status().behindMs).toBeGreaterThan(29_000);
  });

  test('not the same on one member is noticed, and that member stores nothing', async () => {
    const other = new TestTarget();
    const { cluster, world } = await running();
    const [odd] = world.followers();
    world.kill(odd!);
    cluster.own = () => ({ target: other });
    cluster.start(odd!);
    await cluster.run(3000, true);
    world.leader!.replica.transferLeadership(odd!.id, () => {});
    await cluster.run(3000, true);
    await cluster.run(9000);
    expect(world.leader).toBe(odd);
    expect(cluster.status(odd).differs).toBe('target');
    expect(other.files.size).toBe(0);
    await cluster.expectComplete();
  });
});

describe('keys', () => {
  test('that differ are noticed, and a new key gets a new snapshot', async () => {
    const { cluster, world, target } = await running({}, () => keyed('old'));
    cluster.own = () => keyed('new');
    for (const [at, member] of [...world.followers(), world.leader!].entries()) {
      world.kill(member);
      cluster.start(member);
      await cluster.run(6000, true);
      if (at === 0) expect(cluster.status(member).differs).toBe('keys');
    }
    const { name } = target.pieces('snapshot').at(-1)!;
    expect((await readSummary(name, target.get(name))).recipients).toEqual(['new']);
    for (const member of world.members) expect(cluster.status(member).differs).toBeUndefined();
  });

  test('that one member lacks never lead to a piece in the clear', async () => {
    const { cluster, world, target } = await running({}, ({ id }) => (id === 1 ? {} : keyed('k')));
    world.leader!.replica.transferLeadership(1, () => {});
    await cluster.run(7000, true);
    for (const member of world.followers()) world.kill(member);
    await cluster.run(15_000);
    for (const { name } of [...target.pieces('snapshot'), ...target.pieces('log')]) {
      expect((await readSummary(name, target.get(name))).recipients).toEqual(['k']);
    }
    expect(target.pieces('log').length).toBeGreaterThan(0);
  });

  test('protect also when that member starts alone, and the last piece is damaged', async () => {
    const { cluster, world, target } = await running({}, ({ id }) => (id === 1 ? {} : keyed('k')));
    await cluster.run(8000, true);
    await cluster.run(6000);
    for (const member of world.members) world.kill(member);
    target.files.set(target.pieces('log').at(-1)!.name, Buffer.from('damaged'));
    const before = [...target.files.keys()];
    cluster.start(world.members[0]!);
    await cluster.run(10_000);
    expect([...target.files.keys()]).toEqual(before);
  });

  test('also hide the state hash, against which a guessed value could be tested', async () => {
    const { cluster, world, target } = await running({ members: 1 }, () => keyed('k'));
    await cluster.archivers.get(world.leader!)!.close();
    const { appliedIndex } = world.leader!.replica.state;
    const { name } = target.pieces('log').find(({ last }) => last === appliedIndex)!;
    const piece = Buffer.from(target.files.get(name)!).toString('latin1');
    expect(piece).not.toContain(world.leader!.replica.state.stateHash());
  });
});

describe('a cluster with the same id', () => {
  test.each([
    ['and a shorter history', 0],
    ['and a longer history', 30_000],
  ])('%s begins a timeline of its own', async (_, longerMs) => {
    // Both have the same data directories, as after disks were put back to an older copy.
    const { cluster: first, target } = await running();
    await first.run(10_000, true);
    const before = new Map(target.files);
    const second = new ArchivedWorld({ seed: 2 }, undefined, target);
    target.failure = FULL;
    await second.run(777 + longerMs, true, 111);
    target.failure = undefined;
    await second.run(15_000);
    expect(target.timelines).toHaveLength(2);
    expect([...target.files].filter(([name]) => name.includes(target.timelines[0]!))).toEqual([
      ...before,
    ]);
    await second.expectComplete(target.pieces('snapshot')[1]);
  });

  test('never continues a log whose last entry it could not compare', async () => {
    const { target } = await running();
    const before = target.pieces('log');
    target.files.set(before.at(-1)!.name, Buffer.from('damaged'));
    const second = new ArchivedWorld({ seed: 2 }, undefined, target);
    target.failure = FULL;
    await second.run(20_000, true, 111);
    target.failure = undefined;
    await second.run(15_000, true);
    await second.run(6000);
    const snapshot = target.pieces('snapshot').at(-1)!;
    expect(target.pieces('log')[before.length]!.first).toBe(snapshot.last + 1);
    await second.expectComplete(snapshot);
  });
});

test('an idle cluster stores one small piece in ten minutes', async () => {
  const { cluster, world, target } = await running({}, () => ({ snapshotIntervalMs: 10_000 }));
  world.leader!.write('session');
  await cluster.run(30_000);
  const before = new Set(target.files.keys());
  await cluster.run(660_000, false, 500);
  const added = [...target.files].filter(([name]) => !before.has(name));
  expect(added.map(([name]) => name.split('/')[1])).toEqual(['log']);
  expect(added[0]![1].length).toBeLessThan(8000);
  expect(cluster.status().behindMs).toBe(0);
});

test('snapshots follow the schedule, and retention keeps what the oldest kept point needs', async () => {
  const settings = { snapshotIntervalMs: 20_000, retentionMs: 60_000 };
  const { cluster, world, target } = await running({}, () => settings);
  await cluster.run(200_000, true, 500);
  await cluster.run(6000);
  const snapshots = target.pieces('snapshot');
  const ageMs = world.time.wallMs() - snapshots[0]!.wallMax;
  expect(ageMs).toBeGreaterThanOrEqual(60_000);
  expect(ageMs).toBeLessThan(60_000 + 2 * 21_000);
  expect(snapshots.length).toBeGreaterThanOrEqual(3);
  expect(target.pieces('log')[0]!.last).toBeGreaterThan(snapshots[0]!.last);
  expect(cluster.status(world.followers()[0]).progress?.oldest?.name).toBe(snapshots[0]!.name);
  for (const snapshot of snapshots) await cluster.expectComplete(snapshot);
});

describe('retention deletes nothing early', () => {
  const settings = { snapshotIntervalMs: 4000, retentionMs: 30_000 };

  test('when all clocks jump ahead', async () => {
    const { cluster, world, target } = await running({ members: 1 }, () => settings);
    await cluster.run(8000, true);
    const before = [...target.files.keys()];
    const wallMs = world.time.wallMs.bind(world.time);
    vi.spyOn(world.time, 'wallMs').mockImplementation(() => wallMs() + 86_400_000);
    await cluster.run(10_000, true);
    expect([...target.files.keys()]).toEqual(expect.arrayContaining(before));
    await cluster.run(30_000, true);
    expect(target.files.has(before.find((name) => name.includes('/snapshot/'))!)).toBe(false);
  });

  test('when the snapshots that would remain are damaged', async () => {
    const { cluster, target } = await running({ members: 1 }, () => settings);
    await cluster.run(20_000, true);
    const [first, ...later] = target.pieces('snapshot');
    for (const { name } of later) target.files.set(name, target.files.get(name)!.subarray(0, -1));
    await cluster.run(20_000, true);
    expect(target.pieces('snapshot')[0]).toEqual(first);
    await cluster.run(30_000, true);
    expect(target.pieces('snapshot')[0]!.last).toBeGreaterThan(later.at(-1)!.last);
  });
});

test('the log is never behind a snapshot, where a disaster would leave a gap', async () => {
  const { cluster, target } = await running({ members: 1 }, () => ({ snapshotIntervalMs: 1500 }));
  for (let step = 0; step < 60; step++) {
    await cluster.run(100, true);
    const [snapshot, log] = [target.pieces('snapshot').at(-1)!, target.pieces('log').at(-1)];
    expect(log?.last).toBeGreaterThanOrEqual(snapshot.last);
  }
  await cluster.run(5000);
  await cluster.expectComplete();
});
