import { type KeyStore, type Replica, submitted } from '@lockstep/replica';
import { type Erased, encodeErase, type KeyScope } from '@lockstep/state-machine/internal';
import { reasonOf } from '../audit.ts';
import { AdminCaller } from '../clients/admin-caller.ts';
import { type ApiCall, ApiError } from '../route.ts';
import type { EraseReply } from './api.ts';
import { authorOf, encodeAuthor } from './authors.ts';

/** Erases the old values in steps. After a failure, it is safe to begin again. */
export async function eraseValues(
  replica: Replica,
  { request, body }: ApiCall,
  { keyspace }: KeyStore,
  { name, isPrefix }: KeyScope,
): Promise<EraseReply> {
  const caller = new AdminCaller(request, reasonOf(body.reason));
  const author = encodeAuthor(authorOf(replica, caller.client, caller));
  let [erased, revision] = [0, 0];
  for (let from: string | undefined = ''; from !== undefined; ) {
    const command = encodeErase({ keyspace: keyspace.id, name, isPrefix, author, from });
    const outcome = await submitted(replica, command);
    if (outcome.kind === 'void')
      throw new ApiError(503, `not applied: ${outcome.reason}`, 'try again');
    const { count, next } = outcome.result as Erased;
    erased += count;
    revision ||= outcome.revision;
    from = next;
  }
  return { erased, revision, needsCompaction: keyspace.history };
}
