export type NodeErrorCode =
  | 'INVALID_ARGUMENT'
  | 'OVERLOADED'
  | 'TIMEOUT'
  | 'RESULT_LOST'
  | 'REFUSED'
  | 'CLOSED'
  | 'REMOVED'
  | 'WRONG_DIRECTORY'
  | 'DAMAGED'
  | 'DIVERGED'
  | 'IO'
  | 'STATE_MACHINE';

export class NodeError extends Error {
  override name = 'NodeError';
  readonly code: NodeErrorCode;
  /** `failed`: the call has no effect, now or later. `unknown`: it may apply, or have applied. */
  readonly outcome: 'failed' | 'unknown';

  constructor(
    code: NodeErrorCode,
    message: string,
    { outcome = 'failed', ...rest }: { outcome?: 'failed' | 'unknown'; cause?: unknown } = {},
  ) {
    super(outcome === 'failed' ? message : `${message}; the command may have been applied`, rest);
    this.code = code;
    this.outcome = outcome;
  }
}

export const REPLACE = 'remove this member from the cluster, and add one with a new id';

export function damaged(what: string): NodeError {
  return new NodeError('DAMAGED', `${what}; ${REPLACE}`);
}

/** Gives a code to an error of the system or of the user's functions. */
export function wrapped(code: NodeErrorCode, doing: string, cause: unknown): NodeError {
  if (cause instanceof NodeError) return cause;
  const message = (cause as Error | undefined)?.message ?? String(cause);
  return new NodeError(code, `${doing}: ${message}`, { cause });
}

export function check(isValid: boolean, problem: string): asserts isValid {
  if (!isValid) throw new NodeError('INVALID_ARGUMENT', problem);
}
