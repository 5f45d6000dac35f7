// The wall time that the members agree on, so that one wrong clock moves no due time.
import { type MemberId, probe } from '@lockstep/model';

/** Two clocks that differ by less agree. */
const TOLERANCE_MS = 2000;
/** A member that has sent nothing for this long no longer counts. */
const FRESH_MS = 10_000;
/** Members that disagree wait this long for the others. */
const PATIENCE_MS = 3000;
/** A delayed message makes a clock look slow, so the best of the last few counts. */
const SAMPLES = 3;

interface Peer {
  /** Its wall time minus this member's monotonic time. */
  readonly offsets: readonly number[];
  readonly heardAt: number;
}

/**
 * Each member sends its wall time once a second, and the median counts. While members are down,
 * several clocks could be the median of all. If those disagree, the one counts that is nearest to
 * the time that was agreed before. All times but `wallMs` are from this member's monotonic clock.
 */
export class AgreedClock {
  readonly #peers = new Map<MemberId, Peer>();
  #agreed: number | undefined;
  #disputedSince: number | undefined;

  heard(member: MemberId, wallMs: number, at: number): void {
    const earlier = this.#peers.get(member);
    const kept = earlier && at - earlier.heardAt < FRESH_MS ? earlier.offsets : [];
    this.#peers.set(member, { offsets: [...kept, wallMs - at].slice(-SAMPLES), heardAt: at });
  }

  /** Undefined until enough of the `others`, the voters except this member, have been heard. */
  read(wallMs: number, at: number, others: readonly MemberId[]): number | undefined {
    const offsets = [wallMs - at];
    for (const member of others) {
      const peer = this.#peers.get(member);
      if (peer && at - peer.heardAt < FRESH_MS) offsets.push(Math.max(...peer.offsets));
    }
    offsets.sort((a, b) => a - b);
    // At most this many clocks are wrong, so a right one is among these.
    const wrongMax = (others.length + 1) >> 1;
    const candidates = offsets.slice(Math.max(0, offsets.length - 1 - wrongMax), wrongMax + 1);
    if (offsets.length > wrongMax) this.#agreed = this.#choose(candidates, at);
    return this.#agreed === undefined ? undefined : Math.floor(at + this.#agreed + 1e-3);
  }

  #choose(candidates: readonly number[], at: number): number | undefined {
    const [agreed, early] = [this.#agreed, candidates[0]!];
    if (candidates.at(-1)! - early < TOLERANCE_MS) return early;
    probe('wall clocks disagree');
    if (agreed !== undefined) {
      return candidates.reduce((a, b) => (Math.abs(b - agreed) < Math.abs(a - agreed) ? b : a));
    }
    this.#disputedSince ??= at;
    return at - this.#disputedSince < PATIENCE_MS ? undefined : early;
  }
}
