// @module-tag release

// Moves of an etcd that has a past. random-past.test.ts draws such pasts for every version.
import * as fs from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { isLong } from '../../../support/rounds.ts';
import { testsWith } from '../../../support/tools.ts';
import { fingerprintIn, snapshot } from './members.ts';
import { base64, Past, type Version } from './past.ts';

async function started(version: Version, ...flags: string[]): Promise<Past> {
  const past = new Past(version, ['--heartbeat-interval=20', '--election-timeout=200', ...flags]);
  onTestFinished(() => past.end());
  await past.bootstrap(1);
  return past;
}

async function move(past: Past): Promise<void> {
  const members = await past.members();
  await past.stop();
  for (const { ok, output } of await past.restoreAll()) {
    expect(ok, output).toBe(true);
    expect(output).toContain(
      `Members: ${members
        .map(({ name }) => name)
        .sort()
        .join(', ')}.`,
    );
  }
  await past.startLockstep();
  await expect.poll(() => past.members(), { timeout: 30_000 }).toEqual(members);
}

describe.runIf(testsWith('etcd'))('an etcd with a past', { timeout: 300_000 }, () => {
  it('moves without the members that it had before a restore', async () => {
    const past = await started('3.4');
    await past.restore(1);
    await past.addInVain();
    await move(past);
  });

  it.runIf(isLong)('moves with a member that 3.5.16 has promoted and renumbered', async () => {
    const past = await started('3.5.16');
    await past.add(true);
    await past.renumber(past.nodes[1]!);
    await move(past);
  });

  it('still refuses the password of a user that was made without one', async () => {
    const past = await started('3.4');
    const robot = { name: 'robot', password: 'forgotten' };
    await past.must('auth/user/add', { name: robot.name, options: { no_password: true } });
    await past.must('auth/user/changepw', robot);
    await past.enableAuth();
    expect(await past.ask('auth/authenticate', robot)).not.toHaveProperty('token');
    await move(past);
    expect(await past.ask('auth/authenticate', robot)).not.toHaveProperty('token');
  });

  it('has one fingerprint during and after a compaction at a deletion', async () => {
    // etcd pauses after each batch of a compaction.
    const past = await started('3.4', '--experimental-compaction-batch-limit=1');
    const { directory } = past.nodes[0]!;
    const puts = Array.from({ length: 100 }, (_, i) => ({ request_put: { key: base64(`k${i}`) } }));
    await past.must('kv/txn', { success: puts });
    const all = { key: base64('k'), range_end: base64('l') };
    const { revision } = (await past.must('kv/deleterange', all)).header;
    await past.must('kv/compaction', { revision });
    await past.stop();
    const during = await snapshot('status', directory);
    await past.start();
    await expect
      .poll(() => past.nodes[0]!.server!.output, { timeout: 60_000 })
      .toContain('finished scheduled compaction');
    await past.stop();
    const [after] = await past.restoreAll();
    expect([during.ok, fingerprintIn(during)]).toEqual([true, fingerprintIn(after!)]);
    // No watcher may miss the deletions without notice.
    expect(after!.output).toContain(`history from revision ${Number(revision) + 1}.`);
  });

  it('is refused if the snapshot with its members is damaged', async () => {
    const past = await started('3.4');
    await past.restore(1);
    await past.stop();
    const { directory } = past.nodes[0]!;
    const snap = join(directory, 'member/snap');
    const file = join(snap, fs.readdirSync(snap).find((name) => name.endsWith('.snap'))!);
    fs.writeFileSync(file, fs.readFileSync(file, 'latin1').replace('http', 'ptth'), 'latin1');
    expect((await snapshot('status', directory)).output).toMatch(/\.snap is damaged.*Start etcd/);
    fs.rmSync(file);
    // Here the log still has every change of members.
    expect((await snapshot('status', directory)).output).toContain('Members: n2.');
  });

  it("shows in a rehearsal what the move would do, also with the rehearsal's members", async () => {
    const past = await started('3.4');
    const { directory, peer } = past.nodes[0]!;
    const rehearse = async (to: string) => {
      await past.stop();
      const own = [
        '--name=n1',
        '--initial-cluster=n1=127.0.0.1:1',
        `--data-dir=${directory}-${to}`,
      ];
      return [await snapshot('status', directory), await snapshot('restore', directory, ...own)];
    };
    for (const { ok, output } of await rehearse('good')) {
      expect([ok, output]).toEqual([true, expect.stringContaining(`n1=${peer}`)]);
    }
    await past.start();
    await past.must('cluster/member/add', { peerURLs: ['http://127.0.0.1:1'], isLearner: true });
    const results = [...(await rehearse('bad')), ...(await past.restoreAll())];
    for (const { output } of results) expect(output).toContain('is a learner');
    expect(results.map(({ ok }) => ok)).toEqual([false, true, false]);
  });
});
