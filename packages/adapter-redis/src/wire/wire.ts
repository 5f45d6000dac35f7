/**
 * What the port a client came in by looks like: a plain Redis, or, for clients configured for
 * those, a Sentinel or a node of a Redis Cluster with one shard.
 */
export type Face = 'standalone' | 'sentinel' | 'cluster';

/** A connection's bytes, as a session sees them; the listener puts a socket behind it. */
export interface Wire {
  /** `host:port` of both ends. */
  readonly address: string;
  readonly localAddress: string;
  /** Whether the client is local or presented a certificate; see `isTrustedSocket`. */
  readonly trusted?: boolean | undefined;
  /** For the audit log; see `describeSocket`. */
  origin?(): string;
  /** What the port looks like that it came in by; left out: a plain Redis. */
  readonly face?: Face | undefined;
  /** The one database of a port that is an instance for Redlock. */
  readonly home?: number | undefined;
  /** Takes over the bytes. */
  write(bytes: Uint8Array): void;
  /** Closes after what was written. */
  end(): void;
  destroy(): void;
  pause(): void;
  resume(): void;
  /** Bytes written and not yet taken by the operating system. */
  unsentBytes(): number;
}
