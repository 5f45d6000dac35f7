import type { ClientIdentity } from '@lockstep/admin/api';
import { NAME_SEPARATOR, shownName } from '@lockstep/model/names';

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

/** Several names on one line, as a search box accepts them. */
export const joinNames = (names: readonly string[]): string =>
  names.map(shownName).join(NAME_SEPARATOR);

/** The most telling part comes first. */
export function whoParts({ identifier, client }: Who): string[] {
  const parts = client === undefined ? [] : [client.host, ...namesOf(client)];
  return identifier === undefined ? parts : [identifier, ...parts];
}

/** Empty if nothing is known. */
export const whoText = (who: Who): string => joinNames(whoParts(who));
