// The child process of src/target/file-process.ts. Each message is one call, and gets one answer.
// No file stays open between calls, so the process can end whenever it is idle.
import * as fs from 'node:fs/promises';
import { dirname, join } from 'node:path';

const [OWNER, GROUP, ALL_WRITE, SETGID, STICKY] = [0o700, 0o070, 0o002, 0o2000, 0o1000];
const NOBODY = 65534;
const readsAsOwner = process.argv.includes('--read-as-owner');

/** @type {(code: string) => (error: any) => undefined} */
const unless = (code) => (error) => {
  if (error.code !== code) throw error;
};

/** @type {<T>(path: string, flags: string, use: (file: fs.FileHandle) => Promise<T>) => Promise<T>} */
async function withFile(path, flags, use) {
  const file = await fs.open(path, flags);
  return use(file).finally(() => file.close());
}

/** @type {(path: string) => Promise<void>} */
const sync = (path) => withFile(path, 'r', (file) => file.sync());

/**
 * Members can have different user ids, so a group that can write to a folder gets access to what is
 * made in it. A folder that is sticky or open to all shares nothing, unless it has the setgid bit.
 * @type {(path: string, mask: number, make: (mode: number) => Promise<unknown>) => Promise<void>}
 */
async function makeShared(path, mask, make) {
  const { mode, gid } = await fs.stat(dirname(path));
  const group = mode & 0o020 && (mode & SETGID || !(mode & (STICKY | ALL_WRITE))) ? GROUP : 0;
  await make((OWNER | (mode & group)) & mask);
  if (!group || mode & SETGID) return;
  // This user's own group must not get the access that is meant for the folder's group.
  await fs.chown(path, -1, gid).catch(() => fs.chmod(path, OWNER & mask).catch(unless('EPERM')));
}

/** @type {(path: string) => Promise<void>} */
async function makeDirectory(path) {
  if (await fs.stat(path).catch(unless('ENOENT'))) return;
  await makeDirectory(dirname(path));
  await makeShared(path, 0o777, (mode) => fs.mkdir(path, mode)).catch(unless('EEXIST'));
  await sync(dirname(path));
}

/** @type {(path: string) => Promise<import('node:fs').Stats>} */
const nearestStat = (path) => fs.stat(path).catch(() => nearestStat(dirname(path)));

/**
 * A restore runs as root, which NFS's root_squash refuses. This process then gives up root, and
 * reads as the user and group of the path.
 * @type {<T>(path: string, read: () => Promise<T>) => Promise<T>}
 */
function reading(path, read) {
  const wasRoot = process.getuid?.() === 0;
  return read().catch(async (error) => {
    if (!readsAsOwner || !wasRoot || error.code !== 'EACCES') throw error;
    const { uid, gid } = await nearestStat(path);
    if (uid === 0 && gid === 0) throw error;
    if (process.getuid?.() === 0) {
      process.setgroups?.([]);
      process.setgid?.(gid);
      process.setuid?.(uid || NOBODY);
    }
    return read();
  });
}

/** @type {import('../src/target/file-process.ts').FileCalls} */
const calls = {
  async create(path) {
    await makeDirectory(dirname(path));
    await makeShared(path, 0o644, (mode) => fs.writeFile(path, '', { mode, flag: 'wx' }));
  },
  write: (path, offset, bytes, isSynced) =>
    withFile(path, 'r+', async (file) => {
      for (let at = 0; at < bytes.length;) {
        at += (await file.write(bytes, at, bytes.length - at, offset + at)).bytesWritten;
      }
      if (isSynced) await file.sync();
    }),
  async link(from, to) {
    await makeDirectory(dirname(to));
    const isNew = await fs.link(from, to).then(() => true, unless('EEXIST'));
    await sync(dirname(to));
    return isNew === true;
  },
  read: (path, offset, length) =>
    reading(path, () =>
      withFile(path, 'r', async (file) => {
        const { buffer, bytesRead } = await file.read(
          Buffer.allocUnsafe(length),
          0,
          length,
          offset,
        );
        const isLast = bytesRead === 0 || offset + bytesRead >= (await file.stat()).size;
        return { bytes: buffer.subarray(0, bytesRead), isLast };
      }),
    ),
  async names(folder, start, after) {
    const names = (await reading(folder, () => fs.readdir(folder)).catch(unless('ENOENT'))) ?? [];
    const isWanted = (/** @type {string} */ name) =>
      (name.startsWith(start) || start.startsWith(`${name}/`)) &&
      (`${name}/` > after || after.startsWith(`${name}/`));
    return names.filter(isWanted).join('/');
  },
  async describe(folder, names) {
    const entries = names.map(async (name) => {
      const path = join(folder, name);
      const stats = await reading(path, () => fs.stat(path)).catch(unless('ENOENT'));
      if (!stats?.isFile() && !stats?.isDirectory()) return [];
      return [{ name, isFolder: stats.isDirectory(), size: stats.size, changedMs: stats.mtimeMs }];
    });
    return (await Promise.all(entries)).flat();
  },
  remove: (path) => fs.unlink(path).catch(unless('ENOENT')),
};

// An ordinary exit would wait for the calls that hang.
const end = () => process.kill(process.pid, 'SIGKILL');

process.umask(0);
process.on('message', async (/** @type {any} */ { id, name, args }) => {
  const answer = await Reflect.get(
    calls,
    name,
  )(...args).then(
    (/** @type {unknown} */ value) => ({ id, value }),
    (/** @type {any} */ { code, message }) => ({ id, failure: { code, message } }),
  );
  process.send?.(answer);
});
// A supervisor signals every process of a service, and a stopping member still stores its last log.
for (const signal of ['SIGHUP', 'SIGINT', 'SIGTERM']) process.on(signal, () => {});
for (const event of ['disconnect', 'error']) process.on(event, end);
if (!process.connected) end();
