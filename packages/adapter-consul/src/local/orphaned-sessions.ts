import type { ByteString, MemberId, Revision } from '@lockstep/model';
import type { StateView } from '@lockstep/state-machine';
import { leaseOfSession, SESSIONS } from '../state/keyspaces.ts';
import { heldKeyAt } from '../state/locks/recognize.ts';
import { memberOf } from '../state/machines.ts';
import { SESSION_CHECKS } from '../state/services/records.ts';
import { bytesOf } from '../wire/json.ts';

export interface OrphanedSession {
  readonly id: ByteString;
  readonly node: ByteString;
  /** One of the keys that it holds. */
  readonly key: ByteString;
}

const LISTED_MAX = 100;

/**
 * Finds the sessions that Consul would have ended with their node: they have no TTL and no check,
 * and their member is gone. They are only reported, because the client may use another member now.
 */
export class OrphanedSessions {
  #names = new Map<MemberId, string>();
  /** A revision at which the members in `#names` were still there. */
  #seenAt: Revision = 0;
  readonly #ids = new Set<ByteString>();

  /** Those that hold a key, up to a limit. All sessions are read only after the members change. */
  holders(state: StateView): OrphanedSession[] {
    this.#followMembers(state);
    const holders: OrphanedSession[] = [];
    for (const id of this.#ids) {
      const lease = leaseOfSession(state, id);
      if (lease === undefined) this.#ids.delete(id);
      if (lease === undefined || state.lease(lease)!.keyCount === 0) continue;
      const [held] = state.eachLeaseKey(lease);
      const { keyspace, key } = held!;
      const { node } = state.get(SESSIONS, id)!.value;
      if (holders.push({ id, node: memberOf(node), key: heldKeyAt(keyspace, key) }) === LISTED_MAX)
        break;
    }
    return holders;
  }

  #followMembers(state: StateView): void {
    const [members, seenAt] = [state.members(), this.#seenAt];
    this.#seenAt = state.revision;
    const isKnown = members.every(({ id, name }) => this.#names.get(id) === name);
    if (isKnown && members.length === this.#names.size) return;
    const names = new Map(members.map(({ id, name }) => [id, name]));
    const present = new Set([...names.values()].map(bytesOf));
    // A replacement can take the name of the member that it replaces.
    const gone = [...this.#names].filter(([id]) => !names.has(id)).map(([, name]) => bytesOf(name));
    this.#names = names;
    for (const [id, { value, createRevision }] of state.eachRecord(SESSIONS)) {
      const member = memberOf(value.node);
      const wasReplaced = createRevision <= seenAt && gone.includes(member);
      if ((wasReplaced || !present.has(member)) && neverEnds(state, id)) this.#ids.add(id);
    }
  }
}

const neverEnds = (state: StateView, id: ByteString): boolean =>
  state.lease(leaseOfSession(state, id)!)!.ttlMs === 0 &&
  state.get(SESSION_CHECKS, `${id} 0`) === undefined;
