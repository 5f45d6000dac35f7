// @module-tag release

import { execFile } from 'node:child_process';
import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { VERSION } from '../../apps/lockstep/src/version.ts';
import { Cluster, MAIN, type Member } from '../support/cluster.ts';
import { previousBuild, RELEASES } from '../support/previous-build.ts';
import { pass, until } from '../support/until.ts';
import { startUnderLoad, startWriters, violationsOf, type Writer } from './load.ts';

const release = RELEASES.at(-1)!;
const previous = previousBuild(release);
if (previous.missing !== undefined) console.log(`skipped: ${previous.missing}`);

describe.skipIf(previous.missing !== undefined)(
  `a cluster of ${release.version} is upgraded one member at a time, under load on all doors`,
  () => {
    let cluster: Cluster;
    let writers: Writer[];

    beforeAll(async () => {
      cluster = await Cluster.start(3, [], { main: previous.main ?? MAIN });
      await reachesLevel(cluster, release.featureLevel);
      writers = await startWriters(cluster.members);
      await pass(500);
    });
    afterAll(() => cluster?.stop());

    it('goes forward, and back while a member is old; the level waits for the last one', async () => {
      const [first, second, third] = cluster.members as [Member, Member, Member];
      await becomes(cluster, first, MAIN);
      expect((await first.status())?.self.featureLevel).toBe(release.featureLevel);
      await becomes(cluster, first, previous.main ?? '');
      await becomes(cluster, second, MAIN);
      await becomes(cluster, first, MAIN);
      await pass(1500);
      for (const member of [first, second]) {
        expect((await member.status())?.self.featureLevel).toBe(release.featureLevel);
      }
      expect(await shownVersions(first)).toEqual([VERSION, VERSION, release.version]);
      await becomes(cluster, third, MAIN);
      await reachesLevel(cluster, FEATURE_LEVEL);
      expect(await shownVersions(first)).toEqual([VERSION, VERSION, VERSION]);
    }, 400_000);

    it('refuses the old release once the level is raised, and says so', async () => {
      const member = cluster.members[2] as Member;
      await member.stop('SIGTERM');
      member.output = '';
      member.main = previous.main ?? '';
      member.start();
      await until(
        () => member.output.includes(`feature level ${FEATURE_LEVEL}`),
        60_000,
        () => member.output,
      );
      expect(await member.healthy()).toBe(false);
      await becomes(cluster, member, MAIN);
    });

    it('has lost no acknowledged write, applied each once, and its tokens rise', async () => {
      expect(await violationsOf(cluster, writers)).toEqual([]);
    });
  },
);

async function reachesLevel(cluster: Cluster, level: number): Promise<void> {
  for (const member of cluster.members) {
    await until(async () => ((await member.status())?.self.featureLevel ?? 1) === level, 60_000);
  }
}

/** The version column of `lockstep status`. */
function shownVersions({ ports }: Member): Promise<string[]> {
  const args = [MAIN, 'status', '--admin', `127.0.0.1:${ports.admin}`];
  return new Promise((resolve) => {
    execFile(process.execPath, args, (_, table) => resolve(table.match(/\S+(?= \(\d+\))/g) ?? []));
  });
}

/** Stops the member as a supervisor does and starts it as another build. */
async function becomes(cluster: Cluster, member: Member, main: string): Promise<void> {
  await member.stop('SIGTERM');
  member.main = main;
  await startUnderLoad(member);
  await cluster.allHealthy();
  await pass(500);
}
