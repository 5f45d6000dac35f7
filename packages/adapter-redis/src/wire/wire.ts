/** A port's mode: standalone Redis, a Sentinel, or a node of a one-shard Redis Cluster. */
export type PortMode = 'standalone' | 'sentinel' | 'cluster';

/** A session's view of its connection. The listener implements it with a socket. */
export interface Wire {
  /** `host:port` of both ends. */
  readonly address: string;
  readonly localAddress: string;
  /** See `isTrustedSocket`. It changes when a protocol gets a login. */
  isTrusted?(): boolean;
  /** See the listener's function of this name. */
  mayLockIn?(protocol: string): boolean;
  /** The common name in the client's verified certificate. */
  readonly certificateName?: string | undefined;
  /** See `isAdministratorSocket`. */
  readonly isAdministrator?: boolean | undefined;
  /** For the audit log; see `describeSocket`. */
  origin?(): string;
  /** The mode of the port. Default: `standalone`. */
  readonly mode?: PortMode | undefined;
  /** The only database of a Redlock port. */
  readonly home?: number | undefined;
  /** Takes ownership of the bytes. */
  write(bytes: Uint8Array): void;
  /** Closes after the written bytes are sent. */
  end(): void;
  destroy(): void;
  pause(): void;
  resume(): void;
  /** Bytes written and not yet taken by the operating system. */
  unsentBytes(): number;
}
