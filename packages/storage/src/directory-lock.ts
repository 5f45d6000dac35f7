// Keeps a second process out of a data directory, with two locks. The kernel releases both when the
// process dies, so neither is ever stale.
//
// LevelDB's lock in `lock/` also reaches other containers. But it is a POSIX record lock, which a
// process loses when it closes any descriptor of that file. A copy of the directory does that, and
// so does a second attempt to lock it. The *claim* survives both, but on Linux it covers one
// network namespace. It is taken first, so a refused attempt opens no file. Where a sandbox forbids
// Unix sockets, the claim covers only this thread.
import { once } from 'node:events';
import { closeSync, constants, fstatSync, mkdirSync, openSync, unlink } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { join } from 'node:path';
import type { Done, FileError } from '@lockstep/model';
import { openLevel } from './level-checkpoint-directory.ts';
import { CHECKPOINT_DAMAGED, settlePromise } from './promise-edge.ts';

/** On macOS, this flag makes `open` take a lock that belongs to the descriptor. */
const O_EXLOCK = 0x20;
/** Some versions of Node.js pad a shorter name, and others do not. */
const SOCKET_NAME_BYTES = 108;
const BUSY = ['EBUSY', 'EADDRINUSE', 'EAGAIN'];
const FORBIDDEN = ['EAFNOSUPPORT', 'EACCES', 'EPERM'];

const claimedInThread = new Set<string>();

/** Keeps the name until the socket is closed. */
async function bind(socket: Server, name: string): Promise<void> {
  try {
    // Workers of node:cluster would otherwise share the socket.
    await once(socket.listen({ path: name, exclusive: true }), 'listening');
  } catch (error) {
    if (!FORBIDDEN.includes((error as FileError).code)) throw error;
    if (claimedInThread.has(name)) throw Object.assign(new Error('claimed'), { code: 'EBUSY' });
    claimedInThread.add(name);
    socket.once('close', () => claimedInThread.delete(name));
  }
}

/** Returns the function that ends the claim. Other systems have only LevelDB's lock. */
async function claim(path: string): Promise<() => void> {
  mkdirSync(path, { recursive: true, mode: 0o700 });
  if (process.platform === 'darwin') {
    const directory = openSync(path, O_EXLOCK | constants.O_NONBLOCK);
    return () => closeSync(directory);
  }
  if (process.platform !== 'linux') return () => {};
  // The claim is an abstract socket, named after the inode. The descriptor prevents its reuse.
  const directory = openSync(path, 'r');
  const socket = createServer((connection) => connection.destroy()).unref();
  socket.once('close', () => closeSync(directory));
  try {
    const { dev, ino } = fstatSync(directory, { bigint: true });
    await bind(socket, `\0lockstep-directory-${dev}-${ino}`.padEnd(SOCKET_NAME_BYTES, '.'));
  } catch (error) {
    socket.close();
    throw error;
  }
  return () => socket.close();
}

/** Fails with EBUSY if the directory is locked, even by this process. */
export function lockDirectory(
  path: string,
  done: (error: FileError | undefined, release: (done: Done) => void) => void,
): void {
  const location = join(path, 'lock');
  const fail = (error: FileError): void => {
    const busy = { code: 'EBUSY', message: `${path} is in use by another process` };
    done(BUSY.includes(error.code) ? busy : error, undefined as never);
  };
  const open = (endClaim: () => void, mayReset: boolean): void =>
    openLevel(location, { writeBufferBytes: 64 * 1024, cacheBytes: 0 }, (error, store) => {
      if (error?.code === CHECKPOINT_DAMAGED && mayReset) {
        // LevelDB does not sync a database that it creates. Without CURRENT it creates a new one,
        // and keeps the LOCK file.
        unlink(join(location, 'CURRENT'), () => open(endClaim, false));
      } else if (error !== undefined) {
        endClaim();
        fail(error);
      } else {
        done(undefined, (released) =>
          store.close((closeError) => {
            endClaim();
            released(closeError);
          }),
        );
      }
    });
  settlePromise(claim(path), (error, endClaim) => (error ? fail(error) : open(endClaim, true)));
}
