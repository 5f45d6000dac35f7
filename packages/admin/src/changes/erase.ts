import { type KeyStore, type Replica, submitted } from '@lockstep/replica';
import { decodeSides, type Erased, encodeErase, periodsOf } from '@lockstep/state-machine';
import { reasonOf } from '../audit.ts';
import { AdminCaller } from '../clients/admin-caller.ts';
import { FOREVER } from '../history/question.ts';
import { type ApiCall, ApiError } from '../route.ts';
import type { EraseReply } from './api.ts';
import { authorOf, encodeAuthor } from './authors.ts';
import type { NearMisses } from './near-misses.ts';
import type { Change, Scope } from './question.ts';

const hasValue = ({ sides }: Change): boolean => decodeSides(sides).some((side) => side?.value);

/** Erases the old values in steps. After a failure, it is safe to begin again. */
export async function eraseValues(
  replica: Replica,
  { request, body }: ApiCall,
  { keyspace }: KeyStore,
  scope: Scope,
  misses: NearMisses,
): Promise<EraseReply> {
  const { name, isPrefix } = scope;
  // The command only hides the values in the journals, so it cannot count them.
  const end = periodsOf(replica.state).journalsUntil;
  const older = end ? await misses.recorded({ ...scope, before: [end.revision, FOREVER] }) : [];
  const hidden = older.filter(hasValue).length;
  const keptFolder = await misses.folderOf(scope, hasValue);
  const caller = new AdminCaller(request, reasonOf(body.reason));
  const author = encodeAuthor(authorOf(replica, caller.client, caller));
  let [erased, revision] = [0, 0];
  for (let from: string | undefined = ''; from !== undefined;) {
    const command = encodeErase({ keyspace: keyspace.id, name, isPrefix, author, from });
    const outcome = await submitted(replica, command);
    if (outcome.kind === 'void')
      throw new ApiError(503, `not applied: ${outcome.reason}`, 'try again');
    const { count, next } = outcome.result as Erased;
    erased += count;
    revision ||= outcome.revision;
    from = next;
  }
  return {
    erased,
    revision,
    needsCompaction: keyspace.history,
    ...(hidden > 0 && { hidden }),
    ...(keptFolder && { keptFolder }),
  };
}
