// @module-tag release

import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../support/cluster.ts';
import { spawnTied } from '../../support/processes.ts';
import { savePoint } from '../../support/restore.ts';
import { hasKazoo, PYTHON } from './real-zookeeper.ts';

const PROGRAM = fileURLToPath(new URL('./clients/restored_kazoo.py', import.meta.url));

it.runIf(hasKazoo || process.env.CI !== undefined)(
  'kazoo loses its session if a restore undid its lock, and otherwise keeps both',
  async () => {
    const cluster = await Cluster.start(1);
    onTestFinished(() => cluster.stop());
    const address = `127.0.0.1:${cluster.members[0]!.ports.zookeeper}`;
    const kazoo = spawnTied(PYTHON, ['-u', PROGRAM, address]);
    onTestFinished(() => void kazoo.kill());
    let errors = '';
    kazoo.stderr!.on('data', (bytes) => {
      errors += bytes;
    });
    const lines = createInterface(kazoo.stdout!)[Symbol.asyncIterator]();
    const line = async (): Promise<string> => (await lines.next()).value ?? errors;

    expect(await line()).toBe('connected');
    const restore = await savePoint(cluster, 'restore');
    kazoo.stdin!.write('\n');
    expect(await line()).toBe('held');
    await restore();
    kazoo.stdin!.write('\n');
    expect([await line(), await line()]).toEqual(['/early CONNECTED held', '/late LOST free']);
  },
);
