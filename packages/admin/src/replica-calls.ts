import type { ClusterTimeMs, Sliced } from '@lockstep/model';
import { type Replica, readIndex } from '@lockstep/replica';
import type { CommandOutcome } from '@lockstep/state-machine';
import { runFor } from './clients/admin-client.ts';
import { type ApiCall, ApiError } from './route.ts';
import { settled } from './slicer.ts';

/** Waits for a read index, and resolves to the cluster time. */
export function caughtUp(replica: Replica): Promise<ClusterTimeMs> {
  return new Promise((resolve, failed) => {
    readIndex(replica, {
      reached: ({ clusterMs }) => resolve(Math.max(clusterMs, replica.state.time)),
      failed,
    });
  });
}

export function submitted(replica: Replica, command: Uint8Array): Promise<CommandOutcome> {
  return new Promise((applied, failed) => replica.submit(command, { applied, failed }));
}

/** Runs long work in slices, and abandons it when the caller disconnects. */
export function inSlices<T>({ response }: Pick<ApiCall, 'response'>, work: Sliced<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const { socket } = response.req;
    const closed = (): void => reject(new ApiError(499, 'the connection was closed'));
    if (socket.destroyed) return closed();
    socket.once('close', closed);
    settled(work, (guarded, done) => runFor(socket, guarded, done))
      .then(resolve, reject)
      .finally(() => socket.off('close', closed));
  });
}

/** A query parameter or a field that must be a whole number, if it is there. */
export function wholeNumber(name: string, given: unknown): number | undefined {
  if (given === undefined || given === null || given === '') return undefined;
  const value = typeof given === 'string' && /^\d+$/.test(given) ? Number(given) : given;
  if (Number.isSafeInteger(value) && (value as number) >= 0) return value as number;
  throw new ApiError(400, `${name} must be a whole number, 0 or more`);
}
