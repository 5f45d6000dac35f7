// A ZooKeeper contender's identifier is the data of its znode. The history outlasts the node and
// keeps no ACL, so one rule serves present and past holders: unless the ACL lets anyone read the
// node, only administrators and the tenant of the contender's own client see the identifier.
import type { LockParty } from '@lockstep/replica';
import type { ClientIdentity } from '../api.ts';
import { isTrusted } from '../guard.ts';
import type { ApiCall } from '../route.ts';

export interface LockReader {
  /** Absent in a question from a member of 0.8.0. */
  readonly isAdministrator?: boolean;
  readonly tenant: { readonly name: string } | undefined;
}

export const lockReaderOf = ({ request, tenant }: ApiCall): LockReader => ({
  isAdministrator: isTrusted(request),
  tenant: tenant && { name: tenant.rights().name },
});

export const seesRestricted = (
  { tenant, isAdministrator = tenant === undefined }: LockReader,
  client: ClientIdentity | undefined,
): boolean => isAdministrator || (tenant !== undefined && client?.tenant === tenant.name);

/** The party without what the reader may not see. `client` is the party's. */
export const partyFor = (
  reader: LockReader,
  party: LockParty,
  client: ClientIdentity | undefined,
): LockParty =>
  party.isRestricted && !seesRestricted(reader, client)
    ? { ...party, identifier: undefined }
    : party;
