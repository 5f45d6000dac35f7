import { settled } from '@lockstep/listener';
import type { Sliced } from '@lockstep/model';
import { runFor } from './clients/admin-client.ts';
import { type ApiCall, ApiError } from './route.ts';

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
