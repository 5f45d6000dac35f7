// @module-tag change

import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import type { FileHandle } from '@lockstep/model';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { DiskPace } from '../src/disk-pace.ts';
import { NodeFileSystem } from '../src/node-file-system.ts';
import { temporaryDirectory } from './disk-fixtures.ts';

/** The next call of `writeSync` runs this instead. */
function onNextWrite(write: (descriptor: number) => number) {
  const spy = vi.spyOn(fs, 'writeSync').mockImplementation((descriptor) => {
    spy.mockRestore();
    syncBuiltinESMExports();
    return write(descriptor);
  });
  syncBuiltinESMExports();
}

describe.runIf(process.platform === 'linux')('a durable write on the main thread', () => {
  let directory: Awaited<ReturnType<typeof temporaryDirectory>>;
  let files: NodeFileSystem;
  let file: FileHandle;
  const content = () => fs.readFileSync(join(directory.path, 'log'), 'utf8');
  const write = (text: string, offset: number) =>
    new Promise((resolve) => {
      let returned = false;
      files.writeDurably(file, [Buffer.from(text)], offset, (error) =>
        resolve(returned ? (error?.code ?? 'ok') : 'called back too early'),
      );
      returned = true;
    });

  beforeEach(async () => {
    vi.spyOn(DiskPace.prototype, 'isInline').mockReturnValue(true);
    directory = await temporaryDirectory();
    files = new NodeFileSystem(directory.path);
    file = await new Promise((resolve) => files.open('log', 'create', (_, made) => resolve(made)));
  });
  afterEach(async () => {
    vi.restoreAllMocks();
    await new Promise((resolve) => files.close(file, resolve));
    await directory.dispose();
  });

  it('is in the file when the call returns, and keeps its order', async () => {
    const writes = [write('aaa', 0), write('b', 1)];
    expect(content()).toBe('aaa');
    expect(await Promise.all(writes)).toEqual(['ok', 'ok']);
    expect(content()).toBe('aba');
  });

  it('is finished when the system takes only a part', async () => {
    onNextWrite((descriptor) => fs.writeSync(descriptor, 'A', 0));
    expect(await write('abc', 0)).toBe('ok');
    expect(content()).toBe('Abc');
  });

  it('reports the error of the device', async () => {
    onNextWrite(() => {
      throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
    });
    expect(await write('abc', 0)).toBe('ENOSPC');
  });
});
