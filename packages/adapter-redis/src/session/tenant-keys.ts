// A tenant's KEYS in a database that is too large to read at once, perhaps through others' keys.
import type { ByteString, Sliced } from '@lockstep/model';
import type { Flow } from '@lockstep/replica';
import { KEYS_MAX, plainKeysMax } from '../commands/keys.ts';
import type { ClientSession } from '../local/client-session.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import type { ScanIndex } from '../state/scan.ts';
import { REDIS_NAMES } from '../state/tenant-names.ts';
import { OVER_BUDGET, replyOf } from '../wire/errors.ts';
import { Matcher } from '../wire/glob.ts';
import { error, type Reply } from '../wire/reply.ts';

const PAGE_KEYS = 256;

export const needsSlicedKeys = ({ tenant, server, db }: ClientSession): boolean =>
  tenant !== undefined && server.replica.state.size(keyspaceOf(db)) > KEYS_MAX;

/** Waits for a read index, then lists the keys in the session's flow. */
export function listKeysInSlices(
  session: ClientSession & { readonly flow: Flow },
  pattern: ByteString,
  answer: (reply: Reply) => void,
): void {
  session.server.replica.readIndex({
    reached: () => session.flow.slice(slicedKeys(session, pattern), answer),
    failed: (failure) => {
      const reply = replyOf(failure);
      if (reply === undefined) session.destroy();
      else answer(reply);
    },
  });
}

/** Like a full SCAN, it may miss or include keys that are written meanwhile. */
function* slicedKeys(session: ClientSession, pattern: ByteString): Sliced<Reply> {
  const found: ByteString[] = [];
  const keysMax = plainKeysMax(session.server.replica.state.featureLevel);
  let [from, own] = [0, 0];
  do {
    const { server, db, tenant } = session;
    const page = server.replica.state.index<ScanIndex>(keyspaceOf(db)).page(from, PAGE_KEYS);
    for (const key of page.keys) {
      if (!tenant!.may('read', REDIS_NAMES, key, db)) continue;
      if (++own > keysMax)
        return error(`ERR KEYS reads at most ${keysMax} keys of a tenant: use SCAN`);
      const matcher = new Matcher();
      if (matcher.matches(pattern, key)) found.push(key);
      if (matcher.isSpent) return error(OVER_BUDGET);
      if (matcher.budgetSteps > PAGE_KEYS) yield;
    }
    from = page.next;
    yield;
  } while (from !== 0);
  return found;
}
