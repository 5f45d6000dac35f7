// What a member and its Kerberos process send each other.

/** The next token of a login. */
export interface Question {
  readonly login: number;
  readonly token: Uint8Array;
  readonly isFirst: boolean;
}

export type Outcome =
  | { readonly reply: Uint8Array }
  /** `asked` is the authorization id that the client sent, or empty. */
  | { readonly principal: string; readonly asked: string }
  | { readonly failure: string; readonly isTemporary?: boolean };

export type Answer = Outcome & { readonly login: number };

/** The process prints this as JSON when it is started with `check`. */
export type CheckResult =
  | { readonly principal: string; readonly defaultRealm: string }
  | { readonly failed: 'library' | 'config' | 'keytab'; readonly why: string };
