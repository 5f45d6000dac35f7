// @module-tag release
// @module-tag first

// Damages real archives, and waits for the checks. packages/backup/test/checks.test.ts has their
// time limits, on virtual time.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, describe, expect, it, type TestContext, vi } from 'vitest';
import { newKeyPair, openTarget, readAll } from '../../packages/backup/src/index.ts';
import { appendSafely, command, redisCall, reported, restoredText } from '../support/backup.ts';
import { Cluster } from '../support/cluster.ts';
import { isLong, rounds } from '../support/rounds.ts';
import { type S3Server, startMinio, testsWithMinio } from '../support/s3.ts';

const MINUTE = 60_000;
type Harm = 'deleted' | 'truncated' | 'altered';

const PATIENCE_MS = (isLong ? 70 : 10) * MINUTE;

vi.setConfig({ maxConcurrency: 8 });

describe.runIf(testsWithMinio).concurrent('damage', { timeout: PATIENCE_MS }, () => {
  let directory: string;
  let s3: S3Server;
  let publicKey: string;
  let archives = 0;

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'lockstep-test-'));
    s3 = await startMinio();
    const pair = await newKeyPair();
    publicKey = pair.publicKey;
    writeFileSync(join(directory, 'key'), pair.secretKey, { mode: 0o600 });
    return async () => {
      await s3.stop();
      rmSync(directory, { recursive: true });
    };
  }, 2 * MINUTE);

  async function start(test: TestContext, place: string, members: number, ...more: string[]) {
    const { env } = s3;
    const url = `${place === 'S3' ? s3.url : directory}/${++archives}`;
    const flags = ['--backup-to', url, '--backup-encrypt-to', publicKey, ...more];
    const cluster = await Cluster.start(members, flags, { env: () => env });
    const target = await openTarget(url, { env });
    test.onTestFinished(() => cluster.stop().finally(() => target.close()));
    const member = cluster.members[0]!;
    const { timeline } = (await appendSafely(member, 'first')).backup!;
    const key = ['--decrypt-with', join(directory, 'key')];

    return async (harm: Harm, kind: string, at: number, restarts = false): Promise<void> => {
      await appendSafely(member, harm);
      await appendSafely(member, kind);
      const before = (await appendSafely(member, `${at}`)).backup!;
      // A change takes two calls. Right after a check, none sees the moment between them.
      if (restarts) await member.stop('SIGTERM');
      else await reported(member, ({ checkedAt }) => checkedAt! > before.checkedAt! + 10_000);
      const { name } = (await target.list(`${timeline}/${kind}/`)).at(at)!;
      const kept = (await readAll(target.get(name))).subarray(0, -50);
      const begunMs = performance.now();
      await target.delete(name);
      if (harm !== 'deleted')
        await target.put(name, [kept, Buffer.alloc(harm === 'altered' ? 50 : 0)]);
      if (restarts) {
        member.start();
        await cluster.allHealthy();
      }

      const { backup } = await reported(
        member,
        ({ damage, newest }) => damage?.at !== before.damage?.at && newest,
        PATIENCE_MS,
      );
      const seconds = Math.round((performance.now() - begunMs) / 1000);
      console.log(`${place}: ${harm} ${kind} ${at} repaired after ${seconds} s`);
      const words = { deleted: 'is missing', truncated: 'bytes instead', altered: 'checksum' };
      expect(backup!.damage!.reason).toContain(words[harm]);
      const status = await command([
        'backup',
        'status',
        '--admin',
        `127.0.0.1:${member.ports.admin}`,
      ]);
      expect(status).toEqual({
        code: 4,
        output: expect.stringContaining('The backup was damaged'),
      });
      expect(await restoredText(url, key, { env })).toEqual(await redisCall(member, 'GET', 'text'));
    };
  }

  for (const place of ['S3', 'a directory']) {
    it(`in ${place} that a listing shows is repaired`, async (test) => {
      const survives = await start(test, place, rounds(1, 3));
      await survives('truncated', 'snapshot', -1);
      await survives('deleted', 'log', -2);
      await survives('deleted', 'log', -1);
      await survives('truncated', 'log', -2);
      await survives('deleted', 'snapshot', -1);
    });

    it.for(['log', 'snapshot'])(`in ${place} inside a %s piece is repaired`, async (kind, test) => {
      const survives = await start(test, place, 1);
      // A member reads the newest pieces at its start, and then twice an hour.
      await survives('altered', kind, -1, !isLong);
    });

    it(`in ${place} inside an older piece is found before it expires`, async (test) => {
      const times = ['--backup-snapshot-interval', '5s', '--backup-retention', '6m'];
      const survives = await start(test, place, 1, ...times);
      await survives('altered', 'log', 0);
    });
  }
});
