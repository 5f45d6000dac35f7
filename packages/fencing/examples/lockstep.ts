import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePort } from '../../../test/support/ports.ts';
import type { Running } from './resource.ts';

const MAIN = fileURLToPath(new URL('../../../apps/lockstep/dist/main.js', import.meta.url));

/** One member with only its Redis port open, its data in a temporary directory. */
export async function startLockstep(): Promise<Running> {
  const directory = mkdtempSync(join(tmpdir(), 'paused-holder-'));
  const [peer, redis] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const closed = ['etcd', 'zookeeper', 'admin'].flatMap((protocol) => [
    `--listen-${protocol}`,
    'none',
  ]);
  const open = ['--listen-peer', peer, '--listen-redis', redis];
  const args = [MAIN, 'serve', '--data-dir', directory, ...open, ...closed];
  const member = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] });
  process.once('exit', () => member.kill('SIGKILL'));
  await new Promise<void>((resolve, reject) => {
    let output = '';
    for (const stream of [member.stdout, member.stderr]) {
      stream.setEncoding('utf8').on('data', (text: string) => {
        output = (output + text).slice(-2000);
        if (output.includes('is ready')) resolve();
      });
    }
    member.once('exit', () => reject(new Error(`Lockstep ended:\n${output}`)));
  });
  return {
    address: redis,
    stop: async () => {
      member.kill('SIGTERM');
      await once(member, 'exit');
      rmSync(directory, { recursive: true, force: true });
    },
  };
}
