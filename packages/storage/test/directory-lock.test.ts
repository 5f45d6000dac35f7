// @module-tag change

import { spawnSync } from 'node:child_process';
import { cpSync, readdirSync, statSync } from 'node:fs';
import { Server } from 'node:net';
import { join, relative } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished, vi } from 'vitest';
import { lockDirectory } from '../src/directory-lock.ts';
import { temporaryDirectory } from './disk-fixtures.ts';

const lock = promisify(lockDirectory);
const refused = (path: string) => expect(lock(path)).rejects.toMatchObject({ code: 'EBUSY' });

/** The process ends without releasing the lock. */
function lockInAnotherProcess(path: string): string {
  const program = `import { lockDirectory } from '@lockstep/storage';
    lockDirectory(process.argv[1], (error) => console.log(error?.message ?? 'locked'));`;
  const args = ['--input-type=module', '-e', program, path];
  const { stdout, stderr } = spawnSync(process.execPath, args, { cwd: import.meta.dirname });
  return `${stdout}${stderr}`.trim();
}

it.each<[string, (path: string) => unknown]>([
  ['was refused a second lock', refused],
  ['was refused under another name', (path) => refused(relative('.', path))],
  ['has copied the directory', (path) => cpSync(path, `${path}-copy`, { recursive: true })],
])('keeps another process out after the holder %s', { timeout: 60_000 }, async (_, act) => {
  const root = await temporaryDirectory();
  onTestFinished(root.dispose);
  const path = join(root.path, 'data');
  const files = () =>
    readdirSync(join(path, 'lock')).map((name) => [name, statSync(join(path, 'lock', name)).ino]);
  const release = await lock(path);
  const before = files();
  await act(path);
  expect(lockInAnotherProcess(path)).toBe(`${path} is in use by another process`);
  expect(files()).toEqual(before);
  await promisify(release)();
  expect(lockInAnotherProcess(path)).toBe('locked');
  await promisify(await lock(path))();
});

// systemd's RestrictAddressFamilies gives the first error, and AppArmor or seccomp the others.
it.each(['EAFNOSUPPORT', 'EACCES', 'EPERM'])(
  'locks where a sandbox refuses Unix sockets with %s',
  { timeout: 60_000 },
  async (code) => {
    const root = await temporaryDirectory();
    onTestFinished(root.dispose);
    const listen = vi.spyOn(Server.prototype, 'listen').mockImplementation(function (this: Server) {
      process.nextTick(() => this.emit('error', Object.assign(new Error(code), { code })));
      return this;
    });
    onTestFinished(() => listen.mockRestore());
    const release = await lock(root.path);
    await refused(root.path);
    expect(lockInAnotherProcess(root.path)).toBe(`${root.path} is in use by another process`);
    await promisify(release)();
    await promisify(await lock(root.path))();
  },
);
