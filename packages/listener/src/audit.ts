/** Something that an administrator did to the cluster. */
export interface AdministrativeAct {
  /** A verb and its object, such as `release lock`. */
  readonly action: string;
  /** The object of the action. It may be text that a client supplied. */
  readonly subject: string;
  readonly caller: string;
  /** Set if a tenant, and no administrator, did it to its own names. */
  readonly tenant?: string | undefined;
  readonly reason?: string | undefined;
  /** Set if the request timed out and may still be applied. */
  readonly outcome?: 'unknown' | undefined;
}

export type Audit = (act: AdministrativeAct) => void;

/** The caller of an act on a protocol's own port. `origin` comes from `describeSocket`. */
export function protocolCaller(protocol: string, user?: string, origin?: string): string {
  const who = user === undefined ? 'client' : `user ${JSON.stringify(user)}`;
  return `${protocol} ${who}${origin === undefined ? '' : ` at ${origin}`}`;
}
