// Asks all members which of their clients wait for a lock outside its queue.
import type { ByteString } from '@lockstep/model';
import type { LockParty, Replica, UnqueuedWaiter } from '@lockstep/replica';
import type { ClientIdentity } from '../api.ts';
import { identityOf } from '../clients/identity.ts';
import type { MemberCalls } from '../clients/member-calls.ts';

const WAITERS_PER_PROTOCOL_MAX = 1000;

/** This member's waiters, by protocol. */
export type OwnWaiters = () => Iterable<readonly [string, Iterable<UnqueuedWaiter> | undefined]>;

export interface Unqueued {
  readonly protocol: string;
  readonly key: ByteString;
  readonly party: LockParty;
  readonly client: ClientIdentity;
}

/** One lock, or all locks. */
type Question = Partial<Pick<Unqueued, 'protocol' | 'key'>>;

export type FindUnqueued = (question: Question) => Promise<Unqueued[]>;

export function declareUnqueued(
  replica: Replica,
  calls: MemberCalls,
  own: OwnWaiters,
): FindUnqueued {
  async function answer(question: Question): Promise<Unqueued[]> {
    const found: Unqueued[] = [];
    for (const [protocol, waiters = []] of own()) {
      if ((question.protocol ?? protocol) !== protocol) continue;
      let room = WAITERS_PER_PROTOCOL_MAX;
      for (const { key, client, uncertain = false, ...party } of waiters) {
        if ((question.key ?? key) !== key) continue;
        found.push({
          protocol,
          key,
          party: { ...party, uncertain },
          client: identityOf(replica, client),
        });
        if (--room === 0) break;
      }
    }
    return found;
  }
  const ask = calls.declare('find waiters', answer);
  return async (question) => (await ask(question)).answers.flat();
}
