// A ZooKeeper contender's identifier is the data of its znode. The history outlasts the node and
// keeps no ACL, so one rule serves present and past holders: unless the ACL lets anyone read the
// node, only administrators and the tenant of the contender's own client see the identifier.
import type { LockParty } from '@lockstep/replica';
import type { ClientIdentity } from '../api.ts';
import { type ApiCall, passesAcls } from '../route.ts';

export interface LockReader {
  readonly passesAcls?: boolean;
  readonly tenant: { readonly name: string } | undefined;
}

export const lockReaderOf = (call: ApiCall): LockReader => ({
  passesAcls: passesAcls(call),
  tenant: call.tenant && { name: call.tenant.rights().name },
});

export const seesRestricted = (
  { tenant, passesAcls: seesAll = tenant === undefined }: LockReader,
  client: ClientIdentity | undefined,
): boolean => seesAll || (tenant !== undefined && client?.tenant === tenant.name);

/** The party without what the reader may not see. `client` is the party's. */
export const partyFor = (
  reader: LockReader,
  party: LockParty,
  client: ClientIdentity | undefined,
): LockParty =>
  party.isRestricted && !seesRestricted(reader, client)
    ? { ...party, identifier: undefined }
    : party;
