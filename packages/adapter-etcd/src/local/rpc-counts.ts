import { StatusCode } from '../wire/errors.ts';
import type { Rpc } from '../wire/rpc.ts';

/** The counters of one RPC since the server started. */
export class RpcCount {
  readonly rpc: Rpc<unknown, unknown>;
  started = 0;
  receivedBytes = 0;
  sentBytes = 0;
  /** How many ended with each status code. */
  readonly handled = new Map<number, number>();

  constructor(rpc: Rpc<unknown, unknown>) {
    this.rpc = rpc;
  }

  ended(code = 0): void {
    this.handled.set(code, (this.handled.get(code) ?? 0) + 1);
  }

  /** Calls that ended as unavailable or timed out. */
  get failed(): number {
    return (
      (this.handled.get(StatusCode.Unavailable) ?? 0) +
      (this.handled.get(StatusCode.DeadlineExceeded) ?? 0)
    );
  }
}
