import { LeaseKind, type Token } from '@lockstep/model';
import type { ChangeEvent, LiveRecord } from '@lockstep/state-machine';
import { CLOCK_RATE_MAX } from '../clock.ts';
import type { World } from '../world.ts';
import type { History } from './history.ts';
import { REDIS } from './registers.ts';

/** Prefix of the locks that clients take with abandoned and repeated requests. */
export const REPEATED_PREFIX = 'repeated:';

/** Tolerance for rounding to milliseconds. */
const ROUNDING_US = 2000;

/** A lock, or a share of one, as its holder knows it. */
export interface Holding {
  readonly name: string;
  readonly owner: string;
  readonly token: Token;
}

interface Confirmation {
  untilUs: number;
  /** For a SESSION lock: the id of the connection whose end may release it. */
  readonly connection: number | undefined;
}

const keyOf = ({ name, owner, token }: Holding): string => `${name} of ${owner} under ${token}`;

/**
 * ConfirmedStands: a lock stays with its holder for as long as the last reply promised, even if
 * abandoned requests apply afterwards. Only two things may shorten that time: a later request of
 * the holder, and the end of the connection on which a SESSION lock was confirmed.
 */
export class ConfirmedLocks {
  readonly #world: World;
  readonly #confirmed = new Map<string, Confirmation>();
  /** When each holding left the history, and in which transaction. */
  readonly #lost = new Map<string, { readonly atUs: number; readonly ordinal: number }>();
  /** The transaction in which the lease of each connection first ended. */
  readonly #ended = new Map<number, number>();
  #ordinal = 0;

  constructor(world: World, history: History) {
    this.#world = world;
    history.listeners.push({
      transaction: ({ events }) => {
        this.#ordinal++;
        for (const event of events) {
          if (event.kind !== 'lease-ended' || event.lease.kind !== LeaseKind.RedisConnection)
            continue;
          const id = Number(event.lease.id);
          if (!this.#ended.has(id)) this.#ended.set(id, this.#ordinal);
        }
        for (const event of events) if (event.kind === 'change') this.#change(event);
      },
    });
  }

  /**
   * A request sent at `sentUs` was granted; `ttlMs` is infinite for SESSION without a time.
   * `connection` is NaN if a starting member answered CLIENT ID with an error.
   */
  confirmed(holding: Holding, sentUs: number, ttlMs: number, connection?: number): void {
    this.#confirmed.set(keyOf(holding), { untilUs: earliestEndUs(sentUs, ttlMs), connection });
    this.#check(keyOf(holding));
  }

  /** The holder requests a new TTL, which may be shorter. 0 is a release. */
  asked(holding: Holding, ttlMs: number): void {
    const known = this.#confirmed.get(keyOf(holding));
    if (known === undefined) return;
    known.untilUs = Math.min(known.untilUs, earliestEndUs(this.#world.nowUs, ttlMs));
  }

  #change({ keyspace, key: name, record, previous }: ChangeEvent): void {
    if (keyspace !== REDIS || !name.startsWith(REPEATED_PREFIX)) return;
    const present = keysOf(name, record);
    for (const key of present) this.#lost.delete(key);
    for (const key of keysOf(name, previous)) {
      if (present.includes(key)) continue;
      this.#lost.set(key, { atUs: this.#world.nowUs, ordinal: this.#ordinal });
      this.#check(key);
    }
  }

  #check(key: string): void {
    const [known, lost] = [this.#confirmed.get(key), this.#lost.get(key)];
    if (known === undefined || lost === undefined || lost.atUs >= known.untilUs) return;
    const ended = known.connection === undefined ? undefined : this.#ended.get(known.connection);
    // If the connection's id is unknown, accept any connection that ended with the lock.
    if (Number.isNaN(known.connection) && [...this.#ended.values()].includes(lost.ordinal)) return;
    if (ended !== undefined && ended <= lost.ordinal) return;
    const earlyMs = ((known.untilUs - lost.atUs) / 1000).toFixed(1);
    this.#world.fail('ConfirmedStands', `${key} is taken back ${earlyMs} ms early`);
  }
}

function earliestEndUs(sentUs: number, ttlMs: number): number {
  return sentUs + (1000 * ttlMs) / CLOCK_RATE_MAX - ROUNDING_US;
}

function keysOf(name: string, record: LiveRecord | undefined): string[] {
  if (record === undefined) return [];
  const owners = (record.value as { text: string }).text.split(',');
  return owners.map((owner) => keyOf({ name, owner, token: record.token }));
}
