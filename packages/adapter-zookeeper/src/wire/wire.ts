/** A client's socket as the session sees it. */
export interface Wire {
  readonly address: string;
  readonly port: number;
  /** Speaks TLS. */
  readonly isSecure?: boolean;
  /** Subject of the client's certificate, when it had to show one. */
  readonly certificateName?: string | undefined;
  /** Other spellings of that subject, which stored ACLs may have. */
  readonly certificateAliases?: readonly string[];
  /** Whether the client is local or presented a certificate; see `isTrustedSocket`. */
  readonly trusted?: boolean | undefined;
  /** Writes all chunks as one; they must not change any more. */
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
