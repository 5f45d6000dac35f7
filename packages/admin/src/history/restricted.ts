// Who may see a holder's identifier in the history.
import { type JournalRecord, Kind } from '@lockstep/journal';
import type { ByteString } from '@lockstep/model';
import type { ClientIdentity } from '../api.ts';
import { type LockReader, seesRestricted } from '../locks/lock-reader.ts';
import { GRANT } from './records.ts';

/** Marks the details of a grant whose identifier an ACL protects. */
export function restricted([
  identifier = '',
  address = '',
  client = '',
]: readonly string[]): string[] {
  return [identifier, address, client, '1'];
}

/** A grant's identifier, if the reader may see it. `client` is the holder's. */
export function identifierFor(
  reader: LockReader,
  { kind, details }: JournalRecord,
  client: ClientIdentity | undefined,
): ByteString | undefined {
  const isHidden = details[GRANT.isRestricted] && !seesRestricted(reader, client);
  return kind !== Kind.Granted || isHidden ? undefined : details[GRANT.identifier];
}
