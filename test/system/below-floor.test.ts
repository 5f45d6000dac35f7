// @module-tag release

// A cluster below the floor is upgraded with all members stopped, against the real older builds.
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FEATURE_LEVEL, FEATURE_LEVEL_FLOOR as FLOOR } from '@lockstep/model';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster, MAIN, type Member } from '../support/cluster.ts';
import { previousBuild, RUN_RELEASES } from '../support/previous-build.ts';
import { Redis } from '../support/redis.ts';
import { until } from '../support/until.ts';

async function call(member: Member, ...words: string[]) {
  const redis = await Redis.open(member.ports.redis);
  return redis.call(...words).finally(() => redis.close());
}

const eventually = (member: Member, holds: () => boolean | Promise<boolean>) =>
  until(holds, 120_000, () => member.output);
const levelOf = async (member: Member) => (await member.status())?.self.featureLevel ?? 1;

function startAs(member: Member, main: string): void {
  member.main = main;
  member.output = '';
  member.start();
}

it.for(RUN_RELEASES)('from $version', { timeout: 600_000 }, async (release, test) => {
  const { main: old, missing } = previousBuild(release);
  if (old === undefined) return test.skip(missing);
  // The previous release is below the floor only if it is held there.
  const level = Math.min(release.featureLevel, FLOOR - 1);
  const isHeld = level < release.featureLevel;
  const cluster = await Cluster.start(3, isHeld ? [`--max-feature-level=${level}`] : [], {
    main: old,
  });
  onTestFinished(() => cluster.stop());
  const [n1, n2, n3] = cluster.members;
  await eventually(n1, async () => (await levelOf(n1)) === level);
  expect(await call(n1, 'SET', 'key', 'old')).toBe('OK');
  await cluster.stateHashes();

  // One member alone is refused with the way out, and can go back.
  await n1.stop('SIGTERM');
  if (isHeld) {
    startAs(n1, MAIN);
    await eventually(n1, () => !n1.running);
    expect(n1.output).toMatch(/--max-feature-level.*stop all members and start them without/);
    (n1.args as string[]).pop();
  }
  startAs(n1, MAIN);
  await eventually(n1, () => /feature level \d+, the new release needs.*stop all/.test(n1.output));
  expect(await n1.healthy()).toBe(false);
  await n1.stop('SIGTERM');
  startAs(n1, old);
  await cluster.allHealthy();
  expect(await call(n1, 'APPEND', 'key', '-back')).toBe(8);

  // A majority is enough, and serves only at the floor.
  for (const member of cluster.members) await member.stop();
  if (isHeld) for (const member of [n2, n3]) (member.args as string[]).pop();
  for (const member of [n1, n2]) startAs(member, MAIN);
  await eventually(n1, () => n1.healthy());
  expect(await levelOf(n1)).toBe(FLOOR);
  expect(await call(n1, 'APPEND', 'key', '-new')).toBe(12);
  startAs(n3, MAIN);
  await eventually(n3, async () => (await levelOf(n3)) === FEATURE_LEVEL);
  expect(await call(n3, 'GET', 'key')).toBe('old-back-new');
  expect(new Set(await cluster.stateHashes()).size).toBe(1);
});

it('a rise of the level stores a snapshot in the backup', async () => {
  const archive = mkdtempSync(join(tmpdir(), 'lockstep-rise-'));
  onTestFinished(() => rmSync(archive, { recursive: true }));
  const cluster = await Cluster.start(1, [
    `--max-feature-level=${FLOOR}`,
    `--backup-to=${archive}`,
  ]);
  onTestFinished(() => cluster.stop());
  const [member] = cluster.members;
  const snapshots = () =>
    readdirSync(archive, { recursive: true }).filter((name) =>
      /\/snapshot\/\d+-f0-r\d+-t\d+$/.test(name),
    );
  await eventually(member, () => snapshots().length === 1);
  const finalize = `http://127.0.0.1:${member.ports.admin}/api/upgrade/finalize`;
  await fetch(finalize, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{}',
  });
  await eventually(member, () => snapshots().length === 2);
});
