// Who has sent a command, and why. While a prefix is tracked, the command carries both.
import {
  annotated,
  type ByteString,
  fromByteString,
  toByteString,
  utf8Bytes,
  utf8Text,
} from '@lockstep/model';
import type { Client, ClientDescription, Replica } from '@lockstep/replica';
import { type Condition, encodeAnnotation, trackedOf } from '@lockstep/state-machine';
import type { AdminCaller } from '../clients/admin-caller.ts';
import { identityOf } from '../clients/identity.ts';
import { encodeClient } from '../history/records.ts';

const REASON_LENGTH_MAX = 500;

export interface Author {
  /** From `encodeClient`. Empty if it is unknown. */
  readonly client: ByteString;
  readonly reason: string;
}

export const NO_AUTHOR: Author = { client: '', reason: '' };

export function authorOf(replica: Replica, client?: Client, admin?: AdminCaller): Author {
  const reason = admin?.reason?.slice(0, REASON_LENGTH_MAX) ?? '';
  if (client === undefined) return { client: '', reason };
  const identity = identityOf(replica, client);
  // All Redis clients that name no user share this one.
  const isShared = identity.protocol === 'redis' && identity.user === 'default';
  const ownUser = isShared ? undefined : identity.user;
  const user = ownUser ?? client.connection.certificateName ?? admin?.login;
  return { client: encodeClient({ ...identity, ...(user && { user }) }), reason };
}

/** The reason comes first, in UTF-8, which never has the byte FF. */
export const encodeAuthor = ({ client, reason }: Author): ByteString =>
  `${toByteString(utf8Bytes(reason))}\xff${client}`;

export function decodeAuthor(stored: ByteString): Author {
  const end = stored.indexOf('\xff');
  if (end === -1) return NO_AUTHOR;
  return { client: stored.slice(end + 1), reason: utf8Text(fromByteString(stored.slice(0, end))) };
}

/** For a command from the admin port. Below feature level 8, the condition is not checked. */
export function withAdminAuthor(
  replica: Replica,
  command: Uint8Array,
  caller: AdminCaller,
  condition: Condition | undefined,
): Uint8Array {
  const { state } = replica;
  if (trackedOf(state).length === 0) return command;
  const author = encodeAuthor(authorOf(replica, caller.client, caller));
  return annotated(command, encodeAnnotation(author, condition));
}

interface Known extends Omit<ClientDescription, 'leases'> {
  readonly tenant: string | undefined;
  readonly annotation: Uint8Array;
}

/**
 * For `Clients.addAuthor`. A script can write any key, so all commands of these protocols get an
 * author.
 */
export function authorAdder(
  replica: Replica,
  protocols: ReadonlySet<string>,
): (command: Uint8Array, client: Client) => Uint8Array {
  const known = new WeakMap<Client, Known>();
  return (command, client) => {
    const { connection, tenant } = client;
    if (!protocols.has(connection.protocol)) return command;
    const { user, name, library } = connection.describe();
    let one = known.get(client);
    if (
      !one ||
      one.tenant !== tenant ||
      one.user !== user ||
      one.name !== name ||
      one.library !== library
    ) {
      const annotation = encodeAnnotation(encodeAuthor(authorOf(replica, client)));
      one = { tenant, user, name, library, annotation };
      known.set(client, one);
    }
    return annotated(command, one.annotation);
  };
}
