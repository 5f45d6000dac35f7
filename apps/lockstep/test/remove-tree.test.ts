import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { expect, it, onTestFinished } from 'vitest';
import { removeTree } from '../src/client/remove-tree.ts';

// The first deletion shows that the directory has been listed.
const WRITER = `
  const { mkdir, watch } = require('node:fs');
  const { parentPort, workerData: root } = require('node:worker_threads');
  watch(root + '/wal').once('change', () => mkdir(root + '/history', () => {}));
  parentPort.postMessage('watching');`;

it('removes what another thread creates during the removal', async () => {
  const root = mkdtempSync(join(tmpdir(), 'lockstep-remove-'));
  mkdirSync(join(root, 'wal'));
  for (let i = 0; i < 2000; i++) writeFileSync(join(root, 'wal', `${i}`), '');
  const writer = new Worker(WRITER, { eval: true, workerData: root });
  onTestFinished(async () => {
    await writer.terminate();
    rmSync(root, { recursive: true, force: true });
  });
  await once(writer, 'message');
  removeTree(root);
  expect(existsSync(root)).toBe(false);
});

it('reports a failure that lasts', () => {
  expect(() => removeTree(join(tmpdir(), 'x'.repeat(300)))).toThrow('name too long');
});
