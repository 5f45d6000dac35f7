// @module-tag release

// An archive that another release, or a copy of the member, continues.
import { cpSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { appendSafely, command, onDirectory, reported, restoredText } from '../support/backup.ts';
import { Cluster, MAIN } from '../support/cluster.ts';
import { temporaryDirectory } from '../support/directories.ts';
import { previousBuild, RELEASES } from '../support/previous-build.ts';
import { isLong } from '../support/rounds.ts';

const directory = temporaryDirectory(afterAll, 'lockstep-test-');

async function start(...args: Parameters<typeof Cluster.start>): Promise<Cluster> {
  const cluster = await Cluster.start(...args);
  onTestFinished(() => cluster.stop());
  return cluster;
}

it('the last release and this one continue, list, verify and restore the same archive', async (test) => {
  const { main, missing } = previousBuild();
  if (main === undefined) return test.skip(missing);
  const archive = join(directory, 'held');
  const flags = ['--backup-to', archive, `--max-feature-level=${RELEASES.at(-1)!.featureLevel}`];
  const cluster = await start(1, flags, { main });
  const member = cluster.members[0]!;
  const { timeline } = (await appendSafely(member, 'old')).backup!;
  const restartAs = async (build: string): Promise<void> => {
    await member.stop('SIGTERM');
    member.main = build;
    member.start();
    await cluster.allHealthy();
  };
  await restartAs(MAIN);
  expect(await appendSafely(member, ' new')).toMatchObject({ backup: { timeline }, alarms: [] });
  await appendSafely(member, ' last');
  await member.stop('SIGTERM');

  // The repair after a lost piece adds a note and a snapshot. Then the piece turns up again.
  const logs = join(archive, timeline!, 'log');
  const saved = join(directory, 'saved');
  cpSync(logs, saved, { recursive: true });
  rmSync(join(logs, readdirSync(logs).sort().at(-2)!));
  await restartAs(MAIN);
  await reported(member, ({ damage, newest, unchecked }) => damage && newest && !unchecked);
  const admin = `127.0.0.1:${member.ports.admin}`;
  expect(await command(['backup', 'status', '--admin', admin])).toEqual({
    code: 4,
    output: expect.stringMatching(/Last check +2.*Last damage .* is missing/s),
  });
  const metrics = await (await fetch(`http://${admin}/metrics`)).text();
  expect(metrics).toMatch(/^lockstep_backup_check_timestamp_seconds [1-9]/m);
  cpSync(saved, logs, { recursive: true });

  await restartAs(main);
  expect((await appendSafely(member, ' back')).backup).toMatchObject({ timeline });
  await member.stop('SIGTERM');
  const listed = await command(['backup', 'list', archive, '--json'], { main });
  expect(JSON.parse(listed.output).clusters).toMatchObject([{ gaps: [] }]);
  for (const build of [main, MAIN]) {
    expect(await command(['backup', 'verify', archive], { main: build })).toMatchObject({
      code: 0,
    });
  }
  expect(await restoredText(archive, [], { main })).toBe('old new last back');
});

it.runIf(isLong)('a copy beside its original gets a folder of its own', async () => {
  const archive = join(directory, 'copied');
  const flags = ['--backup-to', archive];
  const original = await start(1, flags);
  await appendSafely(original.members[0]!, 'both ');
  await original.members[0]!.stop('SIGTERM');
  cpSync(join(original.directory, 'n1'), join(directory, 'copy'), { recursive: true });
  original.members[0]!.start();
  const copy = await start(1, flags, onDirectory(join(directory, 'copy')));
  await original.allHealthy();
  const reports = await Promise.all(
    [original, copy].map(({ members }, at) => appendSafely(members[0]!, `${at}`)),
  );
  for (const [at, { backup }] of reports.entries()) {
    expect(await restoredText(archive, ['--cluster', backup!.timeline!])).toBe(`both ${at}`);
  }
});
