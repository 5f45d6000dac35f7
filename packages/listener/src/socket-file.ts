import { lstat, unlink } from 'node:fs';
import { connect } from 'node:net';

/** What the system keeps of a socket's path. Node would cut a longer one off without a word. */
export const SOCKET_PATH_BYTES_MAX = process.platform === 'linux' ? 107 : 103;

/**
 * The file that `unix://PATH` names; undefined for any other address. As in etcd,
 * `unix://localhost:2379` is a file of that name in the working directory.
 */
export function socketPathOf(address: string): string | undefined {
  const path = /^unix:\/\/(.+)$/.exec(address)?.[1];
  // Node would take a bare number for a port.
  return path === undefined || path.startsWith('/') ? path : `./${path}`;
}

/**
 * Removes the socket that a killed process has left. One that is listened on stays, as does any
 * other kind of file, and whatever cannot be removed: binding then says that the path is in use.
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
