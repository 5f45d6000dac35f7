/** A broken invariant: a programmer error or corrupt state. The member stops and reports it. */
export class InvariantError extends Error {
  override name = 'InvariantError';
}

/**
 * Asserts an invariant, in production too: a member that finds itself wrong stops. Put the relevant
 * numbers into the message, and pass a function to avoid building it. That function is allocated
 * at each call, so code that runs for every lock throws `InvariantError` itself.
 */
export function invariant(condition: unknown, message: string | (() => string)): asserts condition {
  if (condition) return;
  throw new InvariantError(typeof message === 'string' ? message : message());
}
