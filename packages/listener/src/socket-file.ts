import { lstat, unlink } from 'node:fs';
import { connect } from 'node:net';

/** The system's limit on a socket path. Node.js would silently truncate a longer one. */
export const SOCKET_PATH_BYTES_MAX = process.platform === 'linux' ? 107 : 103;

/**
 * The file that `unix://PATH` names; undefined for any other address. As in etcd,
 * `unix://localhost:2379` is a file of that name in the working directory.
 */
export function socketPathOf(address: string): string | undefined {
  const path = /^unix:\/\/(.+)$/.exec(address)?.[1];
  // Node.js would treat a bare number as a port.
  return path === undefined || path.startsWith('/') ? path : `./${path}`;
}

/**
 * Removes a socket file left by a killed process. Live sockets and other kinds of file stay. If the
 * path is not freed, binding reports that it is in use.
 */
export function removeStaleSocket(path: string, done: () => void): void {
  const probe = connect({ path }, () => {
    probe.destroy();
    done();
  });
  probe.once('error', ({ code }: NodeJS.ErrnoException) => {
    lstat(path, (error, file) => {
      if (code === 'ECONNREFUSED' && error === null && file.isSocket()) unlink(path, () => done());
      else done();
    });
  });
}
