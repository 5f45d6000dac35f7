import { join } from 'node:path';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { appendSafely, reported, restoredText } from '../support/backup.ts';
import { Cluster } from '../support/cluster.ts';
import { temporaryDirectory } from '../support/directories.ts';
import { hangingMount, testsWithMount } from '../support/hanging-mount.ts';
import { isLong } from '../support/rounds.ts';

const directory = temporaryDirectory(afterAll, 'lockstep-test-');

async function start(...args: Parameters<typeof Cluster.start>): Promise<Cluster> {
  const cluster = await Cluster.start(...args);
  onTestFinished(() => cluster.stop());
  return cluster;
}

it.runIf(testsWithMount)(
  'a member whose mount hangs is replaced, serves on, and stops',
  async () => {
    const archive = join(directory, 'hung');
    const mounts = new Map(['n1', 'n2'].map((name) => [name, hangingMount(archive)]));
    // With two members, every write needs the log of the one that hangs.
    const { members } = await start(2, ['--backup-to', archive], {
      env: (name) => ({ ...mounts.get(name)!.env, UV_THREADPOOL_SIZE: '1' }),
    });
    const { uploader } = (await appendSafely(members[0]!, 'a')).backup!;
    const hung = members.find(({ name }) => name === uploader)!;
    mounts.get(uploader)!.hang();
    expect((await appendSafely(hung, 'b')).backup!.uploader).not.toBe(uploader);
    if (isLong) await reported(hung, ({ failure }) => failure?.includes(archive));
    await appendSafely(hung, 'c');
    await hung.stop('SIGTERM');
    expect(hung.exitCode).toBe(0);
    expect(await restoredText(archive)).toBe('abc');
  },
);
