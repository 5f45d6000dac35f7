// @module-tag change

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdtempSync,
  promises,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { FencedResource, FileFenceStore } from '../src/index.ts';
import { testFenceStore } from './suite.ts';

describe('marks in files', () => {
  const directory = temporaryDirectory(afterAll, 'fences-');

  let count = 0;
  testFenceStore(() => new FileFenceStore(join(directory, String(count++))));

  it('two stores on one directory take turns', async () => {
    const shared = join(directory, 'shared');
    const file = join(directory, 'counter');
    writeFileSync(file, '0');
    const increment = (store: FileFenceStore) =>
      new FencedResource('counter', store).guard(1, async () => {
        const value = Number(readFileSync(file, 'utf8'));
        await new Promise(setImmediate);
        writeFileSync(file, String(value + 1));
      });
    const stores = Array.from({ length: 4 }, () => new FileFenceStore(shared));
    await Promise.all(
      stores.flatMap((store) => Array.from({ length: 10 }, () => increment(store))),
    );
    expect(readFileSync(file, 'utf8')).toBe('40');
    expect(readdirSync(shared)).toEqual(['counter.mark']);
  });

  it('marks stay in their directory, whatever a resource is called', async () => {
    const store = new FileFenceStore(join(directory, 'names', 'marks'));
    for (const name of ['..', '.', '']) await store.guard(name, 1, async () => undefined);
    expect(readdirSync(join(directory, 'names'))).toEqual(['marks']);
    expect(readdirSync(join(directory, 'names', 'marks'))).toHaveLength(3);
  });

  it('a living holder keeps the lock, a dead one loses it', async () => {
    const shared = join(directory, 'crash');
    const holder = spawn(process.execPath, ['--input-type=module', '-e', holdForEver(shared)], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    await once(holder.stdout, 'data');
    const guard = (waitMs: number) =>
      new FencedResource('r', new FileFenceStore(shared, { waitMs })).guard(2, () => 'mine');
    await expect(guard(30)).rejects.toThrow(`held by process ${holder.pid}`);
    holder.kill('SIGKILL');
    await once(holder, 'exit');
    expect(await guard(10_000)).toBe('mine');
    expect(readdirSync(shared)).toEqual(['r.mark']);
  });

  it.each([
    ['an empty lock file', { 'r.lock': '' }],
    ['a lock file of zero bytes', { 'r.lock': '\0\0\0\0' }],
    ['a crash while a lock was being removed', { 'r.lock': '', 'r.lock.breaking': '' }],
  ])('recovers from %s', async (_, files) => {
    const shared = mkdtempSync(join(directory, 'power-loss'));
    for (const [name, text] of Object.entries(files)) writeFileSync(join(shared, name), text);
    await new FileFenceStore(shared, { waitMs: 0 }).guard('r', 1, async () => undefined);
    expect(readdirSync(shared)).toEqual(['r.mark']);
  });

  describe.runIf(existsSync('/proc/self/stat'))('on Linux', () => {
    it('a killed holder loses the lock before its parent has reaped it', async () => {
      const shared = join(directory, 'zombie');
      const script = '"$0" --input-type=module -e "$1" & exec sleep 600';
      const parent = spawn('sh', ['-c', script, process.execPath, holdForEver(shared)]);
      onTestFinished(() => void parent.kill('SIGKILL'));
      await once(parent.stdout, 'data');
      const pid = Number.parseInt(readFileSync(join(shared, 'r.lock'), 'utf8'), 10);
      process.kill(pid, 'SIGKILL');
      expect(await new FileFenceStore(shared).guard('r', 2, async () => 'mine')).toBe('mine');
      expect(readFileSync(`/proc/${pid}/stat`, 'utf8')).toContain(') Z ');
    });

    it('tells a reused process id from a living holder', async () => {
      const shared = join(directory, 'reused');
      const path = join(shared, 'r.lock');
      const store = new FileFenceStore(shared, { waitMs: 0 });
      const own = await store.guard('r', 1, async () => readFileSync(path, 'utf8'));
      const [pid, namespace, startedAt] = own.split(' ');
      const after = (holder: string) => {
        writeFileSync(path, holder);
        return store.guard('r', 1, async () => 'mine');
      };
      await expect(after(`${pid} ${namespace} ${startedAt}`)).rejects.toThrow('held by process');
      await expect(after(`${pid} pid:[1] 1`)).rejects.toThrow('held by process');
      expect(await after(`${pid} ${namespace} ${startedAt} earlier-boot`)).toBe('mine');
      // The process that has the id now belongs to another user.
      const kill = vi.spyOn(process, 'kill').mockImplementation(() => {
        throw Object.assign(new Error('not permitted'), { code: 'EPERM' });
      });
      onTestFinished(() => kill.mockRestore());
      expect(await after(`${pid} ${namespace} 1`)).toBe('mine');
    });
  });

  it('syncs the renamed mark and new directories before the work runs', async () => {
    const marks = join(directory, 'new', 'marks');
    const synced: string[] = [];
    const { open } = promises;
    const spy = vi.spyOn(promises, 'open').mockImplementation(async (path, flags) => {
      const file = await open(path, flags);
      const sync = file.sync.bind(file);
      file.sync = () => {
        if (path !== marks || existsSync(join(marks, 'r.mark'))) synced.push(String(path));
        return sync();
      };
      return file;
    });
    syncBuiltinESMExports();
    onTestFinished(() => {
      spy.mockRestore();
      syncBuiltinESMExports();
    });
    expect(await new FileFenceStore(marks).guard('r', 1, async () => [...synced].sort())).toEqual([
      directory,
      join(directory, 'new'),
      marks,
      join(marks, 'r.mark.new'),
    ]);
  });

  it('leaves a lock file alone that is no longer its own', async () => {
    const path = join(directory, 'replaced', 'r.lock');
    await new FileFenceStore(join(directory, 'replaced')).guard('r', 1, async () => {
      rmSync(path);
      writeFileSync(path, '1 - -');
    });
    expect(existsSync(path)).toBe(true);
  });

  it('a damaged mark lets nobody through', async () => {
    const store = new FileFenceStore(directory);
    writeFileSync(join(directory, 'damaged.mark'), '');
    const late = new FencedResource('damaged', store).guard(2, () => 'late');
    await expect(late).rejects.toThrow('cannot read the highest token');
  });
});

/** A program that holds the file lock of resource `r` until it is killed. */
function holdForEver(directory: string): string {
  const built = new URL('../dist/index.js', import.meta.url).href;
  return `
    import { FencedResource, FileFenceStore } from '${built}';
    setInterval(() => undefined, 1000);
    const resource = new FencedResource('r', new FileFenceStore('${directory}'));
    await resource.guard(1, () => {
      console.log('holding');
      return new Promise(() => undefined);
    });
  `;
}
