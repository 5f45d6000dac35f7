import { once } from 'node:events';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { type Listener, listen } from '../src/index.ts';

const open = (path: string) =>
  new Promise<Listener>((resolve, reject) => {
    listen(
      { address: `unix://${path}`, flag: '--listen-etcd' },
      (socket) => socket.destroy(),
      (error, listener) => (listener === undefined ? reject(error) : resolve(listener)),
    );
  });

describe('a Unix socket', () => {
  const directory = temporaryDirectory(afterAll, 'lockstep-');

  it('is not taken from whoever listens on it', async () => {
    const path = join(directory, 'live');
    const first = await open(path);
    await expect(open(path)).rejects.toMatchObject({ code: 'ADDRESS_IN_USE' });
    await once(connect(path), 'close');
    await new Promise<void>((resolve) => first.close(resolve));
  });

  it('replaces one that nobody listens on', async () => {
    const [before, path] = [join(directory, 'before'), join(directory, 'stale')];
    const first = await open(before);
    // Under another name the file outlives its listener.
    renameSync(before, path);
    await new Promise<void>((resolve) => first.close(resolve));
    const second = await open(path);
    await once(connect(path), 'close');
    await new Promise<void>((resolve) => second.close(resolve));
  });

  it('does not replace another kind of file', async () => {
    const path = join(directory, 'file');
    writeFileSync(path, 'kept');
    await expect(open(path)).rejects.toMatchObject({ code: 'ADDRESS_IN_USE' });
    expect(readFileSync(path, 'utf8')).toBe('kept');
  });

  it('is refused where its path would be cut off, or leads nowhere', async () => {
    await expect(open(join(directory, 'x'.repeat(108)))).rejects.toThrow(/at most \d+ bytes/);
    await expect(open(join(directory, 'no/x'))).rejects.toMatchObject({ code: 'INVALID_OPTION' });
  });
});
