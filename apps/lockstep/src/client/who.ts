// How tables say who is behind a lock, a lease or a connection.
import type { ClientIdentity, MissingMember } from '@lockstep/admin/api';
import { printable } from '@lockstep/model';
import type { Column } from './table.ts';

export const CLIENT_COLUMN: Column = { title: 'client', ifTooWide: 'below' };

export function addressOf({ host, port }: ClientIdentity): string {
  if (port === undefined) return host;
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** What a client has proved or said about itself. */
export function namesOf({ tenant, user, name, library }: ClientIdentity): string[] {
  const login = tenant === undefined ? user && `user ${user}` : `tenant ${tenant}`;
  return [login, name, library].filter((text) => text !== undefined);
}

export interface Who {
  readonly identifier?: string | undefined;
  readonly client?: ClientIdentity | undefined;
}

/** Such as `worker-7, 10.0.0.5:41234 via n2, user pay, kazoo`. */
export function whoText({ identifier, client }: Who): string {
  const parts = identifier === undefined ? [] : [identifier];
  if (client !== undefined) {
    const closed = client.id === undefined ? ' (disconnected)' : '';
    parts.push(`${addressOf(client)} via ${client.member}${closed}`, ...namesOf(client));
  }
  return parts.join(', ');
}

/** Goes to standard error, so that the list stays parseable. */
export function warnOfMissing(missing: readonly MissingMember[] = []): void {
  for (const { member, reason } of missing) {
    console.error(printable(`lockstep: ${member} ${reason}, so its clients are not shown`));
  }
}
