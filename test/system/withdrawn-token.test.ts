import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster, MAIN } from '../support/cluster.ts';
import { temporaryDirectory } from '../support/directories.ts';

const [OLD, NEW] = ['the-old-token-0123456789', 'the-new-token-0123456789'];
const SOON = { timeout: 60_000 };

it('keeps a member with a withdrawn admin token out, and reports one that has missed a change', async () => {
  const directory = temporaryDirectory(onTestFinished, 'lockstep-tokens-');
  const write = (name: string, ...lines: string[]) =>
    writeFileSync(join(directory, name), lines.join('\n'));
  write('n1', NEW);
  const env = (name: string) => ({ LOCKSTEP_ADMIN_TOKEN_FILE: join(directory, name) });
  const cluster = await Cluster.start(1, [], { env });
  onTestFinished(() => cluster.stop());
  const admin = `--admin=127.0.0.1:${cluster.members[0]!.ports.admin}`;
  const lockstep = (...words: string[]): Promise<string> =>
    promisify(execFile)(process.execPath, [MAIN, ...words, admin], { env: env('n1') }).then(
      ({ stdout }) => stdout,
      ({ stdout, stderr }) => stdout + stderr,
    );
  const added = await cluster.newcomer();
  cluster.admit(added);
  await lockstep('member', 'add', added.name, `--peer=127.0.0.1:${added.peerPort}`);

  for (const lines of [[OLD], [OLD, NEW]]) {
    write(added.name, ...lines);
    added.start();
    await expect.poll(() => added.exitCode, SOON).toBe(2);
    expect(added.output).toMatch(/--admin-token-file.*withdrawn/);
  }
  write(added.name, NEW);
  added.start();
  await cluster.allHealthy();

  write(added.name, NEW, OLD);
  await expect.poll(() => lockstep('doctor'), SOON).toContain('different admin tokens: n1; j1');
  write(added.name, NEW);
  await expect.poll(() => lockstep('doctor'), SOON).not.toContain('admin tokens');
}, 180_000);
