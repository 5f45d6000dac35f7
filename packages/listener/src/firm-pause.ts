import type { Socket } from 'node:net';
import { hasReadHooks, NODE_READ_HOOKS, replaceReadHooks } from './node-internals.ts';

/** After a chunk of this size, more input is likely to wait. A full TLS record is larger. */
const LARGE_CHUNK_BYTES = 8 * 1024;

const passesThrough = (socket: Socket): boolean =>
  socket.readableFlowing === true && socket.readableLength === 0 && !socket.readableEncoding;

/**
 * Node.js goes on reading a paused socket until its own buffer is full. For a thousand connections
 * that is 64 MB of work which the scheduler cannot hold back. So a socket that is paused during a
 * large chunk leaves the rest in the kernel. After a small one it reads on, to notice a disconnect.
 */
export function pauseFirmly(socket: Socket): void {
  if (!hasReadHooks()) return;
  const { push, read } = NODE_READ_HOOKS;
  let isStopped = false;
  /** The size of the read that waits for the resume. */
  let heldSize: number | undefined;
  const resumed = (): void => {
    const size = heldSize;
    isStopped = false;
    heldSize = undefined;
    if (size !== undefined) read.call(socket, size);
  };
  const pushOrStop = (chunk: Buffer | null, encoding?: BufferEncoding): boolean => {
    const isLarge = chunk !== null && chunk.length >= LARGE_CHUNK_BYTES;
    // `push` would emit the chunk too, and then spend a tick on restarting a read that is running.
    if (chunk !== null && !isLarge && passesThrough(socket) && socket.emit('data', chunk))
      return true;
    // A socket with a `readable` listener counts as paused, and may never be resumed.
    const mayStop = isLarge && !socket.isPaused();
    const wantsMore = push.call(socket, chunk, encoding);
    if (mayStop && socket.isPaused()) {
      isStopped = true;
      socket.once('resume', resumed);
    }
    return wantsMore && !isStopped;
  };
  const readUnlessStopped = (size: number): void => {
    if (isStopped) heldSize = size;
    else read.call(socket, size);
  };
  replaceReadHooks(socket, { push: pushOrStop, read: readUnlessStopped });
}
