import type { Call } from '../wire/call.ts';
import { StatusCode } from '../wire/errors.ts';
import type { Rpc } from '../wire/rpc.ts';

/** The counters of one RPC since the server started. */
export class RpcCount {
  readonly rpc: Rpc<unknown, unknown>;
  started = 0;
  receivedBytes = 0;
  sentBytes = 0;
  /**
   * How many ended with each status code. etcd's dashboard shows nothing for open streams and for
   * failures unless these series exist from the start.
   */
  readonly handled = new Map<number, number>([
    [0, 0],
    [StatusCode.Unavailable, 0],
  ]);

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

const VERSIONS_MAX = 32;
const VERSION = /^[\w.+-]{1,32}$/;

export interface VersionCount {
  unary: number;
  stream: number;
}

/** Calls by the API version that their client names. Surplus or odd versions count as unknown. */
export class ClientVersions {
  readonly #unknown: VersionCount = { unary: 0, stream: 0 };
  readonly counts = new Map<string, VersionCount>([['unknown', this.#unknown]]);

  of(call: Call): VersionCount {
    const version = call.metadata('client-api-version');
    if (version === undefined) return this.#unknown;
    return this.counts.get(version) ?? this.#add(version);
  }

  #add(version: string): VersionCount {
    if (this.counts.size > VERSIONS_MAX || !VERSION.test(version)) return this.#unknown;
    const count = { unary: 0, stream: 0 };
    this.counts.set(version, count);
    return count;
  }
}
