/** A token as client libraries return it. The bytes are those of a ZooKeeper `czxid`. */
export type TokenLike = number | bigint | string | Uint8Array;

/** A hold of `@lockstep/client`, or anything else that has a token and can check its own lease. */
export interface TokenHolder {
  readonly token: TokenLike;
  readonly shared?: boolean;
  assertHeld(): void;
}

/** Converts a token to a number. Throws if it is not a valid token, or if the hold has ended. */
export function parseToken(value: TokenLike | TokenHolder): number {
  if (isHolder(value)) {
    if (value.shared) throw new TypeError('A shared hold cannot fence. Take the lock exclusively');
    value.assertHeld();
    return parseToken(value.token);
  }
  const token = typeof value === 'number' ? value : Number(toInteger(value));
  if (Number.isSafeInteger(token) && token > 0) return token;
  throw new TypeError(`'${String(value)}' is not a fencing token`);
}

function isHolder(value: TokenLike | TokenHolder): value is TokenHolder {
  return typeof (value as Partial<TokenHolder> | undefined)?.assertHeld === 'function';
}

function toInteger(value: bigint | string | Uint8Array): bigint {
  if (typeof value === 'bigint') return value;
  if (typeof value === 'string') return /^[0-9]{1,16}$/.test(value) ? BigInt(value) : 0n;
  if (value?.byteLength !== 8) return 0n;
  return new DataView(value.buffer, value.byteOffset, 8).getBigInt64(0);
}

/** A later holder of the lock has used the resource, so this holder's write was refused. */
export class StaleTokenError extends Error {
  override readonly name = 'StaleTokenError';
  readonly code = 'STALE_TOKEN';
  readonly resource: string;
  readonly token: number;
  readonly highest: number;

  constructor(resource: string, token: number, highest: number) {
    super(`Stale token ${token} for '${resource}', highest is ${highest}`);
    this.resource = resource;
    this.token = token;
    this.highest = highest;
  }
}

/** The fencing rule: a token passes unless it is below the highest one seen. */
export function checkToken(resource: string, token: number, highest: number): void {
  if (token < highest) throw new StaleTokenError(resource, token, highest);
}
