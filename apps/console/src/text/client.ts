import type { ClientIdentity } from '@lockstep/admin/api';

export function addressOf({ host, port }: ClientIdentity): string {
  if (port === undefined) return host;
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** What a client has proved or said about itself. */
export function namesOf({ tenant, user, name, library }: ClientIdentity): string[] {
  return [tenant ?? user, name, library].filter((text) => text !== undefined);
}

interface Who {
  readonly identifier?: string | undefined;
  readonly client?: ClientIdentity | undefined;
}

/** What a holder calls itself, if anything. */
export const nameOf = ({ identifier, client }: Who): string | undefined =>
  identifier ?? client?.name;

/** One line, with the most telling part first. Empty if nothing is known. */
export function whoText({ identifier, client }: Who): string {
  const parts = client === undefined ? [] : [client.host, ...namesOf(client)];
  return [...(identifier === undefined ? [] : [identifier]), ...parts].join(' · ');
}
