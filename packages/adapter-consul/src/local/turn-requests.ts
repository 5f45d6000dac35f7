import type { ByteString, Principal } from '@lockstep/model';
import type { Flow, Replica } from '@lockstep/replica';
import {
  BridgeRole,
  contendersOf,
  hasStrictBindings,
  lockPlaceAt,
  useLastsMs,
  useLeftMs,
} from '@lockstep/state-machine';
import { encodeAskForTurn } from '../procedures/turn.ts';
import { SESSION_LEASE } from '../state/keyspaces.ts';
import { holdOf, holdPlaceOf, MIRROR_SESSION } from '../state/locks/recognize.ts';
import type { ReadOptions } from '../wire/read-options.ts';

/**
 * Go's Lock and Patroni do not try to acquire a held key: they wait in a blocking query. On a
 * bridged key such a query asks for a turn, or clients that queue would keep the lock for ever.
 */
export class TurnRequests {
  readonly #replica: Replica;
  /** Keys with a request in flight. */
  readonly #asked = new Set<ByteString>();

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  /** A query of a bridged key ends early, so that its client asks again before it is forgotten. */
  waitMsMax(key: ByteString): number {
    const { state } = this.#replica;
    const isBridged = hasStrictBindings(state) && lockPlaceAt(state, ...holdPlaceOf(key));
    return isBridged ? useLastsMs(state) / 2 : Number.POSITIVE_INFINITY;
  }

  /** A query has begun to wait for this key. */
  waits(flow: Flow, key: ByteString, options: ReadOptions, principal?: Principal): void {
    if (this.#asked.has(key) || !this.#needsTurn(key, options)) return;
    flow.write('consul.turn', key.length, () => {
      if (this.#asked.has(key)) return;
      this.#asked.add(key);
      const done = (): void => void this.#asked.delete(key);
      flow.submit(encodeAskForTurn(key, principal), { applied: done, failed: done });
    });
  }

  #needsTurn(key: ByteString, { consistency }: ReadOptions): boolean {
    const { state } = this.#replica;
    const binding = lockPlaceAt(state, ...holdPlaceOf(key));
    const hold = binding && holdOf(state, key)?.value;
    if (!binding || !hold) return false;
    // The holder of a Go lock watches its own key with consistent reads.
    if (consistency === 'consistent' && hold.session !== MIRROR_SESSION) return false;
    if (hasStrictBindings(state) && useLeftMs(state, binding) < (3 / 4) * useLastsMs(state))
      return true;
    // Without a session, the client only watches.
    if (state.leaseCount(SESSION_LEASE) === 0) return false;
    const contenders = contendersOf(state, binding.lock.name);
    return !contenders.some(
      ({ place, role }) => place === binding.place && role === BridgeRole.Turn,
    );
  }
}
