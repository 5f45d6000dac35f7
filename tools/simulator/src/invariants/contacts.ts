import type { MemberId, Term } from '@lockstep/model';
import type { MemberReplica } from '@lockstep/replica';
import { CLOCK_RATE_MIN } from '../clock.ts';
import type { SimNode } from '../node.ts';
import type { Settings } from '../settings.ts';
import type { World } from '../world.ts';
import { isQuorumOf } from './configurations.ts';

/** A paused process misses ticks, so a longer gap between its events is capped at this. */
const AWAKE_GAP_US = 100_000;
/** The member's tick, in which the leader measures its quorum check period. */
const TICK_MS = 50;
/** Allows for changes of clock rate, and for the iteration in which the tick runs. */
const SLACK_MS = 30;

/** One term of leadership. `awakeUs` is the time for which the leader has run in that term. */
interface Reign {
  readonly replica: MemberReplica;
  readonly term: Term;
  lastUs: number;
  awakeUs: number;
  /** When the last frame from each member arrived. */
  readonly heard: Map<MemberId, number>;
  /** When the leader was first found without a majority. Undefined while it has one. */
  silentFrom: number | undefined;
  /** Time of the next check. Checks are spaced out because `status()` is expensive. */
  dueUs: number;
}

/**
 * CheckQuorum: a leader that has not heard from a majority for two election timeouts steps down
 * (thesis §6.2). Any frame counts as contact, so this is weaker than the leader's own check.
 */
export class Contacts {
  readonly #world: World;
  /** Upper bound on the leader's quorum check period, at any clock rate. */
  readonly #periodUs: number;
  readonly #reigns = new Map<MemberId, Reign>();

  constructor(world: World, { electionMs, timerGranularityMs }: Settings) {
    this.#world = world;
    // Assume the slowest clock, with each tick late by the timer granularity.
    const tickMs = (TICK_MS + timerGranularityMs + SLACK_MS) / CLOCK_RATE_MIN;
    this.#periodUs = ((electionMs * tickMs) / TICK_MS) * 1000;
  }

  heard(by: MemberId, from: MemberId): void {
    const reign = this.#reigns.get(by);
    reign?.heard.set(from, reign.awakeUs);
  }

  touched(node: SimNode, replica: MemberReplica): void {
    const { role, term } = replica.raft;
    if (role !== 'leader') {
      this.#reigns.delete(node.id);
      return;
    }
    const { nowUs } = this.#world;
    const reign = this.#reigns.get(node.id);
    if (reign === undefined || reign.replica !== replica || reign.term !== term) {
      const fresh = { lastUs: nowUs, awakeUs: 0, silentFrom: undefined, dueUs: 0 };
      this.#reigns.set(node.id, { replica, term, heard: new Map(), ...fresh });
      return;
    }
    // A process started while its machine sleeps runs, but gets no ticks.
    if (!node.clock.isAsleep) reign.awakeUs += Math.min(nowUs - reign.lastUs, AWAKE_GAP_US);
    reign.lastUs = nowUs;
    if (reign.awakeUs < reign.dueUs) return;
    reign.dueUs = reign.awakeUs + this.#periodUs / 16;
    this.#check(node, reign);
  }

  #check(node: SimNode, reign: Reign): void {
    const { awakeUs, heard } = reign;
    const periodUs = this.#periodUs;
    const { configuration } = reign.replica.raft.status();
    const ids = [...configuration.voters, ...configuration.votersOutgoing];
    const active = ids.filter((id) => id === node.id || (heard.get(id) ?? 0) >= awakeUs - periodUs);
    if (isQuorumOf(configuration, new Set(active))) {
      reign.silentFrom = undefined;
      return;
    }
    reign.silentFrom ??= awakeUs;
    if (awakeUs - reign.silentFrom <= periodUs) return;
    // A stopped member has closed its connections and is only closing its files.
    if (reign.replica.status().health === 'stopped') return;
    const ms = Math.round((awakeUs - reign.silentFrom + periodUs) / 1000);
    const what = `though it has heard no majority for ${ms} ms`;
    this.#world.fail('CheckQuorum', `member ${node.id} still leads term ${reign.term}, ${what}`);
  }
}
