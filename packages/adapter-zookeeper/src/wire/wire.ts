/** A client's socket as the session sees it. */
export interface Wire {
  readonly address: string;
  readonly port: number;
  readonly isSecure?: boolean;
  /** The subject of the client's verified certificate. */
  readonly certificateName?: string | undefined;
  /** Other spellings of that subject, which stored ACLs may have. */
  readonly certificateAliases?: readonly string[];
  /** Its common name, which can name a tenant. */
  readonly commonName?: string | undefined;
  /** See `isAdministratorSocket`. */
  readonly isAdministrator?: boolean | undefined;
  /** See `isTrustedSocket`. It changes when a protocol gets a login. */
  isTrusted?(): boolean;
  /** Whether its client may give a member this peer address; see `admitPlacement`. */
  mayPlaceMember?(peerAddress: string, authenticated: boolean): boolean;
  /** Writes all chunks together. The caller must not modify them afterwards. */
  write(chunks: readonly Uint8Array[]): void;
  /** Closes once everything written is sent. */
  end(): void;
  /** Stays writable when the client closes its side, as `echo dump | nc` does. */
  allowHalfOpen?(): void;
  destroy(): void;
  pause(): void;
  resume(): void;
  /** Bytes written that the operating system has not taken yet. */
  unsentBytes(): number;
}
